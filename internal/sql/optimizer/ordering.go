package optimizer

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// orderer derives the order in which rows arrive at each operator of a final plan, and makes use of it.
type orderer struct {
	budget *ir.Budget
	drop   bool // remove sorts that have nothing to do
}

func (o orderer) use(n ir.Node) ir.Node {
	if !o.budget.Spend() {
		return n
	}
	n = ir.MapSubPlans(ir.WithInputs(n, o.use), o.use) // a copy, which sortedBy may mark
	switch x := n.(type) {
	case *ir.Join:
		if proveMerge(x); x.Probe != nil {
			x.Probe = o.use(x.Probe)
		}
	case *ir.Presorted:
		if x.Keys = ir.WantedOrder(x)[:sortedBy(x.Input, ir.WantedOrder(x))]; len(x.Keys) == 0 {
			return x.Input
		}
	case *ir.Sort:
		if p, ok := x.Input.(*ir.Presorted); ok {
			x.Input = p.Input
		}
		switch keys := x.Keys[:sortedBy(x.Input, x.Keys)]; {
		case len(keys) == len(x.Keys) && o.drop:
			return x.Input
		case len(keys) > 0:
			x.Input = ir.WithWantedOrder(&ir.Presorted{Input: x.Input, Keys: keys}, keys)
		}
	}
	return n
}

// sortedBy returns by how many leading keys the rows of n are certain to be sorted. It marks the joins
// and unions on the way, which then have to keep that order.
func sortedBy(n ir.Node, keys []ir.SortKey) int {
	if len(keys) == 0 {
		return 0
	}
	below := func(in ir.Node, f func(ir.Expr) ir.Expr) int {
		return sortedBy(in, demand{order: keys}.through(f).order)
	}
	switch n := n.(type) {
	case *ir.Scan:
		if n.Access != nil {
			return commonOrder(ir.AccessNotesOf(n.Access).Sorted, keys)
		}
	case *ir.Project:
		return below(n.Input, func(e ir.Expr) ir.Expr { return belowProject(e, n) })
	case *ir.Filter, *ir.Limit, *ir.Presorted:
		return sortedBy(n.Inputs()[0], keys)
	case *ir.ProjectSet:
		width := len(n.Input.Cols())
		return sortedBy(n.Input, demand{order: keys}.where(func(e ir.Expr) bool { return ir.ReadsBetween(e, 0, width) }).order)
	case *ir.Sort:
		return commonOrderOver(n.Input, n.Keys, keys)
	case *ir.Pages:
		if !n.Approximate {
			return commonOrderOver(n.Rest, n.Keys, keys)
		}
	case *ir.Gather:
		return gatherSortedBy(n, keys)
	case *ir.WindowAgg:
		return commonOrder(windowOrder(n), keys)
	case *ir.Aggregate, *ir.Distinct:
		if d, ok := n.(*ir.Distinct); ok && len(d.On) > 0 {
			return sortedBy(d.Input, keys)
		}
		if p, ok := n.Inputs()[0].(*ir.Presorted); ok && len(p.Output) > 0 {
			return commonOrder(p.Output[:len(p.Keys)], keys)
		}
	case *ir.Join:
		return joinSortedBy(n, keys)
	case *ir.SetOp:
		return setOpSortedBy(n, keys)
	}
	return 0
}

// gatherSortedBy is sortedBy for a Gather.
func gatherSortedBy(g *ir.Gather, keys []ir.SortKey) int {
	if len(g.MergeKeys) > 0 {
		return commonOrderOver(g.Fragment, g.MergeKeys, keys)
	}
	for n := g.Fragment; ; n = n.Inputs()[0] { // a sort without a merge is on one shard
		switch n.(type) {
		case *ir.Sort:
			return sortedBy(g.Fragment, keys)
		case *ir.Project, *ir.Limit:
		default:
			return 0
		}
	}
}

