package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/stmttrace"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// Info is what an Engine may know about a session. The plain fields never change; the
// methods are safe for any goroutine.
type Info struct {
	PID      uint32
	Login    string // who logged in
	Database string
	Remote   net.Addr // nil for a local one
	Local    net.Addr // where this server was reached

	DatabaseOID types.OID
	Started     time.Time
	TLS         *tls.ConnectionState // nil without TLS

	host   *Host
	own    bool // the node has it for itself: no client is behind it
	copier bool // see isCopier
	client bool // though own, it repeats a client's queries
	notice func(*types.Error)
	status func(name, value string)

	relayed      atomic.Bool // a router's session runs a client's statement
	relayedFixed atomic.Bool // relay.Request.Fixed of the last one

	atClose []func()

	tracker *tracker // nil if the session's statements are not tracked
	// trace records a client's statement if the log or EXPLAIN asks for it, and each request of a router.
	trace stmttrace.Trace

	ticket   atomic.Pointer[admission.Ticket] // nil unless the client is a connection
	copying  atomic.Pointer[copyProgress]     // nil unless a COPY runs
	indexing atomic.Pointer[IndexProgress]    // nil unless a global index is being built

	tables tablelock.Holder

	token atomic.Uint64 // see SetToken
	given atomic.Uint64 // see GiveToken

	mu struct {
		sync.Mutex
		settings *values
		activity Activity
		query    string                            // the whole of activity.Query while a call runs it; otherwise empty
		objects  func(relation string) []types.Row // the session's own objects; nil between calls

		temp           *depend.Temporary // nil for none
		base, combined *catalog.Catalog  // what Catalog gave last, and for which
		planWith       *catalog.Catalog  // nil: the engine's newest

		under context.Context // see Context; nil before the first statement
	}
}

// Ticket returns the ticket with which the session takes turns, or nil if its client is no connection.
func (i *Info) Ticket() *admission.Ticket { return i.ticket.Load() }

// Inner reports whether the session runs the requests of a router or node, and not a statement that they have relayed.
func (i *Info) Inner() bool { return i.Login == RouterRole && !i.relayed.Load() }

// Context is that of the statement under way, for functions that ask other nodes.
func (i *Info) Context() context.Context {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.mu.under == nil {
		return context.Background()
	}
	return i.mu.under
}

func (i *Info) runsUnder(ctx context.Context) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.under = ctx
}

// PlanWith has the next statements outside of a transaction planned with another catalog than
// the engine's newest, until it is told nil.
func (i *Info) PlanWith(c *catalog.Catalog) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.planWith = c
}

func (i *Info) plannedWith() *catalog.Catalog {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.mu.planWith
}

// Activity is what a session is doing, the changing part of its row in pg_stat_activity.
type Activity struct {
	State       string // "active", "idle", "idle in transaction", "idle in transaction (aborted)"
	Query       string // the text that runs or ran last, or the beginning of a long one
	QueryBytes  int    // of the whole text
	TxStart     time.Time
	QueryStart  time.Time
	StateChange time.Time
}

// noticeLongNames tells a client of the names in its text that are truncated. A router has told its own.
func (i *Info) noticeLongNames(text string) {
	if i.Login == RouterRole {
		return
	}
	for _, notice := range sqltext.TruncationNotices(text) {
		i.Notice(notice)
	}
}

// Notice sends a notice or warning to the client, if client_min_messages lets it through.
func (i *Info) Notice(e *types.Error) {
	level, _ := i.Setting("client_min_messages")
	severity := e.Severity
	if severity == "" {
		severity = "NOTICE"
	}
	if severityRank[severity] >= levelRank[level] {
		i.notice(e)
	}
}

// Severities and the values of client_min_messages on one scale; INFO always passes.
var (
	severityRank = map[string]int{"DEBUG": 1, "LOG": 2, "NOTICE": 3, "WARNING": 4, "INFO": 9, "ERROR": 9}
	levelRank    = map[string]int{"log": 2, "info": 3, "notice": 3, "warning": 4, "error": 5}
)

// ParameterStatus reports a parameter to the client before the next ReadyForQuery. Engines
// use it for parameters that are theirs, such as helios.ts.
func (i *Info) ParameterStatus(name, value string) { i.status(name, value) }

// Setting gives the value of a setting as SHOW prints it; ok is false for an unknown name.
func (i *Info) Setting(name string) (value string, ok bool) {
	if value, ok = i.values().show(name); !ok && IsToken(strings.ToLower(name)) {
		return strconv.FormatUint(i.token.Load(), 10), true
	}
	return value, ok
}

