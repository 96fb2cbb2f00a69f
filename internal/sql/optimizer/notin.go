package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/builtin"
)

// notExists rewrites the condition x NOT IN (query) over input with NOT EXISTS, which becomes an anti join.
// The two differ only in NULLs. Where the catalog allows those, two tests that run once make up for it:
//
//	the query has no NULL AND (x IS NOT NULL OR the query has no row) AND NOT EXISTS (a row equal to x)
//
// It returns any other condition unchanged.
func (l *lifter) notExists(input Node, cond Expr) Expr {
	s := excluding(cond)
	if s == nil || slices.ContainsFunc(s.Left, Immovable) || !Repeatable(s.Plan) {
		return cond
	}
	rows := s.Plan
	if d, ok := rows.(*Distinct); ok && len(d.On) == 0 {
		rows = d.Input
	}
	if _, _, ok := pullUp(rows); !ok {
		return cond
	}
	var equal, guards []Expr
	for i, value := range columnsFrom(rows) {
		x := s.Left[i]
		eq := &Call{Fn: s.Fns[i], Op: "=", Args: []Expr{&Outer{Index: len(s.Args) + i, Typ: x.Type(), Name: ColumnName(x)}, value}, Typ: BoolType}
		c, isColumn := Unrelabel(x).(*Column)
		nullLeft, nullRight := !isColumn || !neverNull(input, c.Index), !neverNull(rows, i)
		if !hashable(eq) || !Listable(x.Type().OID) || !ReadsColumn(x) || (nullLeft || nullRight) && !l.testable(s, rows) {
			return cond
		}
		if equal = append(equal, eq); nullRight {
			guards = append(guards, l.empty(&Filter{Input: rows, Cond: &IsNull{Arg: value}}))
		}
		if nullLeft {
			guards = append(guards, &Or{Args: []Expr{&IsNull{Arg: x, Not: true}, l.empty(rows)}})
		}
	}
	exists := &SubPlan{Kind: ExistsPlan, Plan: filtered(rows, equal), Args: slices.Concat(s.Args, s.Left), Typ: BoolType}
	return Conjoin(append(guards, &Not{Arg: exists}))
}

// excluding returns x IN (query) for a condition that is its negation, or nil.
func excluding(cond Expr) *SubPlan {
	if not, ok := cond.(*Not); ok {
		if s, ok := not.Arg.(*SubPlan); ok && s.Kind == AnyPlan && s.Op == "=" {
			return s
		}
	}
	s, ok := cond.(*SubPlan)
	if !ok || s.Kind != AllPlan || s.Op != "<>" || len(s.Left) != 1 || RoutineOf(s.Fns[0]) != nil {
		return nil
	}
	eq, _, err := builtin.ResolveOperator("=", s.Fns[0].Args[0], s.Fns[0].Args[1])
	if err != nil || !slices.Equal(eq.Fn.Args, s.Fns[0].Args) {
		return nil
	}
	in := *s
	in.Kind, in.Op, in.Fns = AnyPlan, "=", []*builtin.Func{eq.Fn}
	return &in
}

// testable reports whether the rows of a subquery may be read again to test them for NULLs. They must be one
// column, the same in each run, and cheap to begin with.
func (l *lifter) testable(s *SubPlan, rows Node) bool {
	ok := len(s.Left) == 1 && l.independent(s) && !hasSubPlans(rows) && lowerThan(rows, heightMax)
	EachNode(rows, func(n Node) bool {
		switch n := n.(type) {
		case *Scan:
			ok = ok && !n.Rel.Local()
		case *Project, *Filter, *Join, *SetOp, *Barrier:
		default:
			ok = false
		}
		return ok
	})
	return ok
}

// empty returns a condition, evaluated once for the statement, that a plan has no row.
func (l *lifter) empty(n Node) Expr {
	one := &Project{Input: n, Exprs: []Expr{alwaysTrue}, Columns: []Col{{Name: "found", Type: BoolType}}}
	return &IsNull{Arg: l.value(&SubPlan{Kind: ScalarPlan, Plan: &Limit{Input: one, Count: BigintConst(1)}, Typ: BoolType})}
}
