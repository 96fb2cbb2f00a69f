package session

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/monitor/routers"
	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/stmtstats"
	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Answer serves a request for this process's sessions or statistics. It checks no privileges; ok
// is false for an operation that a Host does not know.
func (h *Host) Answer(request routers.Request) (reply routers.Reply, ok bool) {
	switch request.Op {
	case routers.Sessions:
		reply.Sessions = h.describeSessions(request.PID)
	case routers.Cancel:
		reply.Found = h.Cancel(request.PID)
	case routers.Terminate:
		reply.Found = h.Terminate(request.PID)
	case routers.Statements:
		reply.Statements = h.statements.Snapshot()
	case routers.Reset:
		h.statements.Reset(request.Match)
		h.workload.Reset(request.Match.User, request.Match.Database, request.Match.Query)
	case routers.Workload:
		reply.Workload = h.workload.Statements(request.Match.Database)
	case routers.TableLocks, routers.CloseGate:
		reply.TableLocks = h.tableLocks(request)
	case routers.Load:
		reply.Load = h.metrics.Load()
	default:
		return reply, false
	}
	return reply, true
}

// AskRouters returns the replies of this process, which comes first, and of the other routers. The
// client gets a warning for each router that does not answer.
func (i *Info) AskRouters(request routers.Request) []routers.Reply {
	own, _ := i.host.Answer(request)
	replies, silent := i.host.options.Routers.Ask(i.Context(), request)
	i.warnSilent(silent)
	return append([]routers.Reply{own}, replies...)
}

func (i *Info) warnSilent(addrs []string) {
	for _, addr := range addrs {
		warning := types.Errorf("01000", "router %s does not answer and is left out", addr)
		warning.Severity = "WARNING"
		i.Notice(warning)
	}
}

// peerQueryBytes bounds the statement text that another router receives for each session.
const peerQueryBytes = 16 << 10

// describeSessions lists the session with a PID, or all for 0. A router leaves out the connections
// over which other routers ask it.
func (h *Host) describeSessions(pid uint32) (list []routers.Session) {
	for _, i := range h.Sessions() {
		onRouter := h.options.Routers != nil
		if pid != 0 && i.PID != pid || onRouter && i.Login == RouterRole {
			continue
		}
		a := i.Activity()
		s := routers.Session{
			PID: i.PID, DatabaseOID: i.DatabaseOID, Database: i.Database, User: i.SessionUser(), State: a.State, Query: sqltext.RedactSubscription(a.Query),
			Started: i.Started, TxStart: a.TxStart, QueryStart: a.QueryStart, StateChange: a.StateChange, Copy: i.copying.Load().report(),
			IndexBuild: i.indexing.Load().report(), Internal: i.own || i.copier, WaitEvent: waitEvent(i),
		}
		if onRouter {
			s.Query = sqltext.Truncate(s.Query, peerQueryBytes)
		}
		s.Application, _ = i.Setting("application_name")
		if tcp, ok := i.Remote.(*net.TCPAddr); ok {
			s.Client = tcp.AddrPort()
		}
		list = append(list, s)
	}
	return list
}

var turnEvent = [2]string{"IPC", "TenantTurn"}

// waitEvent returns the type and the name of a session's wait for memory, a turn or its client, or empty texts.
func waitEvent(i *Info) [2]string {
	switch i.ticket.Load().Waits() {
	case admission.ForMemory:
		return [2]string{"IPC", "Memory"}
	case admission.ForTurn:
		return turnEvent
	case admission.ForClient:
		if copying := i.copying.Load().report(); copying != nil && copying.From {
			return [2]string{"Client", "ClientRead"}
		}
		return [2]string{"Client", "ClientWrite"}
	}
	return [2]string{}
}

// activityRows are the rows of pg_stat_activity.
func (h *Host) activityRows(asks *Info) []types.Row {
	engine, err := h.options.Engine()
	if err != nil {
		return nil
	}
	var sessions []routers.Session
	for _, reply := range asks.AskRouters(routers.Request{Op: routers.Sessions}) {
		sessions = append(sessions, reply.Sessions...)
	}
	cat, waits := engine.Catalog(), h.waits(asks, sessions)
	rows := make([]types.Row, len(sessions))
	for n, s := range sessions {
		wait := waits[s.PID]
		if s.WaitEvent[0] != "" {
			wait = [2]types.Value{types.Text(s.WaitEvent[0]), types.Text(s.WaitEvent[1])}
		}
		if strings.HasPrefix(s.State, "idle") {
			wait = [2]types.Value{types.Text("Client"), types.Text("ClientRead")}
		}
		if !maySeeRole(cat, asks, cat.RoleOID(s.User)) {
			s.State, s.Query, wait = "", "<insufficient privilege>", [2]types.Value{}
			s.TxStart, s.QueryStart, s.StateChange = time.Time{}, time.Time{}, time.Time{}
		}
		var usesysid types.Value
		if role, ok := cat.Role(s.User); ok {
			usesysid = types.Int(int64(role.OID))
		}
		address, port := remoteOf(nil)
		if s.Client.IsValid() {
			address, port = remoteOf(net.TCPAddrFromAddrPort(s.Client))
		}
		rows[n] = types.Row{
			types.Int(int64(s.DatabaseOID)), types.Text(s.Database), types.Int(int64(s.PID)), types.Null, usesysid, types.Text(s.User),
			types.Text(s.Application), address, types.Null, port, timestamp(s.Started), timestamp(s.TxStart),
			timestamp(s.QueryStart), timestamp(s.StateChange), wait[0], wait[1], types.Text(s.State),
			types.Null, types.Null, types.Null, types.Text(s.Query), types.Text("client backend"),
		}
	}
	return rows
}

