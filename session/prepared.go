package session

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"weak"

	"github.com/heliosdb/helios/internal/monitor/sqltext"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/types"
)

// prepared is a statement that has been parsed: of Parse, of PREPARE, or of a query string.
type prepared struct {
	name      string
	text      string              // the whole text it came in
	parsed    sql.Parsed          // its tree; Statement nil for an empty one
	declared  []types.OID         // types of parameters: the client's, once described those of all
	entry     *planEntry          // the plan it was given last, nil for a statement that is no query
	params    []types.OID         // as described, and as Bind reads them
	columns   []pgwire.Column     // as described first; a later plan must give the same
	binary    []pgwire.Column     // the same in binary format, once asked for
	fixed     bool                // columns are set
	sole      bool                // the only statement of its text: its plan is cached by the text
	fromSQL   bool                // made by PREPARE
	fills     bool                // it fills a materialized view
	cursor    bool                // it is the query of DECLARE CURSOR
	kept      bool                // it is the query of a definition that does not run it
	renewed   bool                // it runs a query that the catalog keeps
	rowIDs    bool                // it reads the ctids behind views: see currentof.go
	rowKeys   bool                // it reads the keys of the rows that it locks: see lockedRows
	own       bool                // the session's, not the user's: it asks for no privileges
	variables *plpgsql.Bindings   // of the routine that it belongs to
	named     *workload.Variables // those of them that it names
	lifted    *liftedVectors      // nil unless text has parameters in place of the client's literals
	made      time.Time

	normalized *sqltext.Fingerprint // nil until it has run

	idle parking
	cost int64 // admission.CostOf a long text; 0 until it is parked
}

// isQuery tells whether a statement is planned and run by exec.
func isQuery(stmt sql.Statement) bool {
	switch stmt.(type) {
	case *sql.Select:
		_, citus := citusCall(stmt)
		return !citus
	case *sql.Insert, *sql.Update, *sql.Delete, *sql.Merge:
		return true
	}
	return false
}

// catalog is what names mean now: the transaction's own catalog, or the newest.
func (s *Session) catalog() *catalog.Catalog {
	if s.tx.tx != nil {
		return s.info.Catalog(s.tx.tx.Catalog())
	}
	if c := s.info.plannedWith(); c != nil {
		return s.info.Catalog(c)
	}
	return s.info.Catalog(s.engine.Catalog())
}

// planKey is the key of a text in the plan cache.
func (s *Session) planKey(text string, declared []types.OID) planKey {
	var params []byte
	for _, oid := range declared {
		params = binary.BigEndian.AppendUint32(params, uint32(oid))
	}
	return planKey{engine: s.engine, text: text, params: string(params), place: s.planPlace(), version: s.catalog().PlanVersion()}
}

// cached finds a plan. If the transaction has a catalog of its own, only a plan that suits any catalog will do.
func (s *Session) cached(key planKey) (*planEntry, bool) {
	if len(key.text) > planTextMax {
		return nil, false
	}
	if !s.tx.ddl {
		if e, ok := s.host.plans.get(key); ok {
			return e, true
		}
		if old := s.host.plans.getEarlier(key); old != nil {
			if e := old.carriedTo(key, s.catalog()); e != nil {
				s.host.plans.remove(old)
				s.host.plans.put(e)
				return e, true
			}
		}
	}
	if s.inner() && !s.routines.running() {
		return s.host.plans.getCalls(key, s.catalog(), s.tx.ddl)
	}
	return nil, false
}

// timeWords are strings that date and time input reads as a moment: a plan that holds
// such a constant must not be used again.
var timeWords = []string{"'now", "'today", "'tomorrow", "'yesterday", "$now", "$today", "$tomorrow", "$yesterday"}

