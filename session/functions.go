package session

import (
	"cmp"
	"context"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// functions answers the catalog functions of a session: the engine's answers, and those
// about sessions.
type functions struct {
	builtin.Catalog
	session *Session
	drawn   types.OID // a sequence that this statement may draw from
}

// EngineCatalog gives the engine's own Lookup behind what a session's functions are given,
// so that functions of the engine find what they put there.
func EngineCatalog(c builtin.Catalog) builtin.Catalog {
	if f, ok := c.(*functions); ok {
		c = f.Catalog
	}
	if q, ok := c.(*tempSequences); ok {
		c = q.Catalog
	}
	if q, ok := c.(interface{ Engine() builtin.Catalog }); ok { // of an engine that is several
		c = q.Engine()
	}
	return c
}

// Renewed gives the same context over the session's catalog as it is now: a definition has
// changed it, and goes on with a statement that may ask for what is new.
func Renewed(b *builtin.Context) *builtin.Context {
	f, ok := b.Catalog.(*functions)
	if !ok {
		return b
	}
	next := *b.WithLabels(f.session.catalog())
	next.Catalog = f.session.functions(f.session.catalog())
	return &next
}

// shownBy are the relations that show what functions give.
var shownBy = map[string]string{
	"pg_show_all_settings": "pg_settings", "pg_prepared_statement": "pg_prepared_statements", "pg_cursor": "pg_cursors",
	"pg_timezone_names": "pg_timezone_names",
}

// Call answers what is about sessions itself: pg_cancel_backend, pg_terminate_backend,
// pg_reload_conf, current_query, settings and advisory locks.
func (f *functions) Call(ctx context.Context, function string, args []types.Value) ([]types.Row, bool, error) {
	if f.session.standIn.active && function != "pg_trigger_depth" {
		return nil, true, f.session.standIn.refuse("calls " + function)
	}
	if strings.HasPrefix(function, "pg_advisory_") || strings.HasPrefix(function, "pg_try_advisory_") {
		v, err := f.session.advisory.call(ctx, function, args)
		return []types.Row{{v}}, true, err
	}
	if relation, ok := shownBy[function]; ok {
		rows, _ := f.session.info.Rows(relation)
		return rows, true, nil
	}
	switch function {
	case "pg_cancel_backend", "pg_terminate_backend":
		done, err := f.signal(function, uint32(args[0].AsInt()))
		return []types.Row{{types.Bool(done)}}, true, err
	case "pg_notify", "pg_listening_channels", "pg_notification_queue_usage":
		rows, err := f.session.notifications.call(function, args)
		return rows, true, err
	case "pg_logical_emit_message":
		lsn, err := f.emitMessage(ctx, args)
		return []types.Row{{lsn}}, true, err
	case "pg_stat_statements_reset":
		return []types.Row{{types.Text("")}}, true, f.resetStatements(args)
	case "pg_reload_conf":
		done, err := f.reload()
		return []types.Row{{types.Bool(done)}}, true, err
	case "txid_current", "pg_current_xact_id":
		id, err := f.session.transactionID(ctx, f.Catalog)
		return []types.Row{{id}}, true, err
	case "txid_current_if_assigned", "pg_current_xact_id_if_assigned":
		if !f.session.tx.writes && f.session.tx.id.IsNull() {
			return []types.Row{{types.Null}}, true, nil
		}
		id, err := f.session.transactionID(ctx, f.Catalog)
		return []types.Row{{id}}, true, err
	case "inet_client_addr", "inet_client_port", "inet_server_addr", "inet_server_port":
		return []types.Row{{endpointPart(f.session.info, function)}}, true, nil
	case "pg_blocking_pids":
		pids, err := f.session.blocking(ctx, uint32(args[0].AsInt()))
		return []types.Row{{pids}}, true, err
	case "pg_export_snapshot":
		name, err := exportSnapshot(ctx, f.session)
		return []types.Row{{types.Text(name)}}, true, err
	case measureRecall:
		rows, err := measureRecallOf(ctx, f.session.info, f.session.catalog(), args)
		return rows, true, err
	case "pg_trigger_depth":
		depth := 0
		if in := f.session.routines.interpreter; in != nil {
			depth = in.TriggerDepth()
		}
		return []types.Row{{types.Int(int64(depth))}}, true, nil
	case "current_query":
		return []types.Row{{types.Text(f.session.info.currentQuery())}}, true, nil
	}
	if slots := f.session.host.options.Slots; slots != nil {
		if rows, ok, err := slots.Call(ctx, callerOf(f.session), function, args); ok {
			return rows, true, err
		}
	}
	return f.Catalog.Call(ctx, function, args)
}

// endpointPart returns the value of inet_client_addr, inet_client_port, inet_server_addr or inet_server_port.
func endpointPart(info *Info, function string) types.Value {
	end := info.Remote
	if strings.Contains(function, "server") {
		end = info.Local
	}
	address, port := remoteOf(end)
	if strings.HasSuffix(function, "addr") || address.IsNull() {
		return address
	}
	return port
}

// transactionID is the number of the running transaction, drawn when it is first asked for.
func (s *Session) transactionID(ctx context.Context, c builtin.Catalog) (types.Value, error) {
	if s.tx.id.IsNull() {
		rows, ok, err := c.Call(ctx, "txid_current", nil)
		if err != nil || !ok {
			return types.Null, err
		}
		if rows[0][0].AsInt() == 0 {
			return types.Null, cmp.Or(context.Cause(ctx), error(types.Errorf("57P03", "cannot reserve transaction IDs in the control store").
				WithHint("Check the observers with helios status.")))
		}
		s.tx.id = rows[0][0]
	}
	return s.tx.id, nil
}

// reload is pg_reload_conf(). As in PostgreSQL it is true when the order was given; the log
// says what became of it, and pg_hba_file_rules what is wrong with the rules.
func (f *functions) reload() (bool, error) {
	if !f.session.values.on("is_superuser") {
		return false, types.Errorf("42501", "permission denied for function pg_reload_conf")
	}
	if again := f.session.host.options.Reload; again != nil {
		if err := again(); err != nil {
			warning := types.Errorf("F0000", "configuration is not reloaded: %v", err)
			warning.Severity = "WARNING"
			f.session.info.Notice(warning)
		}
	}
	return true, nil
}

func (f *functions) maySignal(function, user string) error {
	cat := f.session.catalog()
	self, role := f.session.roleOID(cat), cat.RoleOID(user)
	r, ok := cat.Role(user)
	super := ok && r.Superuser
	verb, done := "cancel", "query is being canceled"
	if function == "pg_terminate_backend" {
		verb, done = "terminate", "process is being terminated"
	}
	switch {
	case cat.Acts(self, role) || !super && cat.Acts(self, catalog.SignalBackendOID):
		return nil
	case super && verb == "cancel":
		return types.Errorf("42501", "must be a superuser to cancel superuser query")
	case super:
		return types.Errorf("42501", "must be a superuser to terminate superuser process")
	}
	return types.Errorf("42501", "must be a member of the role whose %s or member of pg_signal_backend", done)
}
