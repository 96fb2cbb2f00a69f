package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// unified binds expressions and brings them to one type.
func (k *block) unified(list []sql.Expr, context string) ([]ir.Expr, types.Type, error) {
	args, err := k.exprs(list)
	if err != nil {
		return nil, types.Type{}, err
	}
	args, typ, err := k.unify(args, context)
	if err != nil {
		return nil, typ, err
	}
	return args, typ, domainFinder{k}.checkAlternatives(list, args)
}

// unify brings expressions to their common type (PostgreSQL: UNION, CASE and related
// constructs); unknown literals alone become text.
func (k *block) unify(list []ir.Expr, context string) ([]ir.Expr, types.Type, error) {
	typs := make([]types.Type, len(list))
	for i, x := range list {
		typs[i] = x.Type()
	}
	typ, err := commonType(typs, context)
	if err != nil {
		return nil, typ, err
	}
	out := make([]ir.Expr, len(list))
	for i, x := range list {
		if out[i], err = k.implicit(x, typ); err != nil {
			if x.Type().OID != types.UnknownOID {
				err = noConversion(context, x.Type(), typ)
			}
			return nil, typ, err
		}
	}
	return out, typ, nil
}

func (k *block) caseExpr(e *sql.Case) (ir.Expr, error) {
	sets := len(k.sets)
	x, err := k.bindCase(e)
	if err == nil {
		err = k.noSets(sets, "CASE")
	}
	return x, err
}

// noSets refuses set-returning functions where not every row would reach them: the block had
// so many before.
func (k *block) noSets(before int, context string) error {
	if len(k.sets) == before {
		return nil
	}
	return types.Errorf("0A000", "set-returning functions are not allowed in %s", context).
		WithHint("You might be able to move the set-returning function into a LATERAL FROM item.")
}

func (k *block) bindCase(e *sql.Case) (ir.Expr, error) {
	c := &ir.Case{}
	var arg ir.Expr
	var err error
	if e.Arg != nil {
		if arg, err = k.exprAllowingSet(e.Arg); err != nil {
			return nil, err
		}
		arg = once(k.settle(arg))
	}
	// As in PostgreSQL, ELSE is bound last but counts first when the result type is chosen.
	results := make([]ir.Expr, 1, len(e.Whens)+1)
	written := []sql.Expr{e.Else}
	for _, w := range e.Whens {
		cond, err := k.whenCond(arg, w.Cond)
		if err != nil {
			return nil, err
		}
		result, err := k.exprAllowingSet(w.Result)
		if err != nil {
			return nil, err
		}
		c.Whens = append(c.Whens, ir.When{Cond: cond})
		results, written = append(results, result), append(written, w.Result)
	}
	results[0] = ir.NullOf(types.T(types.UnknownOID))
	if e.Else != nil {
		if results[0], err = k.exprAllowingSet(e.Else); err != nil {
			return nil, err
		}
	}
	results, c.Typ, err = k.unify(results, "CASE")
	if err == nil {
		err = domainFinder{k}.checkAlternatives(written, results)
	}
	if err != nil {
		return nil, err
	}
	for i := range c.Whens {
		c.Whens[i].Result = results[i+1]
	}
	if e.Else != nil {
		c.Else = results[0]
	}
	return c, nil
}

// once makes what a CASE compares one value for all its branches: computed again it may be another
// one, or take long.
func once(arg ir.Expr) ir.Expr {
	if row, ok := arg.(*ir.Row); ok {
		c := *row
		c.Fields = slices.Clone(row.Fields)
		for i, f := range c.Fields {
			if ir.Immovable(f) {
				c.Fields[i] = &ir.Once{Index: i, Arg: f}
			}
		}
		return &c
	}
	if ir.Immovable(arg) {
		return &ir.Once{Index: 0, Arg: arg}
	}
	return arg
}

func (k *block) whenCond(arg ir.Expr, e sql.Expr) (ir.Expr, error) {
	if arg == nil {
		return k.conditionArg(e, "CASE/WHEN")
	}
	x, err := k.exprAllowingSet(e)
	if err != nil {
		return nil, err
	}
	return k.compare("=", arg, x)
}

func (k *block) isDistinct(e *sql.IsDistinct) (ir.Expr, error) {
	list, err := k.exprs([]sql.Expr{e.Left, e.Right})
	if err != nil {
		return nil, err
	}
	lrow, lok := list[0].(*ir.Row)
	rrow, rok := list[1].(*ir.Row)
	if !lok || !rok {
		return k.distinctPair(list[0], list[1], e.Not)
	}
	if len(lrow.Fields) != len(rrow.Fields) {
		return nil, types.Errorf("42601", "unequal number of entries in row expressions")
	}
	var args []ir.Expr
	for i := range lrow.Fields {
		x, err := k.distinctPair(lrow.Fields[i], rrow.Fields[i], e.Not)
		if err != nil {
			return nil, err
		}
		args = append(args, x)
	}
	if e.Not {
		return ir.Conjoin(args), nil
	}
	if len(args) == 1 {
		return args[0], nil
	}
	return &ir.Or{Args: args}, nil
}

func (k *block) distinctPair(l, r ir.Expr, not bool) (ir.Expr, error) {
	eq, err := k.operator("=", "", l, r)
	if err != nil {
		return nil, err
	}
	c := eq.(*ir.Call)
	return &ir.IsDistinct{Left: c.Args[0], Right: c.Args[1], Eq: c.Fn, Not: not}, nil
}

func (k *block) nullIf(e *sql.NullIf) (ir.Expr, error) {
	list, err := k.exprs([]sql.Expr{e.Left, e.Right})
	if err != nil {
		return nil, err
	}
	eq, err := k.operator("=", "", list[0], list[1])
	if err != nil {
		return nil, err
	}
	c := eq.(*ir.Call)
	if isSortKey(c.Args[0]) && !isSortKey(list[0]) || (collator{k}).equalByKey(list...) { // a key cannot be the result
		value := k.settle(list[0])
		if value.Type().OID == types.VarcharOID {
			value = c.Args[0].(*ir.Call).Args[0]
		}
		if ir.IsVolatile(value) {
			return nil, errNondeterministic("NULLIF of a volatile value")
		}
		return &ir.Case{Whens: []ir.When{{Cond: eq, Result: &ir.Const{Value: types.Null, Typ: value.Type()}}}, Else: value, Typ: value.Type()}, nil
	}
	return &ir.NullIf{Left: c.Args[0], Right: c.Args[1], Eq: c.Fn}, nil
}
