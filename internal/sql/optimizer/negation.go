package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// withoutNot moves each NOT of a condition inward, and replaces it by the opposite test where there is one.
// Indexes and joins can then use the parts. The value stays the same, also where it is NULL.
func withoutNot(cond ir.Expr) ir.Expr {
	switch c := cond.(type) {
	case *ir.And, *ir.Or:
		return ir.MapArgs(c, withoutNot)
	case *ir.Not:
		return negated(c.Arg)
	case *ir.Call: // (a = 1) = true; a column = true stays, for its index
		if inner, ok := ir.BareCondition(c).(*ir.Call); ok && c.Op == "=" && opposite[inner.Op] != "" && slices.Contains(c.Args, ir.Expr(inner)) {
			return inner
		}
	}
	return cond
}

var opposite = map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}

// negated is withoutNot of NOT cond.
func negated(cond ir.Expr) ir.Expr {
	switch c := cond.(type) {
	case *ir.Not:
		return withoutNot(c.Arg)
	case *ir.And:
		args, _ := ir.MapList(c.Args, negated)
		return &ir.Or{Args: args}
	case *ir.Or:
		args, _ := ir.MapList(c.Args, negated)
		return &ir.And{Args: args}
	case *ir.IsNull:
		if !types.IsRow(c.Arg.Type().OID) { // a row may be neither NULL nor NOT NULL
			return &ir.IsNull{Arg: c.Arg, Not: !c.Not}
		}
	case *ir.Call:
		if opposite[c.Op] == "" || len(c.Args) != 2 || ir.RoutineOf(c.Fn) != nil || !hashable(c) || !totallyOrdered(c.Args[0].Type().OID) {
			break
		}
		if op, _, err := builtin.ResolveOperator(opposite[c.Op], c.Fn.Args[0], c.Fn.Args[1]); err == nil && slices.Equal(op.Fn.Args, c.Fn.Args) {
			return &ir.Call{Fn: op.Fn, Op: opposite[c.Op], Args: c.Args, Typ: c.Typ}
		}
	}
	return &ir.Not{Arg: cond}
}

func totallyOrdered(oid types.OID) bool { return ir.Listable(oid) && types.Comparable(oid) }
