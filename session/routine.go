package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"weak"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// routineHost runs the SQL of a session's functions, procedures and triggers inside the session's
// transaction. It implements plpgsql.Host.
type routineHost struct {
	session     *Session
	interpreter *plpgsql.Interpreter
	now         time.Time // statement_timestamp() of the client's statement
	definers    int       // SECURITY DEFINER functions under way
	invoker     string    // current_user outside them; empty if there is none
	pending     cascade   // of the statement whose foreign keys are being enforced

	parked weak.Pointer[planEntry] // by which the plan cache keeps the interpreter's cache in memory

	writers   exec.Writers
	callers   exec.Callers
	variables exec.Variables

	cached struct { // what Context returned last, and for which
		context *builtin.Context
		values  *values
		catalog *catalog.Catalog
	}
}

// routinesOf returns the session's interpreter. A router's session on a shard has none: it sees one
// shard's rows, so its functions may only compute.
func routinesOf(s *Session) *plpgsql.Interpreter {
	h := &s.routines
	if s.inner() {
		return nil
	}
	if h.interpreter == nil {
		h.session, h.interpreter = s, plpgsql.New(h)
	}
	return h.interpreter
}

func (h *routineHost) running() bool { return h.interpreter != nil && h.interpreter.Running() }

// park leaves the interpreter's bodies and plans to the plan cache, which drops them all if they are least recently used.
func (h *routineHost) park() {
	if h.interpreter == nil || h.running() {
		return
	}
	cache, bytes := h.interpreter.Park()
	if cache == nil {
		return
	}
	e := h.parked.Value()
	if e == nil || e.routines != cache || e.routineBytes != bytes {
		h.forget()
		e = &planEntry{routines: cache, routineBytes: bytes}
		h.parked = weak.Make(e)
	}
	e.used.Store(true)
	h.session.host.plans.hold(e)
}

// forget takes the interpreter's cache out of the plan cache.
func (h *routineHost) forget() {
	if e := h.parked.Value(); e != nil {
		h.session.host.plans.remove(e)
	}
}

// statementTime makes the statements of a routine share the time of the client's statement.
func (h *routineHost) statementTime(now time.Time) time.Time {
	if !h.running() {
		h.now, h.cached.context = now, nil
	}
	return h.now
}

func (h *routineHost) Catalog() *catalog.Catalog { return h.session.catalog() }
func (h *routineHost) NewRows() plpgsql.Rows     { return exec.NewSpool(h.session.memory()) }

func (h *routineHost) Notice(e *types.Error) {
	if h.session.repeated.isNew(e) {
		h.session.standIn.noticed()
		h.session.info.Notice(e)
	}
}

func (h *routineHost) Reserve(bytes int64) error {
	if m := h.session.intake.running(); m.Work != nil && m.Work.Limit() > 0 {
		return m.Reserve(bytes)
	}
	return h.variables.Reserve(nil, bytes)
}

func (h *routineHost) Epoch() plpgsql.Epoch {
	return plpgsql.Epoch{Catalog: h.session.catalog(), Settings: h.session.planPlace()}
}

func (h *routineHost) Context() *builtin.Context {
	s, c := h.session, &h.cached
	if cat := s.catalog(); c.context == nil || c.values != s.values || c.catalog != cat {
		context := s.builtinContext()
		c.context, c.values, c.catalog = context, s.values, cat
	}
	return c.context
}

// env is the environment of a computation.
func (h *routineHost) env(ctx context.Context) exec.Env {
	functions := h.Context()
	if functions.Ctx != ctx {
		own := *functions
		own.Ctx = ctx
		functions, h.cached.context = &own, &own
	}
	return exec.Env{Builtin: functions, Memory: h.session.memory(), Routines: h.interpreter, Callers: &h.callers}
}

func (h *routineHost) Interrupted(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return h.session.cause(ctx, errCanceled)
}

