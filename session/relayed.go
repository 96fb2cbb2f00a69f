package session

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// standIn is the shard's side of relayed statements: see package relay. From a statement context with a
// request until the end of the next statement, a router's session is its client's. It has that role and
// those settings, none of the shard's functions, and it refuses what only the router can do.
type standIn struct {
	session *Session
	active  bool

	statement *prepared // that is relayed
	request   relay.Request
	client    *clientSettings
	own       *values // of the router's connection
	report    relay.Report
	refusal   error // the first; it ends the statement even if something has swallowed it
	notices   int

	known map[string]*clientSettings // by relay.Request.Settings
	empty *prepared                  // see openForCommand
}

// clientSettings are a client's settings as they are shown, and as the shard obeys them.
type clientSettings struct{ shown, obeyed *values }

// routerObeys lists the settings that the router carries out, with the values that leave the shard's
// session as the router expects it.
var routerObeys = map[string]string{
	"statement_timeout": "0", "idle_session_timeout": "0", "idle_in_transaction_session_timeout": "0", "client_encoding": "UTF8",
	"transaction_isolation": "read committed", "transaction_read_only": "off",
}

const (
	knownSettingsMax  = 64
	relayedNoticesMax = 100 // a router's connection keeps no more
)

// Relayed reports whether a router's session runs a client's statement just now.
func (i *Info) Relayed() bool { return i.relayed.Load() }

// RelayedAtSnapshot reports whether it runs one of a transaction that has one snapshot.
func (i *Info) RelayedAtSnapshot() bool { return i.relayed.Load() && i.relayedFixed.Load() }

// begin takes on a client's session.
func (r *standIn) begin(text string) (err error) {
	s := r.session
	if s.info.Login != RouterRole {
		return types.Errorf("42501", "only routers may relay statements")
	}
	if r.request, err = relay.ParseRequest(text); err != nil {
		return err
	}
	if r.client, err = r.settings(r.request.Settings); err != nil {
		return err
	}
	clear(s.repeated.current) // of other clients
	s.lastDrawn = 0
	r.active, r.own, r.report, r.refusal, r.notices = true, s.values, relay.Report{ID: r.request.ID}, nil, 0
	s.info.relayedFixed.Store(r.request.Fixed)
	s.info.relayed.Store(true)
	r.become(r.client.obeyed)
	return nil
}

func (r *standIn) settings(text string) (*clientSettings, error) {
	if c := r.known[text]; c != nil {
		return c, nil
	}
	c := &clientSettings{shown: newValues()}
	if err := json.Unmarshal([]byte(text), &c.shown.start); err != nil || c.shown.sessionUser() == "" {
		return nil, types.Errorf("22023", "invalid settings of a relayed statement")
	}
	c.obeyed = c.shown
	for name, value := range routerObeys {
		c.obeyed = c.obeyed.with(name, value, false)
	}
	if r.known == nil || len(r.known) >= knownSettingsMax {
		r.known = map[string]*clientSettings{}
	}
	r.known[strings.Clone(text)] = c
	return c, nil
}

// end sends the report and makes the session the router's again. It does nothing unless begin was called.
func (r *standIn) end() {
	if !r.active {
		return
	}
	s := r.session
	for i, d := range r.report.Draws {
		if v, reused := s.repeated.current[d.Sequence]; reused {
			r.report.Draws[i].Current = v
		}
	}
	if !r.report.Empty() {
		s.info.ParameterStatus(relay.ReportParameter, r.report.String())
	}
	r.active, r.statement = false, nil
	s.info.relayed.Store(false)
	r.become(r.own)
}

// become replaces all settings. Session.setValues alone would carry over those that a session began with.
func (r *standIn) become(v *values) {
	r.session.values = nil
	r.session.setValues(v)
}

// run runs the relayed statement. If the router is to run it again, nothing of it remains.
func (r *standIn) run(ctx context.Context, po *portal, w pgwire.ResultWriter) (tag string, err error) {
	s := r.session
	defer r.end()
	r.statement = po.statement
	q, err := r.prepare(ctx, po.statement)
	if err != nil {
		return "", err
	}
	var sub subtransaction
	if s.tx.state == inBlock && (!q.ReadOnly || q.Nests) { // an implicit transaction ends with any error
		if sub, err = beginSubtransaction(ctx, &s.routines); err != nil {
			return "", err
		}
	}
	if runsRoutine(po.statement.parsed.Statement) {
		err = r.openForCommand(ctx)
	}
	if err == nil {
		tag, err = s.run(ctx, po, 0, w)
	}
	if err == nil {
		err = r.finishDeferred(ctx)
	}
	if types.CodeOf(err) == shardproto.Restart && (!q.ReadOnly || q.Nests) { // the router's usual plan keeps its locks between runs
		err = r.refuseNow("has met a newer row version")
	}
	switch err = cmp.Or(r.refusal, err); {
	case sub.host == nil:
	case err == nil:
		err = sub.release(ctx)
	case shardproto.AsksRetry(err):
		err = cmp.Or(sub.rollback(ctx), err)
	default:
		sub.abandon()
	}
	if err == nil && q.Target != nil { // the router counts these rows itself
		r.changed(q.Target, q.Kind, -po.result.Count())
	}
	return tag, err
}