// joinSortedBy is sortedBy for a join.
func joinSortedBy(n *ir.Join, keys []ir.SortKey) int {
	if n.Kind == ir.RightJoin || n.Kind == ir.FullJoin {
		return 0
	}
	width := len(n.Left.Cols())
	left := demand{order: keys}.through(func(e ir.Expr) ir.Expr {
		if ir.ReadsBetween(e, 0, width) {
			return e
		}
		for _, k := range n.Keys {
			if n.Kind == ir.InnerJoin && sameExpr(ir.ShiftColumns(k.Right, width), e) && sortsAlike(k.Left, k.Right) {
				return k.Left
			}
		}
		return nil
	}).order
	sorted := sortedBy(n.Left, left)
	if commonOrder(n.Order, left[:sorted]) < sorted { // the rows are in both orders, so either may come first
		n.Order = slices.Concat(n.Order, left[:sorted])
	}
	return sorted
}

// sortsAlike reports whether two columns that are equal are also in the same order.
func sortsAlike(a, b ir.Expr) bool {
	_, aok := ir.Unrelabel(a).(*ir.Column)
	_, bok := ir.Unrelabel(b).(*ir.Column)
	return aok && bok && (a.Type().OID == b.Type().OID || ir.EqualByKey(a.Type().OID, b.Type().OID))
}

// setOpSortedBy is sortedBy for a set operation.
func setOpSortedBy(n *ir.SetOp, keys []ir.SortKey) int {
	if !ir.IsUnionAll(n) {
		return 0
	}
	if len(n.Order) == 0 {
		right := keys[:sortedBy(n.Right, keys)]
		n.Order = right[:sortedBy(n.Left, right)]
	}
	return commonOrder(n.Order, keys)
}

// commonOrder returns the length of the common prefix of two orders.
func commonOrder(a, b []ir.SortKey) int {
	n := 0
	for n < len(a) && n < len(b) && a[n].Desc == b[n].Desc && a[n].NullsFirst == b[n].NullsFirst && sameExpr(a[n].Expr, b[n].Expr) {
		n++
	}
	return n
}

// commonOrderOver is commonOrder for keys over the rows of n. It recognizes a key that n computes, or that
// a join makes equal to another.
func commonOrderOver(n ir.Node, a, b []ir.SortKey) int {
	i := 0
	for i < len(a) && i < len(b) && a[i].Desc == b[i].Desc && a[i].NullsFirst == b[i].NullsFirst && equalOver(n, a[i].Expr, b[i].Expr) {
		i++
	}
	return i
}

// equalOver reports whether two expressions are certain to be equal in all rows of n.
func equalOver(n ir.Node, a, b ir.Expr) bool {
	if a == nil || b == nil {
		return false
	}
	if sameExpr(a, b) {
		return true
	}
	switch n := n.(type) {
	case *ir.Sort, *ir.Limit, *ir.Presorted, *ir.Filter:
		return equalOver(n.Inputs()[0], a, b)
	case *ir.Gather:
		return equalOver(n.Fragment, a, b)
	case *ir.Project:
		return equalOver(n.Input, belowProject(a, n), belowProject(b, n))
	case *ir.Join:
		width := len(n.Left.Cols())
		if n.Kind != ir.RightJoin && n.Kind != ir.FullJoin && ir.ReadsBetween(a, 0, width) && ir.ReadsBetween(b, 0, width) {
			return equalOver(n.Left, a, b)
		}
		return n.Kind == ir.InnerJoin && slices.ContainsFunc(n.Keys, func(k ir.JoinKey) bool {
			left, right := k.Left, ir.ShiftColumns(k.Right, width)
			return sortsAlike(left, right) && (sameExpr(a, left) && sameExpr(b, right) || sameExpr(a, right) && sameExpr(b, left))
		})
	}
	return false
}

// sameExpr reports whether two expressions are certain to have the same value. It does not print
// vectors, which are long, so it may miss that two are equal.
func sameExpr(a, b ir.Expr) bool {
	x, xok := ir.Unrelabel(a).(*ir.Column)
	y, yok := ir.Unrelabel(b).(*ir.Column)
	if xok || yok {
		return xok && yok && x.Index == y.Index
	}
	var one, other strings.Builder
	ir.WriteKey(&one, a, true)
	ir.WriteKey(&other, b, true)
	return one.String() == other.String() && !ir.IsVolatile(a)
}