func (h *routineHost) Type(name sql.TypeName, ofColumn bool) (catalog.TypeRef, error) {
	t, err := binder.ResolveDeclared(name, ofColumn, h.session.catalog(), h.session.info.SearchPath())
	if err != nil {
		err = cmp.Or(h.session.standIn.forbid("names what the shard does not know"), err)
	}
	return t, err
}

func (h *routineHost) Prepare(_ context.Context, stmt sql.Parsed, vars *plpgsql.Bindings) (plpgsql.Query, error) {
	stmt.Offset = 0
	st := &prepared{text: stmt.Text, parsed: stmt, variables: vars, fromSQL: true}
	switch x := stmt.Statement.(type) {
	case *sql.Transaction:
		return nil, types.Errorf("0A000", "%s is not allowed here", strings.ToUpper(x.Kind)).
			WithHint("Use a block with an EXCEPTION clause. COMMIT and ROLLBACK are statements of PL/pgSQL.")
	case *sql.Copy:
		return nil, types.Errorf("0A000", "cannot COPY to or from the client in a function")
	}
	if runsRoutine(stmt.Statement) {
		return &routineCommand{h, st}, nil
	}
	if !isQuery(stmt.Statement) {
		return &routineCommand{h, st}, h.session.standIn.forbid("runs a command")
	}
	q, err := h.session.planned(st)
	if err != nil {
		return nil, err
	}
	if len(q.Relations) == 0 && q.StableCalls < 2 { // several calls need the snapshot of a statement
		return exec.NewComputation(q, vars, h.env)
	}
	return &routineQuery{host: h, statement: st}, nil
}

// shareSnapshot gives a statement the snapshot of the STABLE routine that runs it, or else a place for its own if it
// calls such routines. It returns that, or nil. The caller must release it.
func (h *routineHost) shareSnapshot(q *plan.Query, env *exec.Env) (held *exec.Snapshot) {
	if env.Snapshot = h.callers.Current(); env.Snapshot == nil && q.StableCalls > 0 {
		env.Snapshot = &exec.Snapshot{}
	}
	env.Inherits = env.Snapshot.Taken() != nil
	return env.Snapshot.Hold()
}

// nest prepares the transaction for a statement inside another one. The outer statement gives up
// the savepoints by which the engine would have retried it.
func (h *routineHost) nest() {
	s := h.session
	if s.tx.only = false; s.tx.tx != nil {
		s.tx.tx.EndStatement(nil)
	}
}

func (h *routineHost) Authorize(f *catalog.Function, run func() error) error {
	return h.session.restrictor.authorize(f, run)
}

func (h *routineHost) Enter(ctx context.Context, f *catalog.Function) (leave func(), err error) {
	s := h.session
	before, definers, invoker := s.values, h.definers, h.invoker
	var keys []string
	if f.Definer {
		owner, ok := s.catalog().RoleByOID(f.Owner)
		if !ok {
			return nil, types.Errorf("42704", "the owner of function %s was dropped", f.Name)
		}
		h.invoker = cmp.Or(invoker, s.info.User())
		s.setValues(s.values.with("role", owner.Name, true).with("is_superuser", onOff(owner.Superuser), true))
		h.definers++
	}
	for _, setting := range f.Settings {
		keys = append(keys, strings.ToLower(setting.Name))
		if err == nil {
			err = s.change(ctx, setting.Name, setting.Value, true)
		}
	}
	if f.Definer || slices.Contains(keys, "role") || slices.Contains(keys, "session_authorization") {
		keys = append(keys, "role", "is_superuser")
	}
	entered := s.values
	leave = func() {
		h.definers, h.invoker = definers, invoker
		s.setValues(withLocalsOf(before, entered, s.values, keys))
	}
	if err != nil {
		leave()
	}
	return leave, err
}

