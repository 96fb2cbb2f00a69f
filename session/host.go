package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/monitor/recall"
	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/monitor/sqlmetrics"
	"github.com/heliosdb/helios/internal/monitor/stmtlog"
	"github.com/heliosdb/helios/internal/monitor/stmtstats"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/notify"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// Options say what is common to a node's sessions.
type Options struct {
	// Engine gives what the sessions talk to: 57P03 while the node starts.
	Engine func() (Engine, error)

	// Defaults override the built-in defaults of settings, "in_hot_standby" and the like
	// among them. They are what RESET goes back to.
	Defaults map[string]string

	// Standby tells whether the node is a standby now; nil: it never is.
	Standby func() bool

	// LargestShare is binder.Env.LargestShare.
	LargestShare func() float64

	// Rules gives the rows of pg_hba_file_rules, and Reload reads certificates and rules anew;
	// nil: there are none.
	Rules  func() []types.Row
	Reload func() error

	// PlanCacheBytes bounds the memory of cached plans (32 MiB).
	PlanCacheBytes int

	// TempBytes bounds the memory of the temporary tables of one session (256 MiB). The rest goes to the files of Admission.
	TempBytes int64

	// Work is the memory and the files that statements and cursors share; nil: there are no
	// files, and nothing bounds all of them together.
	Work *exec.Workspace

	// Admission bounds the memory of large messages and of prepared statements; nil: by the process's budget, without files.
	Admission *admission.Gate

	// StatementMemory bounds what a statement's sorts, groups and joins hold, or a cursor's
	// rows (256 MiB); four times work_mem if that is more.
	StatementMemory int64

	// Logger receives the lines of log_statement and the like; nil discards them.
	Logger *slog.Logger

	// Metrics counts clients' statements; nil if nothing exports them.
	Metrics *sqlmetrics.Statements

	// Recall samples vector searches and adjusts their effort; nil: nothing does.
	Recall *recall.Monitor

	// Scheduler paces automatic ANALYZE. On a router, sessions report their latency to it. It may be nil.
	Scheduler *throttle.Scheduler

	// Snapshots exports and imports snapshots; nil refuses both.
	Snapshots Snapshots

	// Slots provides logical replication slots; nil refuses them.
	Slots Slots

	// Subscriptions runs subscriptions; nil refuses them.
	Subscriptions Subscriptions

	// Notifications serves LISTEN and NOTIFY; nil refuses them.
	Notifications *notify.Hub

	// Trunk runs the definitions of a region that is not the trunk; nil refuses them.
	Trunk Trunk

	// CopyTemplate creates a database whose template has tables or other objects; nil refuses that.
	CopyTemplate func(context.Context, *catalogcopy.TemplateCopy) error

	// Routers are the other routers, which statistics views cover; nil unless this is a router.
	Routers *routers.Group
}

// Host makes the sessions of one node and knows those that live. It is safe for
// concurrent use.
type Host struct {
	options Options
	plans   *planCache
	started time.Time

	catalogShare catalogShare

	statements *stmtstats.Store
	workload   workload.Store
	metrics    *sqlmetrics.Statements
	log        stmtlog.Log

	tempPlans atomic.Uint64 // numbers of Session.tempPlans
	changes   changes
	gates     tablelock.Gates
	relays    relay.Memory
	databases sync.Map // types.OID → *databaseCounts

	mu struct {
		sync.Mutex
		sessions map[*Session]bool
	}
}

// NewHost makes a Host; options are checked when sessions begin.
func NewHost(o Options) *Host {
	o.PlanCacheBytes = cmp.Or(o.PlanCacheBytes, 32<<20)
	o.TempBytes = cmp.Or(o.TempBytes, 256<<20)
	o.StatementMemory = cmp.Or(o.StatementMemory, 256<<20)
	if o.Admission == nil {
		o.Admission = defaultGate()
	}
	h := &Host{options: o, plans: newPlanCache(o.PlanCacheBytes), started: time.Now()}
	h.statements, h.metrics, h.log = stmtstats.New(), cmp.Or(o.Metrics, sqlmetrics.NewStatements()), stmtlog.Log{Logger: o.Logger}
	h.catalogShare.limit, h.catalogShare.work = o.Admission.Limits().Catalog, o.Work
	h.mu.sessions = make(map[*Session]bool)
	return h
}

