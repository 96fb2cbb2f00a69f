package exec

import (
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// shared has the values of ir.Once, by index, while a CASE is evaluated or a row is set.
type shared map[int]types.Value

// sharing gives an environment for one evaluation of a CASE or of SET.
func (env *Env) sharing() *Env {
	e := *env
	e.shared = make(shared)
	return &e
}

// shares tells whether an expression reads a value that it shares with others of its CASE or SET.
func shares(e ir.Expr) bool {
	found := false
	ir.Walk(e, func(x ir.Expr) bool {
		switch x.(type) {
		case *ir.Once:
			found = true
		case *ir.Case: // shares among its own
			return false
		}
		return !found
	})
	return found
}

func (env *Env) compileShared(e *ir.Once) (evaluator, error) {
	arg, err := env.compile(e.Arg)
	if err != nil {
		return nil, err
	}
	i := e.Index
	return func(env *Env, row types.Row) (types.Value, error) {
		if v, ok := env.shared[i]; ok {
			return v, nil
		}
		v, err := arg(env, row)
		if err == nil && env.shared != nil {
			env.shared[i] = v
		}
		return v, err
	}, nil
}