// actAsOwner gives the session the role of a relation's owner until leave is called, so that
// functions which the owner chose do not run with the privileges of the caller.
func actAsOwner(ctx context.Context, s *Session, rel *catalog.Relation) (leave func(), err error) {
	unname := s.restrictor.name(rel.Owner)
	if routinesOf(s) == nil || rel.Owner == s.roleOID(s.catalog()) {
		return unname, nil
	}
	exit, err := s.routines.Enter(ctx, &catalog.Function{Name: rel.Name, Owner: rel.Owner, Definer: true})
	if err != nil {
		unname()
		return nil, err
	}
	return func() { exit(); unname() }, nil
}

// withLocalsOf returns the settings after a call: now, with the keys that entering the function
// changed as they were before it.
func withLocalsOf(before, entered, now *values, keys []string) *values {
	if now == entered {
		return before
	}
	next := now.clone()
	for _, key := range keys {
		if value, ok := before.local[key]; ok {
			next.local[key] = value
		} else {
			delete(next.local, key)
		}
	}
	return next
}

// mayChange keeps a SECURITY DEFINER function from changing who the session is.
func (h *routineHost) mayChange(name string) error {
	if h.definers > 0 && (name == "role" || name == "session_authorization") {
		return types.Errorf("42501", "cannot set parameter \"%s\" within security-definer function", name)
	}
	return nil
}

func (h *routineHost) Subtransaction(ctx context.Context, run func() error) (failure, err error) {
	sub, err := beginSubtransaction(ctx, h)
	if err != nil {
		return nil, err
	}
	mark := h.writers.Mark()
	if failure = run(); failure == nil {
		return nil, sub.release(ctx)
	}
	if h.writers.Undo(mark); h.session.standIn.escapes(failure) {
		sub.abandon()
		return nil, failure
	}
	shown := h.session.discreet(failure)              // a handler can read the detail
	if ctx.Err() != nil || sub.rollback(ctx) != nil { // the whole statement fails
		sub.abandon()
		return nil, failure
	}
	if types.AsError(shown).Detail != types.AsError(failure).Detail {
		return shown, nil
	}
	return failure, nil
}

func (h *routineHost) EndTransaction(ctx context.Context, commit, chain bool) (err error) {
	s := h.session
	if err := s.standIn.forbid("ends its transaction"); err != nil {
		return err
	}
	if h.inBlock() {
		return types.Errorf("2D000", "invalid transaction termination")
	}
	kept := s.characteristics(chain)
	if commit {
		err = s.commit(ctx)
	} else {
		s.rollback(ctx)
	}
	s.startBlock(implicit)
	for name, value := range kept {
		s.setValues(s.values.with(name, value, true))
	}
	h.cached.context = nil
	return err
}

// subtransaction is a savepoint that the session makes for itself, also outside a transaction block.
type subtransaction struct {
	host  *routineHost
	name  string
	level int
}

func beginSubtransaction(ctx context.Context, h *routineHost) (subtransaction, error) {
	s := h.session
	sub := subtransaction{h, "\x00" + strconv.Itoa(len(s.tx.savepoints)), len(s.tx.savepoints)} // no client can write this name
	h.nest()
	if _, err := s.begun(ctx); err != nil {
		return sub, err
	}
	return sub, sub.asBlock(ctx, s.savepoint)
}

func (sub subtransaction) asBlock(ctx context.Context, command func(context.Context, string) error) error {
	s := sub.host.session
	sub.host.nest()
	state := s.tx.state
	s.tx.state = inBlock
	defer func() { s.tx.state = state }()
	return command(ctx, sub.name)
}

func (sub subtransaction) release(ctx context.Context) error {
	return sub.asBlock(ctx, sub.host.session.release)
}

func (sub subtransaction) rollback(ctx context.Context) error {
	if err := sub.asBlock(ctx, sub.host.session.rollbackTo); err != nil {
		return err
	}
	return sub.release(ctx)
}

