package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plpgsql"
	"github.com/heliosdb/helios/types"
)

// compileVerified compiles a call of a built-in function whose result has to pass domains: see catalog.Verification.
func (env *Env) compileVerified(e *ir.Call) (evaluator, error) {
	args, err := env.compileAll(e.Args)
	v := &invoker{routine: ir.RoutineOf(e.Fn)}
	return func(env *Env, row types.Row) (types.Value, error) {
		values, err := evalRow(env, args, row)
		if err != nil {
			return types.Null, err
		}
		result, err := e.Fn.Eval(env.Builtin, values)
		if err != nil {
			return types.Null, err
		}
		return result, v.verify(env, values, result)
	}, err
}

// verifiedRows is compileVerified for a function that returns rows. As in PostgreSQL, all pass before the first is read.
func (s *setFunc) verifiedRows(env *Env, args []types.Value) (nextRow, func(), error) {
	rows, err := s.call.Fn.EvalSet(env.Builtin, args)
	if err != nil {
		return nil, nil, err
	}
	for row, err := range rows {
		if err == nil {
			err = s.routine.verify(env, args, types.RecordNamed(row, s.typs, s.names))
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return pull(rows, nil)
}

// interprets reports whether the interpreter computes the result, and does not only verify it. v may be nil.
func (v *invoker) interprets() bool { return v != nil && v.routine.Verifies == nil }

func (v *invoker) verify(env *Env, args []types.Value, result types.Value) error {
	return v.with(env, func(ctx context.Context, in *plpgsql.Interpreter) error {
		return in.Verify(ctx, v.routine, args, result)
	})
}
