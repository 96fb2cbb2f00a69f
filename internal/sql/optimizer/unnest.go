package optimizer

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var alwaysTrue = &ir.Const{Value: types.Bool(true), Typ: ir.BoolType}

// unnester turns subqueries into joins, which the search can order and run by lookups or hashing.
type unnester struct{ *estimator }

// unnest turns x IN (query) into a semi join, [NOT] EXISTS (query) into a semi or anti join, and
// correlated aggregates into joins with groups. A LATERAL that only compares with the left row becomes a
// plain join, and a join with one row without FROM a projection.
func (u unnester) unnest(n ir.Node) ir.Node {
	if !u.budget.Spend() {
		return n
	}
	switch n := ir.WithInputs(n, u.unnest).(type) {
	case *ir.Join:
		if out := u.lateralAggregate(n); out != nil {
			return out
		}
		if out := plainJoin(n); out != nil {
			return out
		}
		if out := u.joinAfterLateral(n); out != nil {
			return out
		}
		if out := constantsAbove(n); out != nil {
			return out
		}
		return besideRow(n)
	case *ir.Aggregate:
		return u.subqueriesBelow(n)
	case *ir.Project:
		input, exprs := u.scalarAggregates(n.Input, n.Exprs)
		return &ir.Project{Input: input, Exprs: exprs, Columns: n.Columns}
	case *ir.Filter:
		input := n.Input
		var rest []ir.Expr
		for _, c := range ir.Conjuncts(n.Cond) {
			if j := unnestOne(input, c); j != nil {
				input = j
			} else {
				rest = append(rest, c)
			}
		}
		input, rest = u.scalarAggregates(input, rest)
		return leadingColumns(filtered(input, rest), len(n.Cols()))
	default:
		return n
	}
}

// joinAfterLateral takes a table that does not depend on the left row out of the join on the right side of a LATERAL:
// t, p JOIN LATERAL (VALUES (t.a)) v ON … becomes t, LATERAL (VALUES (t.a)) v JOIN p ON …. The table is then read once, or
// by an index. It returns nil for any other join.
func (u unnester) joinAfterLateral(n *ir.Join) ir.Node {
	inner, ok := n.Right.(*ir.Join)
	if !ok || !n.Lateral || n.Kind != ir.InnerJoin || keepsOrder(n.Left) || !ir.Repeatable(inner) || !u.budget.Spend() ||
		slices.ContainsFunc(n.Args, func(e ir.Expr) bool { return !infallible(e) }) || slices.ContainsFunc(inner.Args, ir.ReadsColumn) {
		return nil
	}
	width, args, row := len(n.Left.Cols()), n.Args, columnsFrom(n)
	if inner.Lateral { // only to hand the frame on
		if ir.ReadsOuter(inner.Left) || inner.Kind != ir.InnerJoin {
			return nil
		}
		args, _ = ir.MapList(inner.Args, func(e ir.Expr) ir.Expr { return withArgs(e, n.Args) })
	}
	if inner.Lateral || inner.Kind == ir.InnerJoin && !ir.ReadsOuter(inner.Left) {
		restore := turned(inner)
		inner = restore.Input.(*ir.Join)
		copy(row[width:], ir.RemapAll(restore.Exprs, func(at int) int { return width + at }))
	}
	if inner.Kind != ir.InnerJoin && inner.Kind != ir.LeftJoin || ir.ReadsOuter(inner.Right) || !ReadsTable(&ir.Filter{Input: inner.Right}) {
		return nil
	}
	first := &ir.Join{Lateral: true, Left: n.Left, Right: inner.Left, Args: args, Columns: slices.Concat(n.Left.Cols(), inner.Left.Cols())}
	out := &ir.Join{Kind: inner.Kind, Left: cmp.Or[ir.Node](u.joinAfterLateral(first), first), Right: inner.Right}
	out.Cond = withArgs(ir.ShiftColumns(ir.Conjoin(joinConditions(inner)), width), n.Args)
	out.Columns = slices.Concat(first.Columns, inner.Right.Cols())
	return filtered(&ir.Project{Input: out, Exprs: row, Columns: n.Columns}, ir.Conjuncts(n.Cond))
}

// unnestOne returns the join that stands for a condition over input, or nil.
func unnestOne(input ir.Node, cond ir.Expr) ir.Node {
	kind := ir.SemiJoin
	if n, ok := cond.(*ir.Not); ok {
		kind, cond = ir.AntiJoin, n.Arg
	}
	s, ok := cond.(*ir.SubPlan)
	if !ok || slices.ContainsFunc(s.Args, ir.Immovable) || slices.ContainsFunc(s.Left, ir.Immovable) || !ir.Repeatable(s.Plan) {
		return nil
	}
	plan := s.Plan
	switch {
	case s.Kind == ir.AnyPlan && s.Op == "=" && kind == ir.SemiJoin:
		if d, ok := plan.(*ir.Distinct); ok && len(d.On) == 0 && len(s.Args) > 0 {
			plan = d.Input
		}
	case s.Kind == ir.ExistsPlan && len(s.Args) > 0:
		plan = existing(plan)
	default:
		return nil
	}
	right, conds, ok := pullUp(plan)
	if !ok {
		return nil
	}
	width := len(input.Cols())
	for i, c := range conds {
		conds[i] = withArgs(ir.ShiftColumns(c, width), s.Args)
	}
	for i, l := range s.Left {
		c := plan.Cols()[i]
		conds = append(conds, &ir.Call{Fn: s.Fns[i], Op: "=", Args: []ir.Expr{l, &ir.Column{Index: width + i, Typ: c.Type, Name: c.Name}}, Typ: ir.BoolType})
	}
	return &ir.Join{Kind: kind, Left: input, Right: right, Cond: ir.Conjoin(conds), Columns: input.Cols()}
}