// abandon forgets the savepoint after an error that the enclosing transaction or savepoint rolls back.
func (sub subtransaction) abandon() {
	s := sub.host.session
	s.tx.savepoints = s.tx.savepoints[:min(sub.level, len(s.tx.savepoints))]
}

// prepareNesting keeps a statement that may run others from committing by itself. A transaction
// that was begun for an earlier plan of it has done nothing, and begins again.
func prepareNesting(ctx context.Context, s *Session, q *plan.Query) error {
	if !q.Nests && len(q.Triggers) == 0 {
		return nil
	}
	tx, begunAlone := s.tx.tx, s.tx.state == implicit && s.tx.only && !s.tx.ddl
	if s.tx.only = false; tx == nil || !begunAlone {
		return nil
	}
	s.tx.tx = nil
	return tx.Rollback(ctx)
}

// runNesting calls run, which executes q with env, after the BEFORE STATEMENT triggers in before.
// If q may run other statements and has to be retried, a savepoint undoes all of them, so that
// functions and triggers take effect exactly once.
func runNesting(ctx context.Context, s *Session, q *plan.Query, before []*ir.Triggers, env *exec.Env, run func() error) error {
	if !q.Nests {
		return run()
	}
	env.Nested, s.repeated.rerun = &exec.Nesting{Earlier: s.repeated.rerun}, nil
	if env.Routines == nil || len(q.Relations) == 0 || q.ReadOnly && !q.Volatile {
		return run()
	}
	sub, err := beginSubtransaction(ctx, &s.routines)
	if err != nil {
		return err
	}
	if err = fireBefore(ctx, s, before); err == nil {
		err = run()
	}
	switch {
	case err == nil:
		return sub.release(ctx)
	case WantsReplan(err):
		if _, changed := errors.AsType[*recheck.Rerun](err); changed {
			ctx = recheck.KeepingLocks(ctx)
		}
		return cmp.Or(sub.rollback(ctx), err)
	}
	sub.abandon()
	return err
}

// runPlan is Tx.Query under runNesting.
func runPlan(ctx context.Context, s *Session, q *plan.Query, env *exec.Env) (res *exec.Result, err error) {
	if q, err = exec.Pruned(ctx, q, env); err != nil {
		return nil, err
	}
	if !q.Nests {
		res, err = s.tx.tx.Query(ctx, q, env)
		if missing, ok := errors.AsType[*exec.MissingParent](err); ok {
			err = s.violation(missing.ForeignKey, ir.ChildSide, missing.Key)
		}
		return res, err
	}
	before := q.Triggers
	if env.Follows != exec.FollowsNone { // a key's action
		before = s.routines.pending.unbegun(before)
	}
	err = runNesting(ctx, s, q, before, env, func() (err error) {
		res, err = s.tx.tx.Query(ctx, q, env)
		return err
	})
	if err != nil && res != nil {
		err = errors.Join(err, res.Rows.Close())
	}
	return res, err
}

// checkRoutineSettings validates the SET clauses of a definition, and gives FROM CURRENT its value.
func checkRoutineSettings(s *Session, o *sql.RoutineOptions) error {
	o.Settings = slices.Clone(o.Settings)
	for i, x := range o.Settings {
		if x.Current {
			value, ok := s.inputContext().Settings(x.Name)
			if !ok {
				return unknownSetting(x.Name)
			}
			words := []string{value}
			if names := (catalog.Setting{Value: value}).Names(); x.Name == "search_path" && names != nil {
				words = names
			}
			x = &sql.Set{Name: x.Name}
			for _, word := range words {
				x.Values = append(x.Values, &sql.Literal{Kind: 's', Text: word, At: -1})
			}
			o.Settings[i] = x
		}
		if x.Reset || x.Values == nil {
			continue
		}
		value, err := settingText(x)
		if err == nil {
			err = s.mayChange(x.Name)
		}
		if err == nil {
			_, err = s.checkSetting(x.Name, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
