package plan

import (
	"slices"
	"strings"
)

// Presorted tells its consumer that the rows of Input arrive in the order of Keys. A Sort, Aggregate,
// Distinct or WindowAgg above it then works on a few groups of peers at a time, and so can stop early.
type Presorted struct {
	Input Node
	Keys  []SortKey // empty until the order is proven
	// Output has the same keys over the row of an Aggregate or Distinct above, which returns its groups
	// in that order. It may be longer than Keys.
	Output []SortKey
	First  int // how many rows the consumer is expected to read; 0 if unknown

	wanted []SortKey // see wantedOrder
}

// Cols returns the columns of the input.
func (n *Presorted) Cols() []Col { return n.Input.Cols() }

// Inputs returns the input.
func (n *Presorted) Inputs() []Node { return []Node{n.Input} }

// Pages returns all rows of a plan in the order of Keys, and reads only as far as its consumer does. It
// turns any source that can find its first rows cheaply, such as a set of shards, into a resumable one.
//
// Pages[i] returns at least the first Sizes[i] rows, and Rest returns all. When a page is used up the next runs,
// and the rows that were already returned are skipped. Sizes grow geometrically, which bounds the waste.
type Pages struct {
	Pages []Node
	Sizes []int64
	Rest  Node
	Keys  []SortKey // columns; none for an arbitrary order
	// Approximate reports that the pages come from a vector index. A page may then have a row that an
	// earlier one missed, which is returned late and not lost.
	Approximate bool
	// Tentative reports that the only page has no size: it is a pipeline of joins, and ends early only if
	// one of them exceeds its Quota. Fewer rows pass than estimated then, and Rest is the plan for that case.
	Tentative bool
}

// Cols returns the columns of each page.
func (n *Pages) Cols() []Col { return n.Rest.Cols() }

// Inputs returns the pages, then the plan for all rows.
func (n *Pages) Inputs() []Node { return append(slices.Clone(n.Pages), n.Rest) }

func (n *Pages) withInputs(f func(Node) Node) Node {
	c := *n
	c.Pages = make([]Node, len(n.Pages))
	for i, page := range n.Pages {
		c.Pages[i] = f(page)
	}
	c.Rest = f(n.Rest)
	return &c
}

// orderer derives the order in which rows arrive at each operator of a final plan, and makes use of it.
type orderer struct {
	budget *budget
	drop   bool // remove sorts that have nothing to do
}

func (o orderer) use(n Node) Node {
	if !o.budget.spend() {
		return n
	}
	n = mapSubPlans(withInputs(n, o.use), o.use) // a copy, which sortedBy may mark
	switch x := n.(type) {
	case *Join:
		if x.proveMerge(); x.Probe != nil {
			x.Probe = o.use(x.Probe)
		}
	case *Presorted:
		if x.Keys = wantedOrder(x)[:sortedBy(x.Input, wantedOrder(x))]; len(x.Keys) == 0 {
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
			x.Input = wanting(&Presorted{Input: x.Input, Keys: keys}, keys)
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
	below := func(in Node, f func(Expr) Expr) int { return sortedBy(in, demand{order: keys}.through(f).order) }
	switch n := n.(type) {
	case *Scan:
		if n.Access != nil {
			return commonOrder(accessNotesOf(n.Access).Sorted, keys)
		}
	case *Project:
		return below(n.Input, func(e Expr) Expr { return belowProject(e, n) })
	case *Filter, *Limit, *Presorted:
		return sortedBy(n.Inputs()[0], keys)
	case *ProjectSet:
		width := len(n.Input.Cols())
		return sortedBy(n.Input, demand{order: keys}.where(func(e Expr) bool { return readsBetween(e, 0, width) }).order)
	case *Sort:
		return commonOrderOver(n.Input, n.Keys, keys)
	case *Pages:
		if !n.Approximate {
			return commonOrderOver(n.Rest, n.Keys, keys)
		}
	case *Gather:
		return n.sortedBy(keys)
	case *WindowAgg:
		return commonOrder(n.order(), keys)
	case *Aggregate, *Distinct:
		if d, ok := n.(*Distinct); ok && len(d.On) > 0 {
			return sortedBy(d.Input, keys)
		}
		if p, ok := n.Inputs()[0].(*Presorted); ok && len(p.Output) > 0 {
			return commonOrder(p.Output[:len(p.Keys)], keys)
		}
	case *Join:
		return n.sortedBy(keys)
	case *SetOp:
		return n.sortedBy(keys)
	}
	return 0
}

func (g *Gather) sortedBy(keys []SortKey) int {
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

func (n *Join) sortedBy(keys []SortKey) int {
	if n.Kind == RightJoin || n.Kind == FullJoin {
		return 0
	}
	width := len(n.Left.Cols())
	left := demand{order: keys}.through(func(e Expr) Expr {
		if readsBetween(e, 0, width) {
			return e
		}
		for _, k := range n.Keys {
			if n.Kind == InnerJoin && sameExpr(shift(k.Right, width), e) && sortsAlike(k.Left, k.Right) {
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
	_, aok := unrelabel(a).(*Column)
	_, bok := unrelabel(b).(*Column)
	return aok && bok && (a.Type().OID == b.Type().OID || sameKey(a.Type().OID, b.Type().OID))
}

func (n *SetOp) sortedBy(keys []SortKey) int {
	if !n.appends() {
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
		if n.Kind != RightJoin && n.Kind != FullJoin && readsBetween(a, 0, width) && readsBetween(b, 0, width) {
			return equalOver(n.Left, a, b)
		}
		return n.Kind == InnerJoin && slices.ContainsFunc(n.Keys, func(k JoinKey) bool {
			left, right := k.Left, shift(k.Right, width)
			return sortsAlike(left, right) && (sameExpr(a, left) && sameExpr(b, right) || sameExpr(a, right) && sameExpr(b, left))
		})
	}
	return false
}

// sameExpr reports whether two expressions are certain to have the same value. It does not print
// vectors, which are long, so it may miss that two are equal.
func sameExpr(a, b Expr) bool {
	x, xok := unrelabel(a).(*Column)
	y, yok := unrelabel(b).(*Column)
	if xok || yok {
		return xok && yok && x.Index == y.Index
	}
	var one, other strings.Builder
	writeKey(&one, a, true)
	writeKey(&other, b, true)
	return one.String() == other.String() && !isVolatile(a)
}
