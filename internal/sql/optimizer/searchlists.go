package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A policy or a filter of a vector search often looks up what the reader may see: team IN (SELECT …), or the
// same by EXISTS. As a join it would stand between the table and the sort. If the subquery has few rows, it
// runs once instead, and the table's scan compares with their array. The search then has an ordinary filter,
// however selective that is.

// searchListRowsMax is the most rows, by estimate, of a subquery that is sent to a search as a list.
const searchListRowsMax = 10_000

// searchLists rewrites the subqueries that a condition over input has below AND and OR, where NULL and
// false do the same.
func (l *lifter) searchLists(input ir.Node, cond ir.Expr) ir.Expr {
	switch c := cond.(type) {
	case *ir.And, *ir.Or:
		return ir.MapArgs(c, func(arg ir.Expr) ir.Expr { return l.searchLists(input, arg) })
	case *ir.SubPlan:
		if in := membership(c); in != nil && l.ofSearchedTable(input, in.Left[0]) && l.fewKeys(in.Plan) {
			if list, ok := l.inArray(in).(*ir.AnyAll); ok {
				return list
			}
		}
	}
	return cond
}

// membership returns a sub-plan as x IN (uncorrelated query) with distinct rows, or nil.
func membership(s *ir.SubPlan) *ir.SubPlan {
	var left, value ir.Expr
	rows := s.Plan
	switch {
	case isInSubquery(s) && len(s.Args) == 0 && ir.RoutineOf(s.Fns[0]) == nil:
		left, value = s.Left[0], columnsFrom(rows)[0]
	case s.Kind == ir.ExistsPlan && !slices.ContainsFunc(s.Args, ir.Immovable):
		below, conds, ok := pullUp(existing(rows))
		if !ok || len(conds) != 1 {
			return nil
		}
		eq, ok := conds[0].(*ir.Call)
		if !ok || eq.Op != "=" || len(eq.Args) != 2 || ir.RoutineOf(eq.Fn) != nil {
			return nil
		}
		if left, value = eq.Args[0], eq.Args[1]; ir.HasOuter(value) {
			left, value = value, left
		}
		if ir.HasOuter(value) || ir.ReadsColumn(left) {
			return nil
		}
		rows, left = below, withArgs(left, s.Args)
	default:
		return nil
	}
	eq, _, err := builtin.ResolveOperator("=", left.Type().OID, value.Type().OID)
	if err != nil || ir.Immovable(left) || !ir.EqualByKey(left.Type().OID, value.Type().OID) {
		return nil
	}
	keys := &ir.Distinct{Input: &ir.Project{Input: rows, Exprs: []ir.Expr{value}, Columns: []ir.Col{{Name: "key", Type: value.Type()}}}}
	return &ir.SubPlan{Kind: ir.AnyPlan, Op: "=", Left: []ir.Expr{left}, Fns: []*builtin.Func{eq.Fn}, Plan: keys, Typ: ir.BoolType}
}

// fewKeys reports whether a plan returns few rows, from tables that are small enough for a wrong estimate,
// and whether no row can make it fail: it will run even if the search needs none of it.
func (l *lifter) fewKeys(keys ir.Node) bool {
	e, ok := newEstimator(l.estimates.cat), true
	e.budget, e.sizes = l.budget, l.sizes
	ir.EachNode(keys, func(n ir.Node) bool {
		ir.EachExpr(n, func(x ir.Expr) { ok = ok && infallible(x) })
		switch n := n.(type) {
		case *ir.Scan:
			rows, _, known := e.tableRows(n.Rel)
			ok = ok && known && !n.Rel.Local() && rows <= listTableMax
		case *ir.Project, *ir.Filter, *ir.Join, *ir.Barrier, *ir.SetOp, *ir.Distinct, *ir.Values, *ir.FuncScan, *ir.ProjectSet:
		default:
			ok = false
		}
		return ok
	})
	return ok && e.node(push(l.budget, keys.Inputs()[0], nil)).Rows <= searchListRowsMax
}

// ofSearchedTable reports whether an expression over input reads one table, which the statement sorts by a
// distance of vectors.
func (l *lifter) ofSearchedTable(input ir.Node, e ir.Expr) bool {
	scan, _ := traceToTable(input, e)
	if scan == nil || l.estimates.avoid.IndexScan || !searchable(scan.Rel) && !hasVectors(scan.Rel) {
		return false
	}
	if l.sorted == nil {
		l.sorted = map[types.OID]bool{}
		ir.EachNode(l.root, func(n ir.Node) bool {
			if s, ok := n.(*ir.Sort); ok {
				table, key := traceToTable(s.Input, s.Keys[0].Expr)
				if _, ok := scoreOf(key); ok && table != nil {
					l.sorted[table.Rel.OID] = true
				}
			}
			return true
		})
	}
	return l.sorted[scan.Rel.OID]
}

// searchable reports whether a table has a vector index or placement.
func searchable(rel *catalog.Relation) bool {
	return rel.Placement.Strategy == catalog.Vector || slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool {
		return x.Method == "hnsw" || x.Method == "ivfflat"
	})
}

// traceToTable is traceToScan through security barriers. The scan is nil if there is no single one.
func traceToTable(n ir.Node, e ir.Expr) (*ir.Scan, ir.Expr) {
	for {
		source, traced, _ := traceToScan(n, e)
		barrier, ok := source.(*ir.Barrier)
		if !ok {
			scan, _ := source.(*ir.Scan)
			return scan, traced
		}
		n, e = barrier.Input, traced
	}
}
