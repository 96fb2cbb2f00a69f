package optimizer

import (
	"slices"
	"strings"

	. "github.com/heliosdb/helios/internal/sql/ir"
)

// orderer derives the order in which rows arrive at each operator of a final plan, and makes use of it.
type orderer struct {
	budget *Budget
	drop   bool // remove sorts that have nothing to do
}

func (o orderer) use(n Node) Node {
	if !o.budget.Spend() {
		return n
	}
	n = MapSubPlans(WithInputs(n, o.use), o.use) // a copy, which sortedBy may mark
	switch x := n.(type) {
	case *Join:
		if proveMerge(x); x.Probe != nil {
			x.Probe = o.use(x.Probe)
		}
	case *Presorted:
		if x.Keys = WantedOrder(x)[:sortedBy(x.Input, WantedOrder(x))]; len(x.Keys) == 0 {
			return x.Input
		}
	case *Sort:
		if p, ok := x.Input.(*Presorted); ok {
			x.Input = p.Input
		}
		switch keys := x.Keys[:sortedBy(x.Input, x.Keys)]; {
		case len(keys) == len(x.Keys) && o.drop:
			return x.Input
		case len(keys) > 0:
			x.Input = WithWantedOrder(&Presorted{Input: x.Input, Keys: keys}, keys)
		}
	}
	return n
}

// sortedBy returns by how many leading keys the rows of n are certain to be sorted. It marks the joins
// and unions on the way, which then have to keep that order.
func sortedBy(n Node, keys []SortKey) int {
	if len(keys) == 0 {
		return 0
	}
	below := func(in Node, f func(Expr) Expr) int {
		return sortedBy(in, demand{order: keys}.through(f).order)
	}
	switch n := n.(type) {
	case *Scan:
		if n.Access != nil {
			return commonOrder(AccessNotesOf(n.Access).Sorted, keys)
		}
	case *Project:
		return below(n.Input, func(e Expr) Expr { return belowProject(e, n) })
	case *Filter, *Limit, *Presorted:
		return sortedBy(n.Inputs()[0], keys)
	case *ProjectSet:
		width := len(n.Input.Cols())
		return sortedBy(n.Input, demand{order: keys}.where(func(e Expr) bool { return ReadsBetween(e, 0, width) }).order)
	case *Sort:
		return commonOrderOver(n.Input, n.Keys, keys)
	case *Pages:
		if !n.Approximate {
			return commonOrderOver(n.Rest, n.Keys, keys)
		}
	case *Gather:
		return gatherSortedBy(n, keys)
	case *WindowAgg:
		return commonOrder(windowOrder(n), keys)
	case *Aggregate, *Distinct:
		if d, ok := n.(*Distinct); ok && len(d.On) > 0 {
			return sortedBy(d.Input, keys)
		}
		if p, ok := n.Inputs()[0].(*Presorted); ok && len(p.Output) > 0 {
			return commonOrder(p.Output[:len(p.Keys)], keys)
		}
	case *Join:
		return joinSortedBy(n, keys)
	case *SetOp:
		return setOpSortedBy(n, keys)
	}
	return 0
}

// gatherSortedBy is sortedBy for a Gather.
func gatherSortedBy(g *Gather, keys []SortKey) int {
	if len(g.MergeKeys) > 0 {
		return commonOrderOver(g.Fragment, g.MergeKeys, keys)
	}
	for n := g.Fragment; ; n = n.Inputs()[0] { // a sort without a merge is on one shard
		switch n.(type) {
		case *Sort:
			return sortedBy(g.Fragment, keys)
		case *Project, *Limit:
		default:
			return 0
		}
	}
}

// joinSortedBy is sortedBy for a join.
func joinSortedBy(n *Join, keys []SortKey) int {
	if n.Kind == RightJoin || n.Kind == FullJoin {
		return 0
	}
	width := len(n.Left.Cols())
	left := demand{order: keys}.through(func(e Expr) Expr {
		if ReadsBetween(e, 0, width) {
			return e
		}
		for _, k := range n.Keys {
			if n.Kind == InnerJoin && sameExpr(ShiftColumns(k.Right, width), e) && sortsAlike(k.Left, k.Right) {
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
func sortsAlike(a, b Expr) bool {
	_, aok := Unrelabel(a).(*Column)
	_, bok := Unrelabel(b).(*Column)
	return aok && bok && (a.Type().OID == b.Type().OID || EqualByKey(a.Type().OID, b.Type().OID))
}

// setOpSortedBy is sortedBy for a set operation.
func setOpSortedBy(n *SetOp, keys []SortKey) int {
	if !IsUnionAll(n) {
		return 0
	}
	if len(n.Order) == 0 {
		right := keys[:sortedBy(n.Right, keys)]
		n.Order = right[:sortedBy(n.Left, right)]
	}
	return commonOrder(n.Order, keys)
}

// commonOrder returns the length of the common prefix of two orders.
func commonOrder(a, b []SortKey) int {
	n := 0
	for n < len(a) && n < len(b) && a[n].Desc == b[n].Desc && a[n].NullsFirst == b[n].NullsFirst && sameExpr(a[n].Expr, b[n].Expr) {
		n++
	}
	return n
}

// commonOrderOver is commonOrder for keys over the rows of n. It recognizes a key that n computes, or that
// a join makes equal to another.
func commonOrderOver(n Node, a, b []SortKey) int {
	i := 0
	for i < len(a) && i < len(b) && a[i].Desc == b[i].Desc && a[i].NullsFirst == b[i].NullsFirst && equalOver(n, a[i].Expr, b[i].Expr) {
		i++
	}
	return i
}

// equalOver reports whether two expressions are certain to be equal in all rows of n.
func equalOver(n Node, a, b Expr) bool {
	if a == nil || b == nil {
		return false
	}
	if sameExpr(a, b) {
		return true
	}
	switch n := n.(type) {
	case *Sort, *Limit, *Presorted, *Filter:
		return equalOver(n.Inputs()[0], a, b)
	case *Gather:
		return equalOver(n.Fragment, a, b)
	case *Project:
		return equalOver(n.Input, belowProject(a, n), belowProject(b, n))
	case *Join:
		width := len(n.Left.Cols())
		if n.Kind != RightJoin && n.Kind != FullJoin && ReadsBetween(a, 0, width) && ReadsBetween(b, 0, width) {
			return equalOver(n.Left, a, b)
		}
		return n.Kind == InnerJoin && slices.ContainsFunc(n.Keys, func(k JoinKey) bool {
			left, right := k.Left, ShiftColumns(k.Right, width)
			return sortsAlike(left, right) && (sameExpr(a, left) && sameExpr(b, right) || sameExpr(a, right) && sameExpr(b, left))
		})
	}
	return false
}

// sameExpr reports whether two expressions are certain to have the same value. It does not print
// vectors, which are long, so it may miss that two are equal.
func sameExpr(a, b Expr) bool {
	x, xok := Unrelabel(a).(*Column)
	y, yok := Unrelabel(b).(*Column)
	if xok || yok {
		return xok && yok && x.Index == y.Index
	}
	var one, other strings.Builder
	WriteKey(&one, a, true)
	WriteKey(&other, b, true)
	return one.String() == other.String() && !IsVolatile(a)
}
