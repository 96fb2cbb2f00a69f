package exec

import (
	"context"
	"io"
	"sync"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// Nesting is what the routines that a statement calls have done during one run of it. An engine
// cannot undo the statements that they ran, so it leaves a retry to the session.
type Nesting struct {
	// Ran reports that a routine which may run statements was called.
	Ran bool
	// Failed reports that the run's error came from a routine: running again would not help.
	Failed bool
	// Earlier is what the run before has passed to this one through the session, or nil.
	Earlier *recheck.Rerun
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

// unrepeatable keeps the engine from running the statement again by itself once call has run.
func unrepeatable(call evaluator) evaluator {
	return func(env *Env, row types.Row) (types.Value, error) {
		if env.Nested != nil {
			env.Nested.Ran = true
		}
		return call(env, row)
	}
}

// rowByRow reports whether a node must pass on or write each row before it computes the next.
func (env *Env) rowByRow(n ir.Node) bool {
	return env.run.rowByRow || env.Nested != nil && binder.SeesEarlierRows(n)
}

// lazyValues is VALUES that computes a row only when it is asked for.
type lazyValues struct {
	env  *Env
	rows [][]ir.Expr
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
		if env.Callers != nil && !v.routine.Contained {
			defer env.Callers.enter(v.routine, env)()
		}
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
func (env *Env) compileRoutine(e *ir.Call) (evaluator, error) {
	if ir.RoutineOf(e.Fn).Verifies != nil {
		return env.compileVerified(e)
	}
	args, err := env.compileAll(e.Args)
	v := &invoker{routine: ir.RoutineOf(e.Fn)}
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

// rows calls a user's function for its rows when the first is asked for. It is no coroutine, because
// the interpreter limits recursion by the depth of one stack.
func (v *invoker) rows(env *Env, args []types.Value) (next nextRow, stop func()) {
	var rows plpgsql.Rows
	called, at := false, 0
	next = func() (row types.Row, ok bool, err error) {
		if !called {
			called = true
			err = v.with(env, func(ctx context.Context, in *plpgsql.Interpreter) (err error) {
				rows, err = in.CallRows(ctx, v.routine, args)
				return err
			})
		}
		if rows == nil || at == rows.Len() {
			return nil, false, err
		}
		row, err = rows.Row(at)
		at++
		return row, true, err
	}
	return next, func() {
		if called = true; rows != nil {
			_ = rows.Close() // the rows have been read, or are not wanted
			rows = nil
		}
	}
}