// waits returns the type and name of the lock that each waiting session waits for, by PID. It asks
// no shard while no other session is active.
func (h *Host) waits(asks *Info, sessions []routers.Session) map[uint32][2]types.Value {
	if !slices.ContainsFunc(sessions, func(s routers.Session) bool { return s.PID != asks.PID && s.State == "active" }) {
		return nil
	}
	out := make(map[uint32][2]types.Value)
	for _, l := range slices.Concat(h.reachableLocks(context.Background())...) {
		switch {
		case l.Granted || l.PID == 0:
		case l.awaited():
			out[l.PID] = [2]types.Value{types.Text("Lock"), types.Text(l.kind())}
		default:
			out[l.PID] = [2]types.Value{types.Text(turnEvent[0]), types.Text(turnEvent[1])}
		}
	}
	return out
}

// waitsTimeout bounds the look at the locks of all shards, of which one may be away.
const waitsTimeout = time.Second

// reachableLocks returns the locks of the shards that answer in time.
func (h *Host) reachableLocks(ctx context.Context) [][]Lock {
	engine, err := h.options.Engine()
	lister, ok := engine.(LockLister)
	if err != nil || !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, waitsTimeout)
	defer cancel()
	shards, _ := lister.Locks(ctx)
	return append(shards, h.sessionLocks(ctx))
}

// maySeeRole reports whether a session may see the statements of a role: it needs the privileges
// of that role or of pg_read_all_stats.
func maySeeRole(cat *catalog.Catalog, asks *Info, role types.OID) bool {
	self, ok := cat.Role(asks.User())
	return ok && (cat.Acts(self.OID, catalog.ReadAllStatsOID) || cat.Acts(self.OID, role))
}

// statementStats adds up the statistics of all routers.
func (i *Info) statementStats() *stmtstats.Snapshot {
	replies := i.AskRouters(routers.Request{Op: routers.Statements})
	sum := &replies[0].Statements
	for _, reply := range replies[1:] {
		sum.Add(reply.Statements)
	}
	return sum
}

// statementRows are the rows of pg_stat_statements.
func (h *Host) statementRows(asks *Info) []types.Row {
	engine, err := h.options.Engine()
	if err != nil {
		return nil
	}
	cat := engine.Catalog()
	return asks.statementStats().Rows(func(user types.OID) bool { return maySeeRole(cat, asks, user) })
}

// resetStatements is pg_stat_statements_reset(userid, dbid, queryid).
func (f *functions) resetStatements(args []types.Value) error {
	if !f.session.values.on("is_superuser") {
		return types.Errorf("42501", "permission denied for function pg_stat_statements_reset")
	}
	match := stmtstats.Key{User: types.OID(args[0].AsInt()), Database: types.OID(args[1].AsInt()), Query: args[2].AsInt()}
	f.session.info.AskRouters(routers.Request{Op: routers.Reset, Match: match})
	return nil
}

// signal ends a session of any router, or its statement: 42501 unless the user has the privileges
// of that session's role, or those of pg_signal_backend and that role is no superuser.
func (f *functions) signal(function string, pid uint32) (bool, error) {
	info, request := f.session.info, routers.Request{Op: routers.Terminate, PID: pid}
	if function == "pg_cancel_backend" {
		request.Op = routers.Cancel
	}
	target, addr, ok := info.findSession(pid)
	if !ok {
		warning := types.Errorf("01000", "PID %d is not a PostgreSQL server process", pid)
		warning.Severity = "WARNING"
		info.Notice(warning)
		return false, nil
	}
	if err := f.maySignal(function, target.User); err != nil {
		return false, err
	}
	if addr == "" {
		reply, _ := info.host.Answer(request)
		return reply.Found, nil
	}
	replies, silent := info.host.options.Routers.AskOnly(info.Context(), request, addr)
	info.warnSilent(silent)
	return len(replies) == 1 && replies[0].Found, nil
}

// findSession returns the session with a PID and the address of its router, "" for this process.
func (i *Info) findSession(pid uint32) (s routers.Session, addr string, ok bool) {
	if pid == 0 { // the process's own sessions have no PID
		return s, "", false
	}
	if own := i.host.describeSessions(pid); len(own) > 0 {
		return own[0], "", true
	}
	for _, reply := range i.AskRouters(routers.Request{Op: routers.Sessions, PID: pid}) {
		if len(reply.Sessions) > 0 {
			return reply.Sessions[0], reply.From, true
		}
	}
	return s, "", false
}
