package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// notExists rewrites the condition x NOT IN (query) over input with NOT EXISTS, which becomes an anti join.
// The two differ only in NULLs. Where the catalog allows those, two tests that run once make up for it:
//
//	the query has no NULL AND (x IS NOT NULL OR the query has no row) AND NOT EXISTS (a row equal to x)
//
// It returns any other condition unchanged.
func (l *lifter) notExists(input ir.Node, cond ir.Expr) ir.Expr {
	s := excluding(cond)
	if s == nil || slices.ContainsFunc(s.Left, ir.Immovable) || !ir.Repeatable(s.Plan) {
		return cond
	}
	rows := s.Plan
	if d, ok := rows.(*ir.Distinct); ok && len(d.On) == 0 {
		rows = d.Input
	}
	if _, _, ok := pullUp(rows); !ok {
		return cond
	}
	var equal, guards []ir.Expr
	for i, value := range columnsFrom(rows) {
		x := s.Left[i]
		eq := &ir.Call{Fn: s.Fns[i], Op: "=", Args: []ir.Expr{&ir.Outer{Index: len(s.Args) + i, Typ: x.Type(), Name: ir.ColumnName(x)}, value}, Typ: ir.BoolType}
		c, isColumn := ir.Unrelabel(x).(*ir.Column)
		nullLeft, nullRight := !isColumn || !neverNull(input, c.Index), !neverNull(rows, i)
		if !hashable(eq) || !ir.Listable(x.Type().OID) || !ir.ReadsColumn(x) || (nullLeft || nullRight) && !l.testable(s, rows) {
			return cond
		}
		if equal = append(equal, eq); nullRight {
			guards = append(guards, l.empty(&ir.Filter{Input: rows, Cond: &ir.IsNull{Arg: value}}))
		}
		if nullLeft {
			guards = append(guards, &ir.Or{Args: []ir.Expr{&ir.IsNull{Arg: x, Not: true}, l.empty(rows)}})
		}
	}
	exists := &ir.SubPlan{Kind: ir.ExistsPlan, Plan: filtered(rows, equal), Args: slices.Concat(s.Args, s.Left), Typ: ir.BoolType}
	return ir.Conjoin(append(guards, &ir.Not{Arg: exists}))
}

// excluding returns x IN (query) for a condition that is its negation, or nil.
func excluding(cond ir.Expr) *ir.SubPlan {
	if not, ok := cond.(*ir.Not); ok {
		if s, ok := not.Arg.(*ir.SubPlan); ok && s.Kind == ir.AnyPlan && s.Op == "=" {
			return s
		}
	}
	s, ok := cond.(*ir.SubPlan)
	if !ok || s.Kind != ir.AllPlan || s.Op != "<>" || len(s.Left) != 1 || ir.RoutineOf(s.Fns[0]) != nil {
		return nil
	}
	eq, _, err := builtin.ResolveOperator("=", s.Fns[0].Args[0], s.Fns[0].Args[1])
	if err != nil || !slices.Equal(eq.Fn.Args, s.Fns[0].Args) {
		return nil
	}
	in := *s
	in.Kind, in.Op, in.Fns = ir.AnyPlan, "=", []*builtin.Func{eq.Fn}
	return &in
}

// testable reports whether the rows of a subquery may be read again to test them for NULLs. They must be one
// column, the same in each run, and cheap to begin with.
func (l *lifter) testable(s *ir.SubPlan, rows ir.Node) bool {
	ok := len(s.Left) == 1 && l.independent(s) && !hasSubPlans(rows) && lowerThan(rows, heightMax)
	ir.EachNode(rows, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Scan:
			ok = ok && !n.Rel.Local()
		case *ir.Project, *ir.Filter, *ir.Join, *ir.SetOp, *ir.Barrier:
		default:
			ok = false
		}
		return ok
	})
	return ok
}

// empty returns a condition, evaluated once for the statement, that a plan has no row.
func (l *lifter) empty(n ir.Node) ir.Expr {
	one := &ir.Project{Input: n, Exprs: []ir.Expr{alwaysTrue}, Columns: []ir.Col{{Name: "found", Type: ir.BoolType}}}
	return &ir.IsNull{Arg: l.value(&ir.SubPlan{Kind: ir.ScalarPlan, Plan: &ir.Limit{Input: one, Count: ir.BigintConst(1)}, Typ: ir.BoolType})}
}
