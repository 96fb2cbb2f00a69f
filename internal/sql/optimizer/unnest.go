package optimizer

import (
	"cmp"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

var alwaysTrue = &Const{Value: types.Bool(true), Typ: BoolType}

// unnester turns subqueries into joins, which the search can order and run by lookups or hashing.
type unnester struct{ *estimator }

// unnest turns x IN (query) into a semi join, [NOT] EXISTS (query) into a semi or anti join, and
// correlated aggregates into joins with groups. A LATERAL that only compares with the left row becomes a
// plain join, and a join with one row without FROM a projection.
func (u unnester) unnest(n Node) Node {
	if !u.budget.Spend() {
		return n
	}
	switch n := WithInputs(n, u.unnest).(type) {
	case *Join:
		if out := u.lateralAggregate(n); out != nil {
			return out
		}
		if out := plainJoin(n); out != nil {
			return out
		}
		if out := constantsAbove(n); out != nil {
			return out
		}
		return besideRow(n)
	case *Aggregate:
		return u.subqueriesBelow(n)
	case *Project:
		input, exprs := u.scalarAggregates(n.Input, n.Exprs)
		return &Project{Input: input, Exprs: exprs, Columns: n.Columns}
	case *Filter:
		input := n.Input
		var rest []Expr
		for _, c := range Conjuncts(n.Cond) {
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

// unnestOne returns the join that stands for a condition over input, or nil.
func unnestOne(input Node, cond Expr) Node {
	kind := SemiJoin
	if n, ok := cond.(*Not); ok {
		kind, cond = AntiJoin, n.Arg
	}
	s, ok := cond.(*SubPlan)
	if !ok || slices.ContainsFunc(s.Args, Immovable) || slices.ContainsFunc(s.Left, Immovable) || !Repeatable(s.Plan) {
		return nil
	}
	plan := s.Plan
	switch {
	case s.Kind == AnyPlan && s.Op == "=" && kind == SemiJoin:
		if d, ok := plan.(*Distinct); ok && len(d.On) == 0 && len(s.Args) > 0 {
			plan = d.Input
		}
	case s.Kind == ExistsPlan && len(s.Args) > 0:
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
		conds[i] = withArgs(ShiftColumns(c, width), s.Args)
	}
	for i, l := range s.Left {
		c := plan.Cols()[i]
		conds = append(conds, &Call{Fn: s.Fns[i], Op: "=", Args: []Expr{l, &Column{Index: width + i, Typ: c.Type, Name: c.Name}}, Typ: BoolType})
	}
	return &Join{Kind: kind, Left: input, Right: right, Cond: Conjoin(conds), Columns: input.Cols()}
}

// existing strips the operators that do not change whether a plan returns a row.
func existing(n Node) Node {
	for {
		switch x := n.(type) {
		case *Project, *Sort, *Distinct:
		case *Limit:
			if c, ok := x.Count.(*Const); !ok || x.Offset != nil || !c.Value.IsNull() && c.Value.AsInt() < 1 {
				return n
			}
		default:
			return n
		}
		n = n.Inputs()[0]
	}
}

// withArgs replaces the values of a frame by the expressions that compute them.
func withArgs(e Expr, args []Expr) Expr {
	return Map(e, func(x Expr) (Expr, bool) {
		if o, ok := x.(*Outer); ok {
			return args[o.Index], true
		}
		return nil, false
	})
}

// besideRow computes what t, LATERAL (SELECT t.a + 1 AS b) adds to each row of t in a projection,
// so that conditions on it reach the table. Any other join it leaves.
func besideRow(j *Join) Node {
	on := j.Cond
	if c, ok := on.(*Const); ok && c.Value == types.Bool(true) {
		on = nil
	}
	always := j.Kind == InnerJoin || j.Kind == LeftJoin && on == nil
	row, ok := oneRow(j.Right)
	if !ok || !always || !j.Lateral || slices.ContainsFunc(row, Immovable) || slices.ContainsFunc(j.Args, Immovable) {
		return j
	}
	p := PassThrough(j.Left)
	for _, e := range row {
		p.Exprs = append(p.Exprs, withArgs(e, j.Args))
	}
	p.Columns = j.Columns
	return filtered(p, Conjuncts(on))
}

// constantsAbove returns a join below a projection that has the constants of its inputs, or nil if they have
// none. Conditions and sort keys on these then reach the tables. An input that is one row of constants, as
// in WITH q AS (SELECT $1::vector AS e), needs no join.
func constantsAbove(j *Join) Node {
	if j.Lateral || j.Kind != InnerJoin && j.Kind != LeftJoin {
		return nil
	}
	left, row := withoutConstants(j.Left)
	right, more := j.Right, columnsFrom(j.Right)
	if j.Kind == InnerJoin {
		right, more = withoutConstants(j.Right)
	}
	if left == j.Left && right == j.Right || left == nil && (right == nil || j.Kind == LeftJoin) {
		return nil
	}
	if left != nil {
		more, _ = MapList(more, func(e Expr) Expr { return ShiftColumns(e, len(left.Cols())) })
	}
	row, conds := slices.Concat(row, more), joinConditions(j)
	for i, cond := range conds {
		if Swells(cond, row) {
			return nil
		}
		conds[i] = Substitute(cond, row)
	}
	if left == nil || right == nil {
		return &Project{Input: filtered(cmp.Or(left, right), conds), Exprs: row, Columns: j.Columns}
	}
	in := &Join{Kind: j.Kind, Left: left, Right: right, Cond: Conjoin(conds), Columns: slices.Concat(left.Cols(), right.Cols())}
	return &Project{Input: in, Exprs: row, Columns: j.Columns}
}

// withoutConstants returns a plan without the projection that adds constants to it, and the plan's row over
// that. It returns no plan for one row of constants.
func withoutConstants(n Node) (Node, []Expr) {
	varies := func(e Expr) bool { _, outer := e.(*Outer); return !outer && !OneValue(e) }
	if row, ok := oneRow(n); ok && !slices.ContainsFunc(row, varies) {
		return nil, row
	}
	if p, ok := n.(*Project); ok && !onlyColumns(p) && !slices.ContainsFunc(p.Exprs, func(e Expr) bool { _, column := e.(*Column); return !column && varies(e) }) {
		return p.Input, p.Exprs
	}
	return n, columnsFrom(n)
}

// oneRow gives the values of a plan that is one row, and of no table.
func oneRow(n Node) ([]Expr, bool) {
	switch n := n.(type) {
	case *Values:
		if len(n.Rows) == 1 {
			return n.Rows[0], true
		}
	case *Project:
		if row, ok := oneRow(n.Input); ok {
			out := make([]Expr, len(n.Exprs))
			for i, e := range n.Exprs {
				if Swells(e, row) {
					return nil, false
				}
				out[i] = Substitute(e, row)
			}
			return out, true
		}
	}
	return nil, false
}
