// Package console serves the read-only web console. It runs fixed SQL queries in a session of the
// role that has logged in, so it shows nothing that the role could not select.
package console

import (
	"context"
	"embed"
	"encoding/json"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// Path is the prefix of the console's routes.
const Path = "/console/"

// Options connects the console to the SQL port's authentication and sessions.
type Options struct {
	// Authenticate applies the HBA rules and, if they ask for it, checks the password. It returns
	// a credential for Recheck.
	Authenticate func(ctx context.Context, conn *pgwire.ConnInfo, password string) (credential string, err error)
	// Recheck fails if the rules refuse the connection, or if the password has changed or expired.
	Recheck func(ctx context.Context, conn *pgwire.ConnInfo, credential string) error
	// Open starts a session of an authenticated client.
	Open func(ctx context.Context, conn *pgwire.ConnInfo, client pgwire.Client) (pgwire.Session, error)
}

const (
	// maxSessions bounds the SQL sessions of the console, which max_connections does not count.
	maxSessions = 4
	// requestTimeout bounds a request, including its wait for a session.
	requestTimeout = 20 * time.Second
	maxLoginBytes  = 4 << 10

	policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"
)

//go:embed static
var static embed.FS

// Console is the HTTP handler of the routes under Path.
type Console struct {
	o        Options
	routes   *http.ServeMux
	logins   logins
	sessions chan struct{} // a semaphore
	closed   sync.Once
}

// New returns a console at which nobody is logged in.
func New(o Options) *Console {
	c := &Console{o: o, routes: http.NewServeMux(), sessions: make(chan struct{}, maxSessions)}
	files, err := fs.Sub(static, "static")
	if err != nil {
		panic(err) // the name is a constant
	}
	c.routes.Handle("GET /console/", http.StripPrefix(Path, http.FileServerFS(files)))
	c.routes.HandleFunc("POST /console/api/login", c.login)
	c.routes.HandleFunc("POST /console/api/logout", c.logout)
	c.routes.HandleFunc("GET /console/api/cluster", c.page(clusterPage))
	c.routes.HandleFunc("GET /console/api/statements", c.page(statementsPage))
	c.routes.HandleFunc("GET /console/api/cells", c.page(cellsPage))
	return c
}

// Close waits for the running requests, whose connections the server has closed. Later requests
// get no session.
func (c *Console) Close() {
	c.closed.Do(func() {
		for range maxSessions {
			c.sessions <- struct{}{}
		}
	})
}

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-store")
	if !Confidential(r) {
		http.Error(w, "the console needs HTTPS, except at a loopback address of its own machine", http.StatusForbidden)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	c.routes.ServeHTTP(w, r.WithContext(ctx))
}

// Confidential reports whether a request may carry a password.
func Confidential(r *http.Request) bool { return r.TLS != nil || local(r) }

// local reports whether a request comes from this machine and names it by a loopback address. The
// name matters because a web site could otherwise reach a trust rule by DNS rebinding.
func local(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !from.Addr().Unmap().IsLoopback() {
		return false
	}
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = strings.Trim(r.Host, "[]")
	}
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// ConnInfo describes a request as the SQL port would describe a connection.
func ConnInfo(r *http.Request, user, database string) (*pgwire.ConnInfo, error) {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return nil, types.Errorf("28000", "the client's address is unknown")
	}
	return &pgwire.ConnInfo{
		User: user, Database: database, Remote: net.TCPAddrFromAddrPort(from), TLS: r.TLS,
		Settings: []pgwire.Parameter{
			{Name: "application_name", Value: "helios console"},
			{Name: "default_transaction_read_only", Value: "on"},
			{Name: "search_path", Value: "pg_catalog"},
		},
	}, nil
}

// login exchanges a password for a bearer token. A cookie would also be sent to every other port
// of the host, and with requests that other sites forge.
func (c *Console) login(w http.ResponseWriter, r *http.Request) {
	var form struct{ User, Password, Database string }
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxLoginBytes)).Decode(&form)
	if err != nil || r.Header.Get("Content-Type") != "application/json" || form.User == "" || form.Database == "" {
		writeError(w, http.StatusBadRequest, types.Errorf("08P01", "expected application/json with a user and a database"))
		return
	}
	l := login{user: form.User, database: form.Database}
	conn, err := ConnInfo(r, l.user, l.database)
	if err == nil {
		l.credential, err = c.o.Authenticate(r.Context(), conn, form.Password)
	}
	if err == nil { // the role needs LOGIN and CONNECT, too
		err = c.inSession(r.Context(), conn, func(*sqlSession) {})
	}
	if err != nil {
		writeError(w, statusOf(err), err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]string{"token": c.logins.add(l, time.Now())})
}

func (c *Console) logout(w http.ResponseWriter, r *http.Request) {
	c.logins.remove(bearer(r))
	w.WriteHeader(http.StatusNoContent)
}

func bearer(r *http.Request) string {
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

// page returns the handler that authenticates a request and answers it with the panels of fill.
func (c *Console) page(fill func(*sqlSession, *http.Request) panels) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		l, ok := c.logins.find(bearer(r), time.Now())
		if !ok {
			writeError(w, http.StatusUnauthorized, types.Errorf("28000", "log in to continue"))
			return
		}
		var result panels
		conn, err := ConnInfo(r, l.user, l.database)
		if err == nil {
			err = c.o.Recheck(r.Context(), conn, l.credential)
		}
		if err == nil {
			err = c.inSession(r.Context(), conn, func(s *sqlSession) { result = fill(s, r) })
		}
		if err != nil {
			writeError(w, statusOf(err), err)
			return
		}
		writeJSON(w, http.StatusOK, result)
	}
}

// inSession opens a session for one request. No session outlives its request, so none keeps a
// privilege that has been revoked, or blocks DROP DATABASE.
func (c *Console) inSession(ctx context.Context, conn *pgwire.ConnInfo, use func(*sqlSession)) error {
	select {
	case c.sessions <- struct{}{}:
		defer func() { <-c.sessions }()
	case <-ctx.Done():
		return types.Errorf("53300", "the console is busy")
	}
	s := &sqlSession{ctx: ctx}
	var err error
	if s.session, err = c.o.Open(ctx, conn, s); err != nil {
		return err
	}
	defer s.session.Close()
	use(s)
	return nil
}

// statusOf tells a refused login from a failure that may pass.
func statusOf(err error) int {
	switch types.CodeOf(err) {
	case "28000", "28P01", "3D000", "42501", "55000":
		return http.StatusUnauthorized
	}
	return http.StatusServiceUnavailable
}

func writeError(w http.ResponseWriter, status int, err error) {
	writeJSON(w, status, map[string]string{"error": types.AsError(err).Message})
}

func writeJSON[T map[string]string | panels](w http.ResponseWriter, status int, body T) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}
