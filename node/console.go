package node

import (
	"context"
	"net/http"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/monitor/console"
	"github.com/heliosdb/helios/internal/net/auth"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// withConsole adds the web console to the routes of a router's HTTP port.
func (f *front) withConsole(others http.Handler) http.Handler {
	f.console = console.New(console.Options{
		Authenticate: f.keeper.checkPassword, Recheck: f.keeper.recheck,
		Open: func(ctx context.Context, conn *pgwire.ConnInfo, client pgwire.Client) (pgwire.Session, error) {
			return f.host.Open(ctx, conn, client)
		},
	})
	return consoleRoutes(f.console, others)
}

// consoleRoutes serves a console beside other routes, and redirects the root to it.
func consoleRoutes(c *console.Console, others http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", others)
	mux.Handle(console.Path, c)
	mux.Handle("/{$}", http.RedirectHandler(console.Path, http.StatusFound))
	return mux
}

// admitsPerson applies the HBA rules to a user of the console, which the routers' role may not be.
func (g *gatekeeper) admitsPerson(ctx context.Context, info *pgwire.ConnInfo) (in bool, err error) {
	if info.User == shard.RouterRole {
		return false, types.Errorf("28000", "role %q cannot use the console", info.User)
	}
	if g.renew != nil {
		g.renew(ctx)
	}
	return g.door.admits(info, g.member)
}

// checkPassword is Begin for a client that sends its password instead of a SCRAM proof, and shares
// its throttle. It returns the verifier that matched, or "" if the rules ask for no password.
func (g *gatekeeper) checkPassword(ctx context.Context, info *pgwire.ConnInfo, password string) (string, error) {
	if in, err := g.admitsPerson(ctx, info); in || err != nil {
		return "", err
	}
	host := remoteHost(info)
	if wait := g.throttle.Wait(info.User, host, time.Now()); wait > 0 {
		if err := retry.Sleep(ctx, wait); err != nil {
			return "", err
		}
	}
	v, known, err := roleVerifier(g.catalog(), info.User)
	if err != nil {
		return "", err
	}
	if !known { // takes as long as a wrong password
		v = auth.Verifier{Iterations: auth.Iterations, Salt: []byte(info.User)}
	}
	if !v.Matches(password) || !known {
		g.throttle.Failed(info.User, host, time.Now())
		g.door.log.Info("console authentication failed", "user", info.User, "client", host)
		return "", types.Errorf("28P01", "password authentication failed for user %q", info.User)
	}
	g.throttle.Succeeded(info.User, host)
	return v.String(), nil
}

// recheck requires that a login by checkPassword would still succeed.
func (g *gatekeeper) recheck(ctx context.Context, info *pgwire.ConnInfo, verifier string) error {
	if in, err := g.admitsPerson(ctx, info); in || err != nil {
		return err
	}
	v, known, err := roleVerifier(g.catalog(), info.User)
	if err == nil && (!known || v.String() != verifier) {
		return types.Errorf("28P01", "the password of user %q has changed or expired", info.User)
	}
	return err
}
