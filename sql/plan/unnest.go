package plan

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// unnest turns subqueries of WHERE into joins: x IN (query) into a semi join,
// [NOT] EXISTS (query) with conditions between the two into a semi or anti join. Joins with
// the one row of a LATERAL without FROM it turns into projections.
func (b *binder) unnest(n Node) Node {
	if !b.budget.spend() {
		return n
	}
	n = withInputs(n, b.unnest)
	if j, ok := n.(*Join); ok {
		return besideRow(j)
	}
	f, ok := n.(*Filter)
	if !ok {
		return n
	}
	input := f.Input
	var rest []Expr
	for _, c := range conjuncts(f.Cond) {
		if j := unnestOne(input, c); j != nil {
			input = j
		} else {
			rest = append(rest, c)
		}
	}
	return filtered(input, rest)
}

// unnestOne gives the join that stands for a condition over input; nil when it is not
// that simple.
func unnestOne(input Node, cond Expr) Node {
	not := false
	if n, ok := cond.(*Not); ok {
		not, cond = true, n.Arg
	}
	s, ok := cond.(*SubPlan)
	if !ok {
		return nil
	}
	switch {
	case s.Kind == AnyPlan && s.Op == "=" && !not && len(s.Args) == 0 && Repeatable(s.Plan):
		return semiJoinIn(input, s)
	case s.Kind == ExistsPlan && len(s.Args) > 0:
		kind := SemiJoin
		if not {
			kind = AntiJoin
		}
		return joinExists(input, s, kind)
	}
	return nil
}

func semiJoinIn(input Node, s *SubPlan) Node {
	width := len(input.Cols())
	var conds []Expr
	for i, l := range s.Left {
		if fixed(l) {
			return nil
		}
		c := s.Plan.Cols()[i]
		conds = append(conds, &Call{Fn: s.Fns[i], Op: "=", Args: []Expr{l, &Column{width + i, c.Type, c.Name}}, Typ: boolType})
	}
	return &Join{Kind: SemiJoin, Left: input, Right: s.Plan, Cond: conjoin(conds), Columns: input.Cols()}
}

// joinExists handles EXISTS (SELECT … FROM x WHERE conditions), where only the
// conditions read outer values.
func joinExists(input Node, s *SubPlan, kind JoinKind) Node {
	plan := s.Plan
	for {
		p, ok := plan.(*Project)
		if !ok {
			break
		}
		plan = p.Input
	}
	f, ok := plan.(*Filter)
	if !ok || ReadsOuter(f.Input) || !Repeatable(s.Plan) {
		return nil
	}
	width := len(input.Cols())
	var on, inside []Expr
	for _, c := range conjuncts(f.Cond) {
		if !hasOuter(c) {
			inside = append(inside, c)
			continue
		}
		if fixed(c) {
			return nil
		}
		on = append(on, Map(c, func(x Expr) (Expr, bool) {
			switch x := x.(type) {
			case *Outer:
				return s.Args[x.Index], true
			case *Column:
				return &Column{x.Index + width, x.Typ, x.Name}, true
			}
			return nil, false
		}))
	}
	for _, a := range s.Args {
		if fixed(a) {
			return nil
		}
	}
	return &Join{Kind: kind, Left: input, Right: filtered(f.Input, inside), Cond: conjoin(on), Columns: input.Cols()}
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
	if !ok || !always || !j.Lateral || slices.ContainsFunc(row, fixed) || slices.ContainsFunc(j.Args, fixed) {
		return j
	}
	p := passThrough(j.Left)
	for _, e := range row {
		p.Exprs = append(p.Exprs, Map(e, func(x Expr) (Expr, bool) {
			if o, ok := x.(*Outer); ok {
				return j.Args[o.Index], true
			}
			return nil, false
		}))
	}
	p.Columns = j.Columns
	return filtered(p, conjuncts(on))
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
				if swells(e, row) {
					return nil, false
				}
				out[i] = substitute(e, row)
			}
			return out, true
		}
	}
	return nil, false
}
