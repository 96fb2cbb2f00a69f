package exec

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// evaluator is a compiled expression. The row belongs to the caller; what it gives may
// be kept.
type evaluator func(env *Env, row types.Row) (types.Value, error)

func (env *Env) compileAll(list []ir.Expr) ([]evaluator, error) {
	out := make([]evaluator, len(list))
	for i, e := range list {
		f, err := env.compile(e)
		if err != nil {
			return nil, err
		}
		out[i] = f
	}
	return out, nil
}

// compile makes the closure of an expression, once in a run or in each frame that it depends on.
func (env *Env) compile(e ir.Expr) (evaluator, error) {
	switch e := e.(type) { // the commonest, of which there is nothing to keep
	case *ir.Column:
		if e.Index < len(columnEvaluators) {
			return columnEvaluators[e.Index], nil
		}
		return evalColumn(e.Index), nil
	case *ir.Const:
		v := e.Value
		return func(*Env, types.Row) (types.Value, error) { return v, nil }, nil
	}
	key := env.keyOf(e)
	if f, ok := env.run.compiled[key]; ok {
		return f, nil
	}
	f, err := env.compileParts(e)
	if err == nil {
		if env.run.compiled == nil {
			env.run.compiled = make(map[compiledKey]evaluator)
		}
		env.run.compiled[key] = f
		if s := key.scope(); s != nil {
			s.keys = append(s.keys, key)
		}
	}
	return f, err
}

// columnEvaluators are those of the first columns of any row, made once.
var columnEvaluators = func() (out [32]evaluator) {
	for i := range out {
		out[i] = evalColumn(i)
	}
	return out
}()

func evalColumn(i int) evaluator {
	return func(_ *Env, row types.Row) (types.Value, error) { return row[i], nil }
}

func (env *Env) compileNew(e ir.Expr) (evaluator, error) {
	switch e := e.(type) {
	case *ir.Param:
		n := e.N - 1
		return func(env *Env, _ types.Row) (types.Value, error) {
			if n >= len(env.Params) {
				return types.Null, types.Errorf("42P02", "there is no parameter $%d", n+1)
			}
			return env.Params[n], nil
		}, nil
	case *ir.Outer:
		i := e.Index
		return func(env *Env, _ types.Row) (types.Value, error) { return env.frame[i], nil }, nil
	case *ir.Call:
		return env.compileCall(e)
	case *ir.And:
		return env.compileLogic(e.Args, false)
	case *ir.Or:
		return env.compileLogic(e.Args, true)
	case *ir.Not:
		return env.compileNot(e)
	case *ir.IsNull:
		return env.compileIsNull(e)
	case *ir.BoolTest:
		return env.compileBoolTest(e)
	case *ir.AnyAll:
		return env.compileAnyAll(e)
	case *ir.Cast:
		return env.compileCast(e)
	case *ir.SubPlan:
		return env.compileSubPlan(e)
	case *ir.InitValue:
		return env.compileInitValue(e)
	}
	return env.compileMore(e)
}

func (env *Env) compileMore(e ir.Expr) (evaluator, error) {
	switch e := e.(type) {
	case *ir.IsDistinct:
		return env.compileIsDistinct(e)
	case *ir.Case:
		return env.compileCase(e)
	case *ir.Once:
		return env.compileShared(e)
	case *ir.Coalesce:
		return env.compileCoalesce(e)
	case *ir.MinMax:
		return env.compileMinMax(e)
	case *ir.NullIf:
		return env.compileNullIf(e)
	case *ir.ArrayExpr:
		return env.compileArray(e)
	case *ir.Row:
		return env.compileRow(e)
	case *ir.Subscript:
		return env.compileSubscript(e)
	case *ir.Field:
		return env.compileField(e)
	case *ir.Shipped:
		return compileShipped(e), nil
	}
	return nil, types.Errorf("XX000", "no evaluation for expression %T", e)
}

// compileCall calls a function, without arguments on NULL when it is strict.
func (env *Env) compileCall(e *ir.Call) (evaluator, error) {
	if e.Fn.SRF {
		return nil, types.Errorf("0A000", "set-valued function %s called in context that cannot accept a set", e.Fn.Name)
	}
	if e.Fn.Routine != nil {
		return env.compileRoutine(e)
	}
	if e.Fn.Eval == nil {
		return nil, types.Errorf("0A000", "function %s is not supported", e.Fn.Name).
			WithHint("It exists in PostgreSQL, but Helios does not have it yet.")
	}
	args, err := env.compileAll(e.Args)
	if err != nil {
		return nil, err
	}
	if e.Fn.Notifies() {
		return unrepeatable(callN(e.Fn, args)), nil
	}
	switch len(args) {
	case 1:
		return call1(e.Fn, args[0]), nil
	case 2:
		if _, compares := mirrored[e.Op]; compares && sameNumbers(e.Args[0].Type(), e.Args[1].Type()) {
			return compareIntegers(e.Op, args[0], args[1]), nil
		}
		if env.run.serial && scalarOperators[e.Op] {
			return operate(e.Fn, args[0], args[1]), nil
		}
		return call2(e.Fn, args[0], args[1]), nil
	}
	return callN(e.Fn, args), nil
}