// keep puts a plan in the cache if it may be used again.
func (s *Session) keep(e *planEntry) {
	if text := e.key.text; !s.tx.ddl && text != "" && len(text) <= planTextMax && !namesMoment(text) {
		s.host.plans.put(e)
	}
	if s.inner() && !s.routines.running() {
		s.host.plans.putCalls(e, s.catalog())
	}
}

// namesMoment reports whether a statement may hold one of the timeWords.
func namesMoment(text string) bool {
	lower := strings.ToLower(text)
	return slices.ContainsFunc(timeWords, func(w string) bool { return strings.Contains(lower, w) })
}

// planned gives the plan of a prepared query, made anew when the catalog or the settings
// it depends on have changed. 0A000 if the result would look different than described.
func (s *Session) planned(st *prepared) (*plan.Query, error) {
	if e := st.entry; e != nil && e.query != nil && e.isOf(s.catalog(), s.tx.ddl) && e.key.place == s.placeOf(st) {
		if e.query.Prunes() {
			s.host.plans.resize(e)
		}
		return e.query, s.standIn.admit(st)
	}
	key := s.keyOf(st)
	var entry *planEntry
	if st.sole {
		entry, _ = s.cached(key)
	}
	if entry == nil && !s.tx.ddl && st.variables == nil {
		if entry = st.entry.carriedTo(key, s.catalog()); entry != nil {
			s.host.plans.remove(st.entry)
		}
	}
	if entry == nil || entry.query == nil {
		version := s.catalog().Version()
		query, err := s.plan(st)
		if err != nil {
			var again bool
			if again, err = s.renewed(err, version); again {
				key = s.keyOf(st)
				query, err = s.plan(st)
			}
		}
		if err != nil {
			return nil, cmp.Or(s.standIn.forbid("names what the shard does not know"), positioned(err, st.parsed, st.text))
		}
		entry = &planEntry{key: key, parsed: []sql.Parsed{st.parsed}, query: query, statistics: statisticsOf(query, s.catalog())}
		if s.tx.ddl {
			entry.draft = weak.Make(s.catalog())
		}
		if st.sole {
			s.keep(entry)
		}
	}
	if st.fixed && !sameColumns(st.columns, queryColumns(entry.query)) || st.outlivesType(entry.query) {
		changed := types.Errorf("0A000", "cached plan must not change result type")
		changed.Routine = "RevalidateCachedQuery" // asyncpg and JDBC prepare again when they read it
		return nil, changed
	}
	st.entry = entry
	return entry.query, s.standIn.admit(st)
}

// keyOf is the key of a statement's plan.
func (s *Session) keyOf(st *prepared) planKey {
	key := s.planKey(st.text, st.declared)
	key.place = s.placeOf(st)
	return key
}

// placeOf is planKey.place of a statement. Those of the session itself are apart from the
// users', since nobody has to be allowed what they do.
func (s *Session) placeOf(st *prepared) string {
	if st.own {
		return s.planPlace() + "\x00"
	}
	place := s.planPlace()
	if st.lifted != nil {
		place += "\x00literals from " + strconv.Itoa(st.lifted.first)
	}
	if st.rowKeys {
		place += "\x00row keys"
	}
	return place
}

func (s *Session) plan(st *prepared) (*plan.Query, error) {
	env := s.bindEnv(st.declared)
	env.Fills, env.RowIDs, env.Defines, env.Kept = env.Fills || st.fills, st.rowIDs, st.kept, st.renewed
	env.Kept = env.Kept || s.info.own && s.restrictor.waives() // a Local quotes stored expressions
	st.bindIn(&env)
	env.Cursor, env.RowKeys, env.Prunes = st.cursor, st.rowKeys, true
	if st.own {
		env.Role, env.Checked, env.Policies = 0, false, false
	}
	stmt := st.parsed.Statement
	if u, ok := stmt.(*sql.Update); ok && s.inner() {
		env.Backfill = backfills(env.Catalog, u.Table.Name, s.values.often().backfill)
	}
	if table, _ := currentOf(stmt); table != nil {
		stmt = atRow(stmt, types.Null)
	}
	return plan.Bind(stmt, env)
}