// prepare returns the plan of the relayed statement, or the one that stands for a command.
func (r *standIn) prepare(ctx context.Context, st *prepared) (*plan.Query, error) {
	s := r.session
	routinesOf(s) // subtransactions need its host
	// A temporary relation whose name is unknown here causes a refusal when it is used. One with a namesake would not.
	if slices.ContainsFunc(r.request.Temporary, s.catalog().HasRelationOrType) {
		return nil, r.refuseNow("may use a temporary relation that hides another object")
	}
	if runsRoutine(st.parsed.Statement) {
		q := new(relay.Command).Query()
		if err := prepareNesting(ctx, s, q); err != nil {
			return nil, err
		}
		return q, nil
	}
	if _, setting := engineSetting(st.parsed.Statement); setting || !isQuery(st.parsed.Statement) {
		return nil, r.refuse("is not a query")
	}
	return s.planned(st)
}

// finishDeferred runs what waits for the commit. In a transaction block that is the router's to keep.
func (r *standIn) finishDeferred(ctx context.Context) error {
	s := r.session
	switch {
	case len(s.deferred.keys)+len(s.deferred.triggers) == 0:
		return nil
	case s.tx.state != implicit:
		return r.refuse("defers a check")
	}
	return s.deferred.run(ctx, true)
}

// refuse hands the statement back to the router.
func (r *standIn) refuse(why string) error {
	if r.refusal == nil {
		r.refusal = relay.Refusal(why)
	}
	return r.refusal
}

// refuseNow is refuse for a reason that passes.
func (r *standIn) refuseNow(why string) error {
	r.report.Transient = r.report.Transient || r.refusal == nil
	return r.refuse(why)
}

// forbid refuses a relayed statement, and returns nil for any other.
func (r *standIn) forbid(why string) error {
	if !r.active {
		return nil
	}
	return r.refuse(why)
}

// escapes reports whether an error is for the router, so that no exception handler may catch it.
func (r *standIn) escapes(err error) bool {
	return r.active && (r.refusal != nil || shardproto.AsksRetry(err) || types.CodeOf(err) == "57P03")
}

// admit refuses a plan that no shard can run alone. Every statement of a relayed one passes it: those of routines
// and triggers, and the session's own for foreign keys. The engine then checks that it has the plan's rows.
func (r *standIn) admit(st *prepared) error {
	if !r.active {
		return nil
	}
	s, q := r.session, st.entry.query
	switch scope := relay.ScopeOf(q, s.catalog()); {
	case scope.Beyond != "":
		return r.refuse(scope.Beyond)
	case scope.LocksReference && !st.own:
		return r.refuse("locks rows of a reference table")
	case r.request.ReadOnly && !q.ReadOnly:
		return r.refuseNow("writes in a read-only transaction")
	case r.request.Reads && !q.ReadOnly:
		return r.refuseNow("writes below a function that is not volatile")
	case !s.routines.running() || st.own:
		return r.refusal
	}
	return cmp.Or(r.refusal, eachTableLock(q, r.lock))
}

// lock notes a table lock of a routine's statement for the router, which publishes them (T28).
func (r *standIn) lock(rel *catalog.Relation, mode tablelock.Mode) error {
	if slices.Contains(r.request.Gated, rel.OID) {
		return r.refuseNow("must queue for a table lock")
	}
	if l := (relay.Lock{Table: rel.OID, Mode: mode}); !slices.Contains(r.report.Locks, l) {
		r.report.Locks = append(r.report.Locks, l)
	}
	return nil
}

// changed counts rows for the router's statistics.
func (r *standIn) changed(rel *catalog.Relation, kind string, rows int64) {
	if !r.active || rel.Kind != catalog.KindTable || rel.Partitioned() {
		return
	}
	list := r.report.Changes
	i := slices.IndexFunc(list, func(c relay.Change) bool { return c.Table == rel.OID && c.Kind == kind })
	if i < 0 {
		i, list = len(list), append(list, relay.Change{Table: rel.OID, Kind: kind})
	}
	if list[i].Rows += rows; list[i].Rows <= 0 {
		list = slices.Delete(list, i, i+1)
	}
	r.report.Changes = list
}

