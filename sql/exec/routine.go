package exec

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"sync"

	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// Nesting is what the routines that a statement calls have done during one run of it. An engine
// cannot undo the statements that they ran, so it leaves a retry to the session.
type Nesting struct {
	// Ran reports that a routine which may run statements was called.
	Ran bool
	// Failed reports that the run's error came from a routine: running again would not help.
	Failed bool
}

// Repeatable reports whether the engine may run the statement again by itself. n may be nil.
func (n *Nesting) Repeatable() bool { return n == nil || !n.Ran }

// Final reports whether the run's error must be passed on as it is. n may be nil.
func (n *Nesting) Final() bool { return n != nil && n.Failed }

// note records a call of a routine and returns its error.
func (n *Nesting) note(r *catalog.Routine, err error) error {
	if n != nil {
		n.Ran, n.Failed = n.Ran || !r.Contained, n.Failed || err != nil
	}
	return err
}

// rowByRow reports whether a node must pass on or write each row before it computes the next.
func (env *Env) rowByRow(n plan.Node) bool { return env.Nested != nil && plan.SeesEarlierRows(n) }

// lazyValues is VALUES that computes a row only when it is asked for.
type lazyValues struct {
	env  *Env
	rows [][]plan.Expr
}

func (v *lazyValues) Next(context.Context) ([]types.Row, error) {
	if len(v.rows) == 0 {
		return nil, io.EOF
	}
	exprs, err := v.env.compileOnce(v.rows[0])
	if v.rows = v.rows[1:]; err != nil {
		return nil, err
	}
	row, err := evalRow(v.env, exprs, nil)
	return []types.Row{row}, err
}

func (*lazyValues) Close() error { return nil }

// invoker runs one routine in the session's interpreter or, without one, in detached ones.
type invoker struct {
	routine  *catalog.Routine
	detached sync.Pool // of *detachedHost: the expressions of an index serve many goroutines
}

func (v *invoker) with(env *Env, call func(context.Context, *plpgsql.Interpreter) error) error {
	if env.Routines != nil {
		return env.Nested.note(v.routine, call(env.Builtin.Ctx, env.Routines))
	}
	h, _ := v.detached.Get().(*detachedHost)
	if h == nil {
		h = newDetachedHost(v.routine)
	}
	defer v.detached.Put(h)
	return call(h.begin(env), h.interpreter)
}

// compileRoutine calls a user's function.
func (env *Env) compileRoutine(e *plan.Call) (evaluator, error) {
	args, err := env.compileAll(e.Args)
	v := &invoker{routine: plan.RoutineOf(e.Fn)}
	return func(env *Env, row types.Row) (result types.Value, err error) {
		values, err := evalRow(env, args, row)
		if err != nil {
			return types.Null, err
		}
		err = v.with(env, func(ctx context.Context, in *plpgsql.Interpreter) (err error) {
			result, err = in.Call(ctx, v.routine, values)
			return err
		})
		return result, err
	}, err
}

// rows calls a user's function for its rows when the first is asked for.
func (v *invoker) rows(env *Env, args []types.Value) iter.Seq2[types.Row, error] {
	return func(yield func(types.Row, error) bool) {
		var rows plpgsql.Rows
		if err := v.with(env, func(ctx context.Context, in *plpgsql.Interpreter) (err error) {
			rows, err = in.CallRows(ctx, v.routine, args)
			return err
		}); err != nil {
			yield(nil, err)
			return
		}
		defer rows.Close() //nolint:errcheck // the rows have been read, or are not wanted
		for i := range rows.Len() {
			if row, err := rows.Row(i); !yield(row, err) || err != nil {
				return
			}
		}
	}
}

// Computation is a query of a routine that reads no relation, and so needs no engine. It
// implements plpgsql.Query.
type Computation struct {
	query *plan.Query
	vars  *plpgsql.Bindings
	env   func(context.Context) Env
}

// expression is a Computation of one value, compiled once.
type expression struct {
	Computation
	compiled *run
	eval     evaluator
}

// NewComputation prepares a query without relations; env supplies the environment of each run. A
// query of one plain value becomes a plpgsql.Expression.
func NewComputation(q *plan.Query, vars *plpgsql.Bindings, env func(context.Context) Env) (plpgsql.Query, error) {
	c := Computation{q, vars, env}
	value := q.Value()
	if value == nil {
		return &c, nil
	}
	once := new(Env).start(context.Background())
	once.run.once = true // the parameters differ from one evaluation to the next
	eval, err := once.compile(value)
	return &expression{c, once.run, eval}, err
}

// Writes is false.
func (*Computation) Writes() bool { return false }

// Run executes the query.
func (c *Computation) Run(ctx context.Context, limit int) (*plpgsql.Result, error) {
	env := c.env(ctx)
	env.Params = c.vars.Values()
	res, err := Run(ctx, c.query, &env)
	if err != nil {
		return nil, err
	}
	rows := NewSpool(env.Memory)
	for err == nil && (limit == 0 || rows.Len() < limit) {
		var batch []types.Row
		if batch, err = res.Rows.Next(ctx); limit > 0 {
			batch = batch[:min(len(batch), limit-rows.Len())]
		}
		if err == nil {
			err = cmp.Or(interrupted(ctx), rows.Add(batch...))
		}
	}
	if isEOF(err) {
		err = nil
	}
	if err := errors.Join(err, res.Rows.Close()); err != nil {
		return nil, errors.Join(err, rows.Close())
	}
	return &plpgsql.Result{Columns: c.query.Fields(), Rows: rows, Count: int64(rows.Len())}, nil
}

func (e *expression) Value(ctx context.Context) (types.Value, types.Type, error) {
	env := e.env(ctx)
	env.Params, env.run = e.vars.Values(), e.compiled
	v, err := e.eval(&env, nil)
	return v, e.query.Columns[0].Type, err
}
