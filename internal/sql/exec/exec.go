// Package exec runs plans: operators that pull batches of rows from a Source, with
// expressions compiled to closures. It knows no storage and no network.
package exec

import (
	"context"
	"errors"
	"io"

	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// Rows is a stream of rows in batches.
type Rows interface {
	// Next gives the next batch, at least one row, or io.EOF itself at the end: an error that
	// wraps it is an error. A row stays valid and unchanged for ever; the slice that holds
	// the batch until the next call.
	Next(ctx context.Context) ([]types.Row, error)
	// Close frees what the stream holds; it may be called more than once, and before
	// the end.
	Close() error
}

// Source gives and takes rows: a shard's storage, a router's shards, or virtual tables.
// Errors carry a SQLSTATE. What a method returns is used by one goroutine.
type Source interface {
	Tables
	// Gather runs a fragment on shards (routers only). Rows come merged by
	// g.MergeKeys when there are any. A writing fragment without RETURNING gives one
	// row per shard: a bigint, the rows written.
	Gather(ctx context.Context, env *Env, g *ir.Gather) (Rows, error)
	// Lock locks the rows that a batch carries and gives those to pass on: all, but for
	// SKIP LOCKED.
	Lock(ctx context.Context, env *Env, n *ir.Lock, rows []types.Row) ([]types.Row, error)
}

// Local gives and takes the rows of temporary tables, for one statement.
type Local interface {
	Tables
	// Begin begins a run of the statement: what an earlier run of it did is taken back.
	Begin()
	// Undo takes back what the statement did.
	Undo()
}

// Tables reads and writes the rows of tables.
type Tables interface {
	// Scan reads a table at the statement's snapshot. The rows have the scan's columns
	// and satisfy its Filter (CompileFilter makes the test).
	Scan(ctx context.Context, env *Env, s *ir.Scan) (Rows, error)
	// Insert writes new rows (of the whole relation, checked). The result has one entry
	// per row: the row as stored, or nil when ON CONFLICT left it out. conflict is not
	// nil for DO UPDATE: it is called for each row that runs into another.
	Insert(ctx context.Context, env *Env, n *ir.Insert, rows []types.Row, conflict Conflict) ([]types.Row, error)
	// Update replaces rows, locking them first. A row changed by another since the
	// snapshot restarts the statement or fails, as the isolation level says. The result
	// has one entry per change: whether the row was still there.
	Update(ctx context.Context, env *Env, n *ir.Update, changes []Change) ([]bool, error)
	// Delete deletes rows; New is nil in the changes. Otherwise as Update.
	Delete(ctx context.Context, env *Env, n *ir.Delete, changes []Change) ([]bool, error)
}

// Conflict decides what ON CONFLICT DO UPDATE stores; nil leaves the existing row. own says
// that the statement itself has written the existing row, which it may not do again: 21000.
type Conflict func(existing, proposed types.Row, own bool) (types.Row, error)

// Change is a row to update or delete: whole rows of the relation. Slot is the slot or
// cell in which the old row was found; Update sets it to that of the new one.
type Change struct {
	Old, New types.Row
	Slot     int32
}

// Env is what a statement runs with. One Env serves one run.
type Env struct {
	Params  []types.Value // $1… in the types of the query
	Builtin *builtin.Context
	Source  Source
	Local   Local // nil when the session has no temporary tables
	// Memory says what sorts, groups, joins and results of sub-plans may hold.
	Memory Memory
	// Actuals takes what each node of the plan does; nil when nobody asks.
	Actuals ir.Actuals
	// Changes counts the values that updates change; it may be nil.
	Changes changeCounter
	// Log takes the keys that the statement changes; nil when nobody asks.
	Log *KeyLog
	// Routines runs functions and triggers in the client's session. Without it they may only compute.
	Routines *plpgsql.Interpreter
	// Writers is shared by the statements of a session; it may be nil.
	Writers *Writers
	// Nested is set for a statement whose functions or triggers may run others.
	Nested *Nesting
	// Callers is shared by the statements of a session; it may be nil.
	Callers *Callers
	// Snapshot is nil unless the statement shares its snapshot with routines. With Inherits, the statement reads
	// with the one that is stored there. Otherwise the engine stores the statement's own.
	Snapshot *Snapshot
	Inherits bool
	// InRoutine reports that a function, procedure or trigger runs the statement.
	InRoutine bool
	// Attempts is told of each run of the statement; it may be nil.
	Attempts Attempts
	// Exclusions answers ON CONFLICT for exclusion constraints; nil where a router has asked already.
	Exclusions Exclusions
	// Relay is set for a statement that a router sends whole to one shard.
	Relay *relay.Call
	// Follows says that the statement belongs to one that has just run.
	Follows Follows
	// Moved is binder.Env.Moved of a COPY, or of rows that a router puts back.
	Moved bool
	// ChangesPartition tells Source.Delete and Source.Insert that an update moves their rows between partitions.
	ChangesPartition bool
	// OnlyBatch tells Source.Insert that the statement has no other rows, where IsWhole cannot know that.
	// It tells Source.Update and Source.Delete the same of their node.
	OnlyBatch bool

	// Tap lets the caller stand between one node of the plan and its consumer; it may be nil.
	Tap *Tap

	run       *run
	frame     types.Row // outer values of the plan being run
	found     found     // what was asked for ahead in this frame
	ahead     *ahead    // nil where nobody knows
	ctes      *cteFrame
	work      *workFrame
	shipped   []types.Row // the sides of the enclosing ir.Broadcast, as arrays
	segment   *substitution
	tentative *pagedRows // the Pages that a join with a Quota may give up to
	shared    shared     // nil outside of a CASE or SET with such values
}

// Attempts lets a session account for the effects of a run that its engine abandons and repeats.
type Attempts interface {
	// Begin is called before each run.
	Begin()
}

// Tap replaces the rows of a node, when it is opened, by what Wrap returns for them.
type Tap struct {
	Node ir.Node
	Wrap func(Rows) Rows
}

// Follows tells what a statement sees that the session runs as a part of another one: the
// actions and checks of foreign keys.
type Follows byte

// Kinds of statements.
const (
	FollowsNone    Follows = iota // it is one of its own
	FollowsSame                   // it reads by the rules of the statement before
	FollowsNewest                 // it reads what is newest, even in a REPEATABLE READ transaction
	FollowsSettled                // the same, once the deferrable keys that the transaction has written can be checked
)

// run is what all operators of a statement share.
type run struct {
	ctx      context.Context
	own      ledger
	ledger   *ledger // own, or that of the statement
	compiled map[compiledKey]evaluator
	reads    map[ir.Expr][]*ir.CTE // by their sub-plans
	cached   map[ir.Node]*Spool
	rejoins  map[*ir.Join]*rejoin
	virtual  map[*ir.Scan]virtualIndex
	inits    []*ir.SubPlan // of the plan's InitPlans
	once     bool          // what is being compiled is evaluated once
	serial   bool          // one goroutine evaluates what is compiled; the expressions of an index have many
	framed   bool          // see plan.Query
	rowByRow bool          // see plan.Query
	affected int64
	with     withWrites
	changed  *changedRows
	merging  *writer // stands for all branches of a MERGE that take turns

	spareCalls []*totalCalls
}

// Result is a statement under way: its rows, and what it did once they are read.
type Result struct {
	Rows    Rows // empty for a statement without rows; always to be read to its end
	Columns []plan.ResultColumn
	// Found is set instead of Rows for the answer of a point query: all there is.
	Found  *Found
	kind   string
	rows   int64
	writes *int64
	with   *withWrites // may be nil
}

// Whole tells that nothing is left to be read from where the rows are.
func (r *Result) Whole() bool { return r.Found != nil || r.Rows == noRows{} }

// Count is the number of rows given or written so far: final after Rows came to its end.
func (r *Result) Count() int64 {
	if r.kind == "SELECT" || r.writes == nil {
		return r.rows
	}
	return *r.writes
}

// Tag is the command tag, such as "SELECT 3" or "INSERT 0 1".
func (r *Result) Tag() string {
	n := itoa(r.Count())
	if r.kind == "INSERT" {
		return "INSERT 0 " + n
	}
	return r.kind + " " + n
}

// Run starts a query. A writing statement has done all its work when Run returns, even
// if RETURNING rows are still to be read.
func Run(ctx context.Context, q *plan.Query, env *Env) (*Result, error) {
	if len(env.Params) < len(q.ParamTypes) {
		return nil, types.Errorf("08P01", "bind message supplies %d parameters, but the statement requires %d",
			len(env.Params), len(q.ParamTypes))
	}
	e := env.start(ctx)
	e.run.own.Memory, e.run.framed, e.run.serial = env.Memory, q.Framed, true
	e.run.rowByRow = q.RowByRow
	if e.Local != nil {
		e.Local.Begin()
	}
	if e.Attempts != nil {
		e.Attempts.Begin()
	}
	e.Log.reset()
	if w := e.pointWrite(q); w != nil && e.Writers.Tables() == nil {
		return e.runPoint(ctx, q, w)
	}
	if !q.ReadOnly {
		e.run.changed = newChangedRows(q.Root)
	}
	rows, err := e.open(q.Root)
	if err == nil && q.Kind != "SELECT" {
		rows, err = e.finished(ctx, q, rows)
	}
	if err != nil {
		return nil, errors.Join(err, e.run.ledger.close())
	}
	res := &Result{Columns: q.Columns, kind: q.Kind, with: &e.run.with}
	res.Rows = &countedRows{Rows: rows, count: &res.rows, ledger: e.run.ledger}
	if q.Kind != "SELECT" {
		res.writes = &e.run.affected
	}
	return res, nil
}

// finished runs a writing statement to its end and gives the rows of RETURNING.
func (env *Env) finished(ctx context.Context, q *plan.Query, rows Rows) (Rows, error) {
	all := env.run.ledger.newSpool()
	if err := all.fill(ctx, rows); err != nil {
		return nil, errors.Join(err, all.Close())
	}
	if q.Columns == nil {
		return sliceRows(nil), all.Close()
	}
	return all.Batches(), nil
}

// Discard reads a result to its end for what it does, and closes it.
func Discard(ctx context.Context, res *Result) error {
	if res.Rows == nil {
		return nil
	}
	err := eachBatch(ctx, res.Rows, func([]types.Row) error { return nil })
	return errors.Join(err, res.Rows.Close())
}

// Found is the answer of a point query: its row, nil for none.
type Found struct{ Row types.Row }

// Point is the result of a query that a Source has answered without operators.
func Point(q *plan.Query, row types.Row) *Result {
	x := &struct {
		Result
		Found
	}{Result: Result{Columns: q.Columns, kind: q.Kind}, Found: Found{row}}
	if x.Result.Found = &x.Found; row != nil {
		x.rows = 1
	}
	return &x.Result
}

// Answered is the result of a statement that has run elsewhere: it has returned a row, nil for none, and its
// command tag has the count n.
func Answered(q *plan.Query, row types.Row, n int64) *Result {
	if q.Point() != nil {
		return Point(q, row)
	}
	res := Changed(q, n)
	if row != nil {
		res.Rows, res.rows = sliceRows([]types.Row{row}), 1
	}
	return res
}

// Changed is the result of a writing statement that has run: n rows were written, none is given.
func Changed(q *plan.Query, n int64) *Result {
	x := &struct {
		Result
		n int64
	}{Result: Result{Columns: q.Columns, kind: q.Kind, Rows: noRows{}}, n: n}
	x.writes = &x.n
	return &x.Result
}

// noRows is an empty result.
type noRows struct{}

func (noRows) Next(context.Context) ([]types.Row, error) { return nil, io.EOF }
func (noRows) Close() error                              { return nil }

// KeyValue is the value of an expression of optimizer.Point.Key: a constant or a parameter.
func (env *Env) KeyValue(e ir.Expr) (types.Value, error) {
	if c, ok := e.(*ir.Const); ok {
		return c.Value, nil
	}
	if o, ok := e.(*ir.Outer); ok {
		return env.frame[o.Index], nil
	}
	n := e.(*ir.Param).N
	if n > len(env.Params) {
		return types.Null, types.Errorf("42P02", "there is no parameter $%d", n)
	}
	return env.Params[n-1], nil
}

// start gives a copy of env with the state of one run.
func (env *Env) start(ctx context.Context) *Env {
	all := &struct {
		env       Env
		run       run
		functions builtin.Context
	}{env: *env}
	e := &all.env
	if e.Builtin == nil || e.Builtin.Ctx == nil {
		if e.Builtin != nil {
			all.functions = *e.Builtin
		}
		all.functions.Ctx = ctx // so that a cancelled statement ends inside a long function
		e.Builtin = &all.functions
	}
	e.run = &all.run
	e.run.ctx, e.run.ledger = ctx, &e.run.own
	return e
}

// tables gives what holds the rows of a relation.
func (env *Env) tables(rel *catalog.Relation) Tables {
	if rel.Kind == catalog.KindView && !rel.Virtual {
		return viewTables{}
	}
	if rel.Temp {
		return env.Local
	}
	return env.Source
}

// InFrame reports whether the plan at hand runs for one outer row of many.
func (env *Env) InFrame() bool { return len(env.frame) > 0 }

// inFrame gives the environment of a sub-plan whose outer values are frame.
func (env *Env) inFrame(frame types.Row) *Env {
	e := *env
	e.frame, e.ahead = frame, nil
	return &e
}

// countedRows counts the rows of a result. With them ends what the statement holds.
type countedRows struct {
	Rows
	count  *int64
	ledger *ledger
}

func (r *countedRows) Close() error { return errors.Join(r.Rows.Close(), r.ledger.close()) }

func (r *countedRows) Next(ctx context.Context) ([]types.Row, error) {
	batch, err := r.Rows.Next(ctx)
	*r.count += int64(len(batch))
	return batch, err
}

// EvalConst evaluates an expression that reads no row: constants, parameters and what
// is made of them, such as the bounds of an Access or the key of a Route.
func EvalConst(ctx context.Context, e ir.Expr, env *Env) (types.Value, error) {
	switch e.(type) {
	case *ir.Const, *ir.Param, *ir.Outer:
		return env.KeyValue(e)
	}
	if env.run == nil {
		env = env.start(ctx)
	}
	f, err := env.compile(e)
	if err != nil {
		return types.Null, err
	}
	return f(env, nil)
}

// CompileFilter makes the test of a condition over rows: true only when it is true
// (not NULL). A nil condition lets every row pass.
func CompileFilter(ctx context.Context, cond ir.Expr, env *Env) (func(types.Row) (bool, error), error) {
	if env.run == nil {
		env = env.start(ctx)
	}
	if cond == nil {
		return func(types.Row) (bool, error) { return true, nil }, nil
	}
	f, err := env.compile(cond)
	if err != nil {
		return nil, err
	}
	return func(row types.Row) (bool, error) {
		v, err := f(env, row)
		return v.IsTrue(), err
	}, nil
}

// CompileExpr makes the evaluation of an expression over rows.
func CompileExpr(ctx context.Context, e ir.Expr, env *Env) (func(types.Row) (types.Value, error), error) {
	if env.run == nil {
		env = env.start(ctx)
	}
	f, err := env.compile(e)
	if err != nil {
		return nil, err
	}
	return func(row types.Row) (types.Value, error) { return f(env, row) }, nil
}