// Open begins the session of an authenticated client: 3D000 for a database that does not
// exist, 28000 for a role that may not log in, 42501 for one that may not connect to the
// database, 22023 or 42704 for a wrong setting.
func (h *Host) Open(ctx context.Context, conn *pgwire.ConnInfo, client pgwire.Client) (*Session, error) {
	engine, err := h.options.Engine()
	if err != nil {
		return nil, err
	}
	db, err := findDatabase(ctx, engine, conn.Database)
	if err != nil {
		return nil, err
	}
	cat := engine.Catalog().In(db.OID)
	_, own := client.(silent)
	if err := h.admit(cat, conn, db, own); err != nil {
		return nil, err
	}
	login, _ := cat.Role(conn.User)
	if conn, err = loginAs(cat, conn); err != nil {
		return nil, err
	}
	role, _ := cat.Role(conn.User)
	s := &Session{
		host: h, engine: engine, client: client,
		info: &Info{
			PID: conn.PID, Login: conn.User, Database: db.Name, DatabaseOID: db.OID, Remote: conn.Remote, Local: conn.Local, Started: time.Now(), TLS: conn.TLS,
			host: h, own: own, copier: isCopier(conn), notice: client.Notice, status: client.ParameterStatus,
		},
	}
	s.info.tracker, s.restrictor.session = newTracker(s, client), s
	s.relayer, s.standIn.session, s.intake.session = relayer{session: s, unit: relay.Anywhere}, s, s
	s.intake.claim.Context, s.intake.claim.WaitsForLock = s.info.Context, s.intake.waitsForLock
	s.statements = statementSet{session: s, byName: make(map[string]*prepared)}
	s.counts = h.counts(db.OID)
	s.counts.sessions.Add(1)
	s.resources = newResources(s)
	s.left, s.objects = s.leave, s.objectRows
	start := newValues()
	for name, value := range h.options.Defaults {
		start.start[strings.ToLower(name)] = value
	}
	start.start["session_authorization"] = conn.User
	if locale := db.Locale; !locale.Order.Bytewise() {
		start.start["lc_collate"], start.start["lc_ctype"] = locale.Names()
	}
	if role.Superuser {
		start.start["is_superuser"] = "on"
	}
	if h.standby() {
		start.start["in_hot_standby"] = "on"
	}
	s.setValues(start)
	s.info.mu.activity = Activity{State: "idle", StateChange: time.Now()}
	s.startSettings(db, role)
	if err := s.startupSettings(conn.Settings, login.Superuser); err != nil {
		return nil, err
	}
	s.told, s.partial = s.reportedValues(), newPartialView(engine, s.info, &s.routines)
	s.partial.warn(conn, role)
	s.intake.attach()
	h.mu.Lock()
	h.mu.sessions[s] = true
	h.mu.Unlock()
	return s, nil
}

// startupSettings applies what the client asked for in its startup message; it becomes
// what RESET goes back to. A superuser may also set its own parameters for a session that it opens as
// another role, which then cannot change them.
func (s *Session) startupSettings(wanted []pgwire.Parameter, bySuperuser bool) error {
	for _, p := range wanted {
		if err := s.mayChange(p.Name); err != nil && (!bySuperuser || types.CodeOf(err) != "42501") {
			return err
		}
		if err := startWith(s, p); err != nil {
			return err
		}
	}
	return nil
}

// startWith makes a value the one that RESET goes back to. The caller has checked the privilege.
func startWith(s *Session, p pgwire.Parameter) error {
	value, err := s.checkSetting(p.Name, p.Value)
	if err != nil {
		return err
	}
	next := s.values.clone()
	next.start = maps.Clone(s.values.start)
	next.start[strings.ToLower(p.Name)] = value
	s.setValues(next)
	return nil
}