// IsToken tells whether a setting, in lower case, is the session's token: the timestamp of its
// last commit, or of another session's that it was given.
func IsToken(name string) bool {
	return name == "helios.last_commit_ts" || name == "helios.session_token"
}

// SetToken notes the session's token for SHOW, which never goes back; the engine sees to it that statements see as much.
func (i *Info) SetToken(ts uint64) { i.token.Store(max(ts, i.token.Load())) }

// Token is the session's token.
func (i *Info) Token() uint64 { return i.token.Load() }

// GiveToken notes another session's token, of which nobody has checked yet whether its commit
// was lost: Survived does.
func (i *Info) GiveToken(ts uint64) {
	i.given.Store(ts)
	i.SetToken(ts)
}

// Raw gives the value of a setting in its unit, as pg_settings shows it: milliseconds for
// times, kB for memory.
func (i *Info) Raw(name string) (value string, ok bool) { return i.values().get(name) }

// Settings tells settings apart: it gives another value after each change of one.
func (i *Info) Settings() any { return i.values() }

// User is current_user: the role set by SET ROLE, or the session user.
func (i *Info) User() string { return i.values().often().user }

// LockTimeout is lock_timeout, 0 for none.
func (i *Info) LockTimeout() time.Duration { return i.values().often().lockTimeout }

// SessionUser is session_user: who logged in, unless SET SESSION AUTHORIZATION changed it.
func (i *Info) SessionUser() string { return i.values().often().sessionUser }

// SearchPath gives the schemas of search_path, "$user" replaced. Read only.
func (i *Info) SearchPath() []string { return i.values().often().searchPath }

// Activity tells what the session is doing now.
func (i *Info) Activity() Activity {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.mu.activity
}

// Rows gives the rows of the relations of pg_catalog that sessions provide: pg_settings,
// pg_prepared_statements, pg_cursors, pg_stat_database, pg_stat_activity, pg_stat_ssl,
// pg_stat_progress_copy, pg_stat_statements, pg_timezone_names and pg_hba_file_rules; ok is false for others.
func (i *Info) Rows(relation string) (rows []types.Row, ok bool) {
	switch relation {
	case "pg_settings":
		return settingRows(i.values()), true
	case "pg_timezone_names":
		return zoneRows(time.Now()), true
	case "pg_stat_database":
		return i.host.databaseRows(), true
	case "pg_stat_activity":
		return i.host.activityRows(i), true
	case "pg_stat_progress_copy":
		return i.host.copyProgressRows(i), true
	case "pg_stat_statements":
		return i.host.statementRows(i), true
	case "pg_stat_statements_info":
		return []types.Row{i.statementStats().InfoRow()}, true
	case "pg_stat_ssl":
		return i.host.tlsRows(i), true
	case "pg_hba_file_rules":
		if i.host.options.Rules == nil {
			return nil, true
		}
		return i.host.options.Rules(), true
	case "pg_prepared_statements", "pg_cursors":
		i.mu.Lock()
		objects := i.mu.objects
		i.mu.Unlock()
		if objects == nil {
			return nil, true
		}
		return objects(relation), true
	}
	return nil, false
}

func (i *Info) values() *values {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.mu.settings
}

func (i *Info) setValues(v *values) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.settings = v
}

// active notes that a call has begun, with the text that it runs, if any. objects gives the
// session's own objects while it lasts.
func (i *Info) active(text string, objects func(relation string) []types.Row) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.objects = objects
	a := &i.mu.activity
	if a.State == "active" && text == "" {
		return
	}
	now := time.Now()
	if a.State != "active" {
		a.State, a.StateChange = "active", now
	}
	if text != "" {
		a.Query, a.QueryBytes, a.QueryStart = abridged(text), len(text), now
		i.mu.query = text
	}
}

// currentQuery returns the whole text that the session runs. In a call without one, as Sync, it returns the last text shown.
func (i *Info) currentQuery() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return cmp.Or(i.mu.query, i.mu.activity.Query)
}

// shownBytes bounds the text that views show of a statement, and that an idle session keeps of it.
const shownBytes = 64 << 10

// abridged returns a statement's text, or a copy of the beginning of a long one.
func abridged(text string) string {
	if len(text) <= shownBytes {
		return text
	}
	return strings.ToValidUTF8(strings.Clone(text[:shownBytes]), "")
}

// resting notes that a call has ended.
func (i *Info) resting(state string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.objects, i.mu.query = nil, ""
	if a := &i.mu.activity; a.State != state {
		a.State, a.StateChange = state, time.Now()
	}
}

// inTransaction notes when the transaction began, the zero time for none.
func (i *Info) inTransaction(start time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.mu.activity.TxStart = start
}