func callN(fn *builtin.Func, args []evaluator) evaluator {
	return func(env *Env, row types.Row) (types.Value, error) {
		values := make([]types.Value, len(args))
		for i, f := range args {
			v, err := f(env, row)
			if err != nil || v.IsNull() && fn.Strict {
				return types.Null, err
			}
			values[i] = v
		}
		return fn.Eval(env.Builtin, values)
	}
}

func call1(fn *builtin.Func, arg evaluator) evaluator {
	return func(env *Env, row types.Row) (types.Value, error) {
		v, err := arg(env, row)
		if err != nil || v.IsNull() && fn.Strict {
			return types.Null, err
		}
		return fn.Eval(env.Builtin, []types.Value{v})
	}
}

func call2(fn *builtin.Func, left, right evaluator) evaluator {
	return func(env *Env, row types.Row) (types.Value, error) {
		l, err := left(env, row)
		if err != nil || l.IsNull() && fn.Strict {
			return types.Null, err
		}
		r, err := right(env, row)
		if err != nil || r.IsNull() && fn.Strict {
			return types.Null, err
		}
		return fn.Eval(env.Builtin, []types.Value{l, r})
	}
}

// scalarOperators neither keep the slice of their arguments nor evaluate expressions.
var scalarOperators = map[string]bool{
	"=": true, "<>": true, "<": true, "<=": true, ">": true, ">=": true, "+": true, "-": true, "*": true, "/": true, "%": true,
	"~~": true, "!~~": true, "->": true, "->>": true,
}

// operate is call2 without an allocation, for one of the scalarOperators and one goroutine.
func operate(fn *builtin.Func, left, right evaluator) evaluator {
	args := make([]types.Value, 2)
	return func(env *Env, row types.Row) (types.Value, error) {
		l, err := left(env, row)
		if err != nil || l.IsNull() && fn.Strict {
			return types.Null, err
		}
		r, err := right(env, row)
		if err != nil || r.IsNull() && fn.Strict {
			return types.Null, err
		}
		args[0], args[1] = l, r
		v, err := fn.Eval(env.Builtin, args)
		clear(args)
		return v, err
	}
}

// compareIntegers is call2 for the commonest of all conditions, without a call.
func compareIntegers(op string, left, right evaluator) evaluator {
	less, equal, above := op == "<" || op == "<=" || op == "<>", op == "<=" || op == "=" || op == ">=", op == ">" || op == ">=" || op == "<>"
	return func(env *Env, row types.Row) (types.Value, error) {
		l, err := left(env, row)
		if err != nil || l.IsNull() {
			return types.Null, err
		}
		r, err := right(env, row)
		if err != nil || r.IsNull() {
			return types.Null, err
		}
		switch a, b := l.AsInt(), r.AsInt(); {
		case a < b:
			return types.Bool(less), nil
		case a == b:
			return types.Bool(equal), nil
		}
		return types.Bool(above), nil
	}
}

// compileLogic is AND (decided by false) or OR (decided by true) in three-valued logic.
func (env *Env) compileLogic(list []ir.Expr, decides bool) (evaluator, error) {
	args, err := env.compileAll(list)
	if err != nil {
		return nil, err
	}
	return func(env *Env, row types.Row) (types.Value, error) {
		result := types.Bool(!decides)
		for _, f := range args {
			v, err := f(env, row)
			if err != nil {
				return types.Null, err
			}
			if v.IsNull() {
				result = types.Null
			} else if v.AsBool() == decides {
				return types.Bool(decides), nil
			}
		}
		return result, nil
	}, nil
}

func (env *Env) compileNot(e *ir.Not) (evaluator, error) {
	arg, err := env.compile(e.Arg)
	if err != nil {
		return nil, err
	}
	return func(env *Env, row types.Row) (types.Value, error) {
		v, err := arg(env, row)
		if err != nil || v.IsNull() {
			return types.Null, err
		}
		return types.Bool(!v.AsBool()), nil
	}, nil
}

// compileIsNull tests for NULL; a row value is null when all its fields are, and not
// null when none is.
func (env *Env) compileIsNull(e *ir.IsNull) (evaluator, error) {
	arg, err := env.compile(e.Arg)
	if err != nil {
		return nil, err
	}
	not := e.Not
	return func(env *Env, row types.Row) (types.Value, error) {
		v, err := arg(env, row)
		if err != nil {
			return types.Null, err
		}
		if v.Kind() != types.KindRecord {
			return types.Bool(v.IsNull() != not), nil
		}
		for _, f := range v.AsRecord() {
			if f.IsNull() == not {
				return types.Bool(false), nil
			}
		}
		return types.Bool(true), nil
	}, nil
}