// CheckDefault returns the canonical form of a value for Options.Defaults.
func CheckDefault(name, value string) (string, error) {
	decl, ok := findSetting(name)
	if !ok {
		return "", unknownSetting(name)
	}
	return decl.check(value)
}

func (h *Host) standby() bool { return h.options.Standby != nil && h.options.Standby() }

func (h *Host) forget(s *Session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.mu.sessions, s)
}

// Sessions gives the living sessions in order of their start.
func (h *Host) Sessions() []*Info {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := make([]*Info, 0, len(h.mu.sessions))
	for s := range h.mu.sessions {
		out = append(out, s.info)
	}
	slices.SortFunc(out, func(a, b *Info) int {
		return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.PID, b.PID))
	})
	return out
}

// Cancel ends the running statement of the session with this process id, and Terminate
// the session itself (57P01); false if there is none.
func (h *Host) Cancel(pid uint32) bool {
	return h.with(pid, (*Session).Cancel)
}

// Terminate ends a session.
func (h *Host) Terminate(pid uint32) bool {
	return h.with(pid, func(s *Session) {
		e := types.Errorf("57P01", "terminating connection due to administrator command")
		e.Severity = "FATAL"
		s.client.Terminate(e)
		s.Cancel()
	})
}

func (h *Host) with(pid uint32, f func(*Session)) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for s := range h.mu.sessions {
		if s.info.PID == pid {
			f(s)
			return true
		}
	}
	return false
}

// tlsRows are the rows of pg_stat_ssl.
func (h *Host) tlsRows(asks *Info) []types.Row {
	var rows []types.Row
	for _, i := range h.Sessions() {
		row := make(types.Row, 8)
		row[0] = types.Int(int64(i.PID))
		if h.maySee(asks, i) {
			row[1] = types.Bool(i.TLS != nil)
			if i.TLS != nil {
				describeTLS(i.TLS, row)
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// describeTLS fills the columns version to issuer_dn of pg_stat_ssl.
func describeTLS(state *tls.ConnectionState, row types.Row) {
	name := tls.CipherSuiteName(state.CipherSuite)
	bits := int64(128)
	if strings.Contains(name, "256_GCM") || strings.Contains(name, "CHACHA20") {
		bits = 256
	}
	row[2] = types.Text("TLSv" + strings.TrimPrefix(tls.VersionName(state.Version), "TLS "))
	row[3], row[4] = types.Text(name), types.Int(bits)
	if len(state.PeerCertificates) == 0 {
		return
	}
	cert := state.PeerCertificates[0]
	row[5], row[7] = types.Text(distinguishedName(cert.Subject)), types.Text(distinguishedName(cert.Issuer))
	if serial, err := types.ParseText(types.T(types.NumericOID), cert.SerialNumber.String(), nil); err == nil {
		row[6] = serial
	}
}

// distinguishedName prints a name as OpenSSL's one-line form does: /O=…/CN=….
func distinguishedName(n pkix.Name) string {
	words := map[string]string{"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.10": "O", "2.5.4.11": "OU"}
	var b strings.Builder
	for _, set := range n.ToRDNSequence() {
		for _, a := range set {
			fmt.Fprintf(&b, "/%s=%v", cmp.Or(words[a.Type.String()], a.Type.String()), a.Value)
		}
	}
	return b.String()
}

// maySee tells whether a session's user may know what another session does: one of the same
// role, or of one that it has the privileges of, or any with pg_read_all_stats.
func (h *Host) maySee(asks, other *Info) bool {
	engine, err := h.options.Engine()
	if err != nil {
		return false
	}
	cat := engine.Catalog()
	return maySeeRole(cat, asks, cat.RoleOID(other.SessionUser()))
}

func remoteOf(a net.Addr) (address, port types.Value) {
	if tcp, ok := a.(*net.TCPAddr); ok {
		ip := tcp.AddrPort().Addr().Unmap().WithZone("")
		return types.Inet(ip, ip.BitLen()), types.Int(int64(tcp.Port))
	}
	return types.Null, types.Int(-1)
}

var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func timestamp(t time.Time) types.Value {
	if t.IsZero() {
		return types.Null
	}
	return types.Timestamp(t.Sub(epoch).Microseconds())
}