// noticed counts a notice, and refuses a statement that sends more than a router passes on.
func (r *standIn) noticed() {
	if r.notices++; r.active && r.notices > relayedNoticesMax {
		_ = r.refuse("sends many notices") // run returns it
	}
}

// describe makes the context of functions the client's.
func (r *standIn) describe(c *builtin.Context) {
	if !r.active {
		return
	}
	c.BackendPID, c.TxnStart = int32(r.request.PID), time.UnixMicro(r.request.TxnStart)
}

// setting is current_setting.
func (r *standIn) setting(name string) (string, bool) {
	if key := strings.ToLower(name); r.active && routerObeys[key] != "" {
		return r.client.shown.show(name)
	} else if r.active && IsToken(key) {
		_ = r.refuse("reads the session's token") // run returns it
	}
	return r.session.info.Setting(name)
}

// lookup returns the engine's answers to catalog functions, less those that differ on a router.
func (r *standIn) lookup(engine builtin.Catalog) builtin.Catalog {
	if !r.active {
		return engine
	}
	return relayedLookup{engine, r}
}

// relayedLookup draws sequence values from the router's loans, and refuses other state of the cluster.
type relayedLookup struct {
	builtin.Catalog
	*standIn
}

// refuseUnknown refuses the statement if an object that was not found may be a temporary one. standIn.run returns the refusal.
func (l relayedLookup) refuseUnknown(found bool) {
	if !found && l.request.Temporary != nil {
		_ = l.refuse("looks for what the shard does not know")
	}
}

func (l relayedLookup) Lookup(class, name string) (types.OID, bool) {
	oid, ok := l.Catalog.Lookup(class, name)
	l.refuseUnknown(ok)
	return oid, ok
}

func (l relayedLookup) Name(class string, oid types.OID) (string, bool) {
	name, ok := l.Catalog.Name(class, oid)
	l.refuseUnknown(ok)
	return name, ok
}

func (l relayedLookup) Visible(class string, oid types.OID) (visible, ok bool) {
	visible, ok = l.Catalog.Visible(class, oid)
	l.refuseUnknown(ok)
	return visible, ok
}

func (l relayedLookup) Comment(class string, oid types.OID, sub int) (string, bool) {
	text, ok := l.Catalog.Comment(class, oid, sub)
	l.refuseUnknown(ok)
	return text, ok
}

func (l relayedLookup) Definition(function string, args []types.Value) (string, bool, error) {
	text, ok, err := l.Catalog.Definition(function, args)
	l.refuseUnknown(ok && err == nil)
	return text, ok, err
}

func (l relayedLookup) HasPrivilege(class, role string, object types.Value, sub int, privilege string) (has, ok bool, err error) {
	has, ok, err = l.Catalog.HasPrivilege(class, role, object, sub, privilege)
	l.refuseUnknown(ok && err == nil)
	return has, ok, err
}

func (l relayedLookup) Nextval(seq types.OID) (int64, error) {
	if l.request.ReadOnly {
		return 0, l.refuseNow("draws from a sequence in a read-only transaction")
	}
	if rel, ok := l.session.catalog().ByOID(seq); !ok || rel.Sequence == nil {
		return 0, l.refuse("names an unknown sequence")
	}
	used := l.report.Used(seq)
	i := slices.IndexFunc(l.request.Loans, func(loan relay.Loan) bool { return loan.Sequence == seq })
	if i < 0 || used == len(l.request.Loans[i].Values) {
		if l.refusal == nil {
			l.report.Lacks = seq
		}
		return 0, l.refuse("needs more values of a sequence")
	}
	draw := relay.Draw{Sequence: seq, Count: used + 1, Current: l.request.Loans[i].Values[used]}
	l.report.Draws = append(slices.DeleteFunc(l.report.Draws, func(d relay.Draw) bool { return d.Sequence == seq }), draw)
	return draw.Current, nil
}

// Currval knows only the values that the statement itself has drawn.
func (l relayedLookup) Currval(seq types.OID) (int64, error) {
	for _, d := range l.report.Draws {
		if d.Sequence == seq {
			return d.Current, nil
		}
	}
	return 0, l.refuse("calls currval")
}

func (l relayedLookup) Lastval() (int64, error) { return 0, l.refuse("calls lastval") }

func (l relayedLookup) Setval(types.OID, int64, bool) error { return l.refuse("calls setval") }

func (l relayedLookup) StateOf(types.OID) (int64, bool, error) {
	return 0, false, l.refuse("reads a sequence")
}

func (l relayedLookup) Size(string, []types.Value) (int64, bool, error) {
	return 0, false, l.refuse("asks for a size")
}
