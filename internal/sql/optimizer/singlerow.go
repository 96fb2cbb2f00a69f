package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// A subquery of at most one row that bounds the other side of a join, as the cursor of a page does, is computed
// first. Its columns are then values of the statement, so the other side keeps its index ranges, order and
// limit. A join by an equality stays: its lookups do the same, and shards can run it.

// singleRows replaces such subqueries in a tree of inner joins, whose rows have to satisfy above.
func (l *lifter) singleRows(n ir.Node, above []ir.Expr) ir.Node {
	j, ok := n.(*ir.Join)
	if !ok || j.Kind != ir.InnerJoin || j.Lateral || !l.budget.Spend() {
		return n
	}
	conds, width := slices.Concat(above, joinConditions(j)), len(j.Left.Cols())
	var out *ir.Project
	if bounds(conds, width, len(j.Columns)) && l.single(j.Right, j.Left) {
		values, exists := l.rowValues(j.Right)
		out = &ir.Project{Input: &ir.Filter{Input: j.Left, Cond: exists}, Exprs: slices.Concat(columnsFrom(j.Left), values), Columns: j.Columns}
	} else if bounds(conds, 0, width) && l.single(j.Left, j.Right) {
		values, exists := l.rowValues(j.Left)
		out = &ir.Project{Input: &ir.Filter{Input: j.Right, Cond: exists}, Exprs: slices.Concat(values, columnsFrom(j.Right)), Columns: j.Columns}
	} else {
		c := *j
		left, _ := ir.SplitConds(conds, func(e ir.Expr) bool { return ir.ReadsBetween(e, 0, width) })
		c.Left = l.singleRows(j.Left, left)
		return &c
	}
	return filtered(out, joinConditions(j))
}

// bounds reports whether conditions limit other columns by those in [from, to), and join them by no key.
// They must not fail, because they may come to see NULLs in the place of a missing row.
func bounds(conds []ir.Expr, from, to int) (found bool) {
	reads := func(e ir.Expr) bool {
		return ir.AnyExpr(e, func(x ir.Expr) bool { c, ok := x.(*ir.Column); return ok && c.Index >= from && c.Index < to })
	}
	links := func(e ir.Expr, ops ...string) bool {
		c, ok := e.(*ir.Call)
		return ok && len(c.Args) == 2 && slices.Contains(ops, c.Op) && ir.ReadsColumn(c.Args[0]) && ir.ReadsColumn(c.Args[1]) && reads(c.Args[0]) != reads(c.Args[1])
	}
	for _, cond := range conds {
		if reads(cond) && (!ir.Leakproof(cond) || links(cond, "=")) {
			return false
		}
		found = found || ir.AnyExpr(cond, func(e ir.Expr) bool { return links(e, "<", "<=", ">", ">=") })
	}
	return found
}

// single reports whether a side of a join is a subquery with the same single row, or none, for the whole
// statement, and the other side reads a table.
func (l *lifter) single(side, other ir.Node) bool {
	if _, subquery := side.(*ir.Project); !subquery || !ReadsTable(side) || !ReadsTable(&ir.Filter{Input: other}) {
		return false
	}
	withs := false
	ir.EachNode(side, func(n ir.Node) bool {
		_, with := n.(*ir.With) // push would change its plans in place
		withs = withs || with
		return !withs
	})
	if withs || slices.ContainsFunc(side.Cols(), isRecord) || !l.independent(&ir.SubPlan{Plan: side}) {
		return false
	}
	if first, ok := belowProjects(side).(*ir.Limit); ok && len(first.Ties) == 0 && rowCount(first.Count, allRows.rows) <= 1 {
		return true
	}
	return uniqueOn(push(l.budget, side, nil), nil)
}

// rowValues takes a plan of at most one row out. It returns the columns of that row, and whether it exists.
func (l *lifter) rowValues(n ir.Node) (values []ir.Expr, exists ir.Expr) {
	cols := append(slices.Clone(n.Cols()), ir.Col{Name: "exists", Type: ir.BoolType})
	row := &ir.Row{Fields: append(columnsFrom(n), alwaysTrue), Typ: types.T(types.RecordOID), Named: true}
	for _, c := range cols {
		row.Names = append(row.Names, c.Name)
	}
	value := l.value(&ir.SubPlan{Kind: ir.ScalarPlan, Plan: &ir.Project{Input: n, Exprs: []ir.Expr{row}, Columns: []ir.Col{{Name: "row", Type: row.Typ}}}, Typ: row.Typ})
	for i, c := range cols {
		values = append(values, &ir.Field{Arg: value, Index: i, Name: c.Name, Typ: c.Type})
	}
	last := len(values) - 1
	return values[:last], &ir.IsNull{Arg: values[last], Not: true}
}