func (env *Env) compileBoolTest(e *ir.BoolTest) (evaluator, error) {
	arg, err := env.compile(e.Arg)
	if err != nil {
		return nil, err
	}
	test, not := e.Test, e.Not
	return func(env *Env, row types.Row) (types.Value, error) {
		v, err := arg(env, row)
		if err != nil {
			return types.Null, err
		}
		var is bool
		switch test {
		case "unknown":
			is = v.IsNull()
		case "true":
			is = v.IsTrue()
		default:
			is = !v.IsNull() && !v.AsBool()
		}
		return types.Bool(is != not), nil
	}, nil
}

func (env *Env) compileIsDistinct(e *ir.IsDistinct) (evaluator, error) {
	list, err := env.compileAll([]ir.Expr{e.Left, e.Right})
	if err != nil {
		return nil, err
	}
	eq, not := e.Eq, e.Not
	return func(env *Env, row types.Row) (types.Value, error) {
		l, err := list[0](env, row)
		if err != nil {
			return types.Null, err
		}
		r, err := list[1](env, row)
		if err != nil {
			return types.Null, err
		}
		if l.IsNull() || r.IsNull() {
			return types.Bool((l.IsNull() != r.IsNull()) != not), nil
		}
		v, err := eq.Eval(env.Builtin, []types.Value{l, r})
		if err != nil {
			return types.Null, err
		}
		return types.Bool(v.AsBool() == not), nil
	}, nil
}

func (env *Env) compileCase(e *ir.Case) (evaluator, error) {
	var conds, results []evaluator
	for _, w := range e.Whens {
		both, err := env.compileAll([]ir.Expr{w.Cond, w.Result})
		if err != nil {
			return nil, err
		}
		conds, results = append(conds, both[0]), append(results, both[1])
	}
	var other evaluator
	if e.Else != nil {
		var err error
		if other, err = env.compile(e.Else); err != nil {
			return nil, err
		}
	}
	shares := slices.ContainsFunc(e.Whens, func(w ir.When) bool { return shares(w.Cond) })
	return func(env *Env, row types.Row) (types.Value, error) {
		if shares {
			env = env.sharing()
		}
		for i, f := range conds {
			v, err := f(env, row)
			if err != nil {
				return types.Null, err
			}
			if v.IsTrue() {
				return results[i](env, row)
			}
		}
		if other == nil {
			return types.Null, nil
		}
		return other(env, row)
	}, nil
}

func (env *Env) compileCoalesce(e *ir.Coalesce) (evaluator, error) {
	args, err := env.compileAll(e.Args)
	if err != nil {
		return nil, err
	}
	return func(env *Env, row types.Row) (types.Value, error) {
		for _, f := range args {
			if v, err := f(env, row); err != nil || !v.IsNull() {
				return v, err
			}
		}
		return types.Null, nil
	}, nil
}

func (env *Env) compileMinMax(e *ir.MinMax) (evaluator, error) {
	args, err := env.compileAll(e.Args)
	if err != nil {
		return nil, err
	}
	sign := 1
	if e.Least {
		sign = -1
	}
	return func(env *Env, row types.Row) (types.Value, error) {
		best := types.Null
		for _, f := range args {
			v, err := f(env, row)
			if err != nil {
				return types.Null, err
			}
			if best.IsNull() || !v.IsNull() && sign*types.Compare(v, best) > 0 {
				best = v
			}
		}
		return best, nil
	}, nil
}

func (env *Env) compileNullIf(e *ir.NullIf) (evaluator, error) {
	list, err := env.compileAll([]ir.Expr{e.Left, e.Right})
	if err != nil {
		return nil, err
	}
	eq := e.Eq
	return func(env *Env, row types.Row) (types.Value, error) {
		l, err := list[0](env, row)
		if err != nil || l.IsNull() {
			return types.Null, err
		}
		r, err := list[1](env, row)
		if err != nil || r.IsNull() {
			return l, err
		}
		same, err := eq.Eval(env.Builtin, []types.Value{l, r})
		if err != nil || same.IsTrue() {
			return types.Null, err
		}
		return l, nil
	}, nil
}

// compileCast converts to the type, then applies its modifier.
func (env *Env) compileCast(e *ir.Cast) (evaluator, error) {
	arg, err := env.compile(e.Arg)
	if err != nil {
		return nil, err
	}
	convert, err := binder.Converter(e)
	if err != nil {
		return nil, err
	}
	return func(env *Env, row types.Row) (types.Value, error) {
		v, err := arg(env, row)
		if err != nil || v.IsNull() {
			return types.Null, err
		}
		return convert(env.Builtin, v)
	}, nil
}
