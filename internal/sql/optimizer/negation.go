package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// withoutNot moves each NOT of a condition inward, and replaces it by the opposite test where there is one.
// Indexes and joins can then use the parts. The value stays the same, also where it is NULL.
func withoutNot(cond Expr) Expr {
	switch c := cond.(type) {
	case *And, *Or:
		return MapArgs(c, withoutNot)
	case *Not:
		return negated(c.Arg)
	case *Call: // (a = 1) = true; a column = true stays, for its index
		if inner, ok := BareCondition(c).(*Call); ok && c.Op == "=" && opposite[inner.Op] != "" && slices.Contains(c.Args, Expr(inner)) {
			return inner
		}
	}
	return cond
}

var opposite = map[string]string{"=": "<>", "<>": "=", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}

// negated is withoutNot of NOT cond.
func negated(cond Expr) Expr {
	switch c := cond.(type) {
	case *Not:
		return withoutNot(c.Arg)
	case *And:
		args, _ := MapList(c.Args, negated)
		return &Or{Args: args}
	case *Or:
		args, _ := MapList(c.Args, negated)
		return &And{Args: args}
	case *IsNull:
		if !types.IsRow(c.Arg.Type().OID) { // a row may be neither NULL nor NOT NULL
			return &IsNull{Arg: c.Arg, Not: !c.Not}
		}
	case *Call:
		if opposite[c.Op] == "" || len(c.Args) != 2 || RoutineOf(c.Fn) != nil || !hashable(c) || !totallyOrdered(c.Args[0].Type().OID) {
			break
		}
		if op, _, err := builtin.ResolveOperator(opposite[c.Op], c.Fn.Args[0], c.Fn.Args[1]); err == nil && slices.Equal(op.Fn.Args, c.Fn.Args) {
			return &Call{Fn: op.Fn, Op: opposite[c.Op], Args: c.Args, Typ: c.Typ}
		}
	}
	return &Not{Arg: cond}
}

func totallyOrdered(oid types.OID) bool { return Listable(oid) && types.Comparable(oid) }