// existing strips the operators that do not change whether a plan returns a row.
func existing(n ir.Node) ir.Node {
	for {
		switch x := n.(type) {
		case *ir.Project, *ir.Sort, *ir.Distinct:
		case *ir.Limit:
			if c, ok := x.Count.(*ir.Const); !ok || x.Offset != nil || !c.Value.IsNull() && c.Value.AsInt() < 1 {
				return n
			}
		default:
			return n
		}
		n = n.Inputs()[0]
	}
}

// withArgs replaces the values of a frame by the expressions that compute them.
func withArgs(e ir.Expr, args []ir.Expr) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		if o, ok := x.(*ir.Outer); ok {
			return args[o.Index], true
		}
		return nil, false
	})
}

// besideRow computes what t, LATERAL (SELECT t.a + 1 AS b) adds to each row of t in a projection,
// so that conditions on it reach the table. Any other join it leaves.
func besideRow(j *ir.Join) ir.Node {
	on := j.Cond
	if c, ok := on.(*ir.Const); ok && c.Value == types.Bool(true) {
		on = nil
	}
	always := j.Kind == ir.InnerJoin || j.Kind == ir.LeftJoin && on == nil
	row, ok := oneRow(j.Right)
	if !ok || !always || !j.Lateral || slices.ContainsFunc(row, ir.Immovable) || slices.ContainsFunc(j.Args, ir.Immovable) {
		return j
	}
	p := ir.PassThrough(j.Left)
	for _, e := range row {
		p.Exprs = append(p.Exprs, withArgs(e, j.Args))
	}
	p.Columns = j.Columns
	return filtered(p, ir.Conjuncts(on))
}

// constantsAbove returns a join below a projection that has the constants of its inputs, or nil if they have
// none. Conditions and sort keys on these then reach the tables. An input that is one row of constants, as
// in WITH q AS (SELECT $1::vector AS e), needs no join.
func constantsAbove(j *ir.Join) ir.Node {
	if j.Lateral || j.Kind != ir.InnerJoin && j.Kind != ir.LeftJoin {
		return nil
	}
	left, row := withoutConstants(j.Left)
	right, more := j.Right, columnsFrom(j.Right)
	if j.Kind == ir.InnerJoin {
		right, more = withoutConstants(j.Right)
	}
	if left == j.Left && right == j.Right || left == nil && (right == nil || j.Kind == ir.LeftJoin) {
		return nil
	}
	if left != nil {
		more, _ = ir.MapList(more, func(e ir.Expr) ir.Expr { return ir.ShiftColumns(e, len(left.Cols())) })
	}
	row, conds := slices.Concat(row, more), joinConditions(j)
	for i, cond := range conds {
		if ir.Swells(cond, row) {
			return nil
		}
		conds[i] = ir.Substitute(cond, row)
	}
	if left == nil || right == nil {
		return &ir.Project{Input: filtered(cmp.Or(left, right), conds), Exprs: row, Columns: j.Columns}
	}
	in := &ir.Join{Kind: j.Kind, Left: left, Right: right, Cond: ir.Conjoin(conds), Columns: slices.Concat(left.Cols(), right.Cols())}
	return &ir.Project{Input: in, Exprs: row, Columns: j.Columns}
}

// withoutConstants returns a plan without the projection that adds constants to it, and the plan's row over
// that. It returns no plan for one row of constants.
func withoutConstants(n ir.Node) (ir.Node, []ir.Expr) {
	varies := func(e ir.Expr) bool { _, outer := e.(*ir.Outer); return !outer && !ir.OneValue(e) }
	if row, ok := oneRow(n); ok && !slices.ContainsFunc(row, varies) {
		return nil, row
	}
	if p, ok := n.(*ir.Project); ok && !onlyColumns(p) && !slices.ContainsFunc(p.Exprs, func(e ir.Expr) bool { _, column := e.(*ir.Column); return !column && varies(e) }) {
		return p.Input, p.Exprs
	}
	return n, columnsFrom(n)
}

// oneRow gives the values of a plan that is one row, and of no table.
func oneRow(n ir.Node) ([]ir.Expr, bool) {
	switch n := n.(type) {
	case *ir.Values:
		if len(n.Rows) == 1 {
			return n.Rows[0], true
		}
	case *ir.Project:
		if row, ok := oneRow(n.Input); ok {
			out := make([]ir.Expr, len(n.Exprs))
			for i, e := range n.Exprs {
				if ir.Swells(e, row) {
					return nil, false
				}
				out[i] = ir.Substitute(e, row)
			}
			return out, true
		}
	}
	return nil, false
}