// backfills reports whether an UPDATE's target is the table that BackfillSetting names, or one of its
// partitions, which a router updates one by one.
func backfills(cat *catalog.Catalog, target sql.Name, setting string) bool {
	if setting == "" {
		return false
	}
	rel, err := cat.Resolve(nil, target)
	if err != nil {
		return false // the binder reports it
	}
	return slices.ContainsFunc(append(cat.Ancestors(rel), rel), func(r *catalog.Relation) bool {
		return sql.Name{r.Schema, r.Name}.String() == setting
	})
}

// renewTimeout bounds the look for a newer catalog.
const renewTimeout = 5 * time.Second

// renewed tells whether a statement that could not be bound may be tried again, because the
// engine has a newer catalog than of that version, found now or by another session meanwhile.
// Else it gives the error to tell: that there is no telling, where the engine says so.
func (s *Session) renewed(err error, version uint64) (bool, error) {
	r, ok := s.engine.(Renewer)
	draft, rebases := s.tx.tx.(Rebaser)
	if !ok || s.tx.ddl && !rebases || !strings.HasPrefix(types.CodeOf(err), "42") && !strings.HasPrefix(types.CodeOf(err), "3F") && !errors.Is(err, types.ErrUnknownLabel) {
		return false, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	if _, late := r.Renew(ctx, s.info); late != nil {
		return false, unconfirmed(err, late)
	}
	if s.tx.ddl {
		return draft.Rebase() == nil && s.catalog().Version() != version, err
	}
	return s.engine.Catalog().Version() != version, err
}

// unconfirmed returns the error for a statement that could not be bound with a catalog whose renewal has
// failed. Such a catalog does not prove that an object is absent (T30).
func unconfirmed(unbound, renewal error) error {
	switch {
	case types.CodeOf(renewal) == "57P03":
		return renewal
	case errors.Is(unbound, types.ErrUnknownLabel),
		slices.Contains([]string{"3D000", "3F000", "42P01", "42703", "42704", "42883"}, types.CodeOf(unbound)):
		return types.Errorf("57P03", "could not check whether an unknown object was just created").
			WithDetail("In the last known catalog: %s. The request for a newer one failed: %s.", types.AsError(unbound).Message, types.AsError(renewal).Message).
			WithHint("Try again when the shard with the lowest number has a primary.")
	}
	return unbound
}

// bindEnv is what statements are bound in.
func (s *Session) bindEnv(declared []types.OID) binder.Env {
	cat := s.catalog()
	role := s.roleOID(cat)
	env := binder.Env{
		Catalog: cat, SearchPath: cat.UsablePath(role, s.info.SearchPath()), Role: role, ParamTypes: declared,
		Functions: s.engine.Functions(), Builtin: s.builtinContext(), Spread: s.spread(), Fills: s.inner(), Checked: s.inner(),
		Avoid: s.values.often().avoid, Replica: s.values.often().replica, Fires: !s.inner(), Changing: s.routines.writers.Tables(),
	}
	_, env.Routed = s.engine.(Spreader)
	env.LargestShare = s.host.options.LargestShare
	if s.standIn.active { // they trust the router's connection
		env.Functions = nil
	}
	env.Fills = env.Fills || s.info.appliesRegion() && !s.routines.running()
	env.Builtin.Ctx, env.AnySchema = s.info.Context(), s.restrictor.waives()
	env.Policies, env.KeyOrder = s.restrictor.appliesPolicies(), s.values.often().keyOrder && !s.inner()
	if e, ok := s.engine.(InOrderer); ok {
		env.InOrder = e.InOrder
	}
	return env
}

// InOrderer is an Engine that reads tables in the order of indexes: see binder.InOrderer.
type InOrderer interface {
	InOrder(rel *catalog.Relation, x *catalog.Index) (parts int)
}

// Spreader is an Engine that may have the rows of a table on several shards.
type Spreader interface{ Spread() bool }

func (s *Session) spread() bool {
	e, ok := s.engine.(Spreader)
	return ok && e.Spread()
}

// execEnv is what statements run with.
func (s *Session) execEnv(params []types.Value) *exec.Env {
	return &exec.Env{
		Params: params, Builtin: s.builtinContext(), Local: s.temp.tables(),
		Memory: s.memory(), Routines: routinesOf(s), Writers: &s.routines.writers, Exclusions: excluder{s}.ofStatement(),
		InRoutine: s.routines.running(), Callers: &s.routines.callers, Changes: &s.host.workload,
	}
}

// memory is what a statement may hold, or a cursor's rows.
func (s *Session) memory() exec.Memory {
	k := s.values.often()
	return exec.Memory{
		Work: s.host.options.Work, Claim: &s.intake.claim, Operator: k.workMem, Files: k.fileMax,
		Limit: max(s.host.options.StatementMemory, 4*k.workMem),
	}
}

// Parse prepares a statement of the protocol.
func (s *Session) Parse(ctx context.Context, name, text string, declared []types.OID) error {
	ctx, done := s.enter(ctx, text)
	defer done()
	ctx, stop := s.statementTimer(ctx) // planning counts
	defer stop()
	s.info.noticeLongNames(text)
	return s.failing(ctx, s.parse(name, text, declared))
}

func (s *Session) parse(name, text string, declared []types.OID) error {
	if name == "" {
		s.statements.remove("")
	} else if err := s.statements.checkUnused(name); err != nil {
		return err
	}
	if l := sqltext.LiftVectors(text, len(declared)); l != nil && s.tx.state != failed && !s.inner() {
		if st, err := prepareLifted(s, text, l, declared); err != nil {
			return err
		} else if st != nil {
			st.name, st.fixed = name, true
			return s.statements.add(st, st.text)
		}
	}
	st := &prepared{name: name, text: text, declared: slices.Clone(declared), made: time.Now()}
	if entry, ok := s.cached(s.planKey(text, declared)); ok && len(entry.parsed) == 1 {
		st.parsed, st.entry = entry.parsed[0], entry
	} else {
		parsed, err := sql.Parse(text)
		switch {
		case err != nil:
			return err
		case len(parsed) > 1:
			return types.Errorf("42601", "cannot insert multiple commands into a prepared statement")
		case len(parsed) == 1:
			st.parsed = parsed[0]
		}
		if s.tx.state == idle && !s.inner() && namesMoment(text) { // 'now' is the start of the transaction
			s.startBlock(implicit)
		}
	}
	st.sole = true
	if s.tx.state == failed && !endsTransaction(st.parsed.Statement) && !s.outsideTransactions(st.parsed.Statement) {
		return errFailedBlock()
	}
	if err := s.describe(st); err != nil {
		return err
	}
	return s.statements.add(st, text)
}

// failing is fail for a call that may have succeeded.
func (s *Session) failing(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	return s.fail(ctx, err)
}

// DescribeStatement gives the types of parameters and columns.
func (s *Session) DescribeStatement(ctx context.Context, name string) ([]types.OID, []pgwire.Column, error) {
	ctx, done := s.enter(ctx, "")
	defer done()
	s.info.runsUnder(ctx)
	st, err := s.statements.use(name)
	if err == nil && s.tx.state == failed && st.columns != nil && !s.outsideTransactions(st.parsed.Statement) {
		err = errFailedBlock()
	}
	if err != nil {
		return nil, nil, s.fail(ctx, err)
	}
	return st.params, st.columns, nil
}

// CloseStatement forgets a prepared statement.
func (s *Session) CloseStatement(_ context.Context, name string) error {
	s.statements.remove(name)
	return nil
}

// prepare is PREPARE.
func (s *Session) prepare(p *sql.Prepare, text string, own sql.Parsed) error {
	if err := s.statements.checkUnused(p.Name); err != nil {
		return err
	}
	if !isQuery(p.Statement) {
		return types.Errorf("42601", "utility statements cannot be prepared")
	}
	st := &prepared{
		name: p.Name, text: text, parsed: sql.Parsed{Statement: p.Statement, Text: text, Offset: own.Offset},
		fromSQL: true, made: time.Now(),
	}
	for _, t := range p.Types {
		resolved, err := binder.ResolveType(t, s.catalog(), s.info.SearchPath())
		if err != nil {
			return err
		}
		st.declared = append(st.declared, resolved.OID)
	}
	if err := s.describe(st); err != nil {
		return err
	}
	return s.statements.add(st, own.Text)
}

// executeArgs evaluates the arguments of EXECUTE; those of a statement without parameters
// are not looked at, as in PostgreSQL.
func (s *Session) executeArgs(ctx context.Context, x *sql.Execute, st *prepared) ([]types.Value, error) {
	if len(st.params) == 0 {
		return nil, nil
	}
	if len(x.Args) != len(st.params) {
		return nil, types.Errorf("42601", "wrong number of parameters for prepared statement \"%s\"", x.Name).
			WithDetail("Expected %d parameters but got %d.", len(st.params), len(x.Args))
	}
	out := make([]types.Value, len(x.Args))
	for i, arg := range x.Args {
		e, err := binder.BindArgument(arg, "EXECUTE parameter", types.T(st.params[i]), s.bindEnv(nil))
		if types.CodeOf(err) == "42846" {
			return nil, types.Errorf("42804", "parameter $%d cannot be coerced to the expected type %s", i+1, types.FormatType(types.T(st.params[i]))).
				WithHint("You will need to rewrite or cast the expression.").At(int(arg.Pos()) + 1)
		}
		if err != nil {
			return nil, err
		}
		if out[i], err = exec.EvalConst(ctx, e, s.execEnv(nil)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (s *Session) deallocate(name string) error {
	if name == "" {
		s.statements.clear()
		return nil
	}
	if found, err := s.statements.has(name); !found {
		return cmp.Or(err, errNoStatement(name))
	}
	s.statements.remove(name)
	return nil
}

// builtinContext is what built-in functions may ask about the session, for one statement.
func (s *Session) builtinContext() *builtin.Context {
	c := *s.inputContext()
	c.Now = time.Now()
	switch {
	case s.standIn.active:
		c.Now = time.UnixMicro(s.standIn.request.Now)
	case c.TxnStart.IsZero():
		c.TxnStart = c.Now
	case s.tx.state == implicit: // it began with the statement
		c.Now = c.TxnStart
	}
	c.Now = s.routines.statementTime(c.Now)
	return &c
}

// inputContext is builtinContext without the moment: what the input of values needs. It is
// made anew when settings or catalog have changed, and lasts until the next call.
func (s *Session) inputContext() *builtin.Context {
	cat := s.catalog()
	if s.asked.values != s.values || s.asked.catalog != cat {
		s.asked.values, s.asked.catalog = s.values, cat
		s.asked.context = builtin.Context{
			User: s.info.User(), SessionUser: s.info.SessionUser(), Database: s.info.Database, SearchPath: s.info.SearchPath(),
			Location: s.Settings().Location, BackendPID: int32(s.info.PID), Version: version, Started: s.host.started,
			Settings: s.standIn.setting, SetSetting: s.setFunction, Catalog: s.functions(cat), Labels: cat,
			Reserve: s.intake.running().Reserve,
		}
	}
	s.asked.context.TxnStart, s.asked.context.InRecovery = s.tx.start, s.host.standby()
	s.standIn.describe(&s.asked.context)
	return &s.asked.context
}

// version is what version() answers; drivers look for "PostgreSQL" and a number.
const version = "PostgreSQL " + ServerVersion + " (helios)"
