package plan

import (
	"math"
	"math/bits"
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
)

// Inner joins may be done in any order. A region is a tree of them: its leaves are tables,
// other joins and subqueries. The order is found by dynamic programming over sets of leaves
// or, when there are many, by taking the cheapest join again and again. The order as written
// stays unless another one is clearly better.

// joinOrderer orders the joins of a plan.
type joinOrderer struct {
	*estimator
	// spread says that the plan is a router's: rows that shards cannot join have to travel.
	spread bool
	// moved are the projections that bring columns back to where they were.
	moved map[Node]bool
}

// mostExact is how many leaves a region may have for all orders to be compared, and
// mostLeaves how many are ordered at all.
const (
	mostExact  = 9
	mostLeaves = 30
)

// order gives a plan with its joins in the best order.
func (o joinOrderer) order(n Node) Node {
	if !o.budget.spend() {
		return n
	}
	j, ok := n.(*Join)
	if !ok || !movable(j) {
		return o.absorb(o.sides(withInputs(n, o.order)))
	}
	r := &region{o: o, root: j}
	r.flatten(j, 0)
	if len(r.leaves) > mostLeaves {
		return withInputs(n, o.order)
	}
	for i, leaf := range r.leaves {
		r.leaves[i].node = o.order(leaf.node)
	}
	return r.ordered()
}

// sides turns a left join around whose right side is much the larger one, so that the hash
// table is over the smaller. Where there are few left rows their partners are looked up.
func (o joinOrderer) sides(n Node) Node {
	j, ok := n.(*Join)
	if !ok || j.Kind != LeftJoin || j.Lateral || len(j.Keys) == 0 || slices.ContainsFunc(conjuncts(j.Cond), fixed) {
		return n
	}
	l, r := o.node(j.Left).Rows, o.node(j.Right).Rows
	if l <= mostProbes || r < 4*l {
		return n
	}
	out := turned(j)
	o.moved[out] = true
	return out
}

// absorb has a node read moved columns where they are, if it computes its row anew.
func (o joinOrderer) absorb(n Node) Node {
	switch n.(type) {
	case *Project, *Aggregate:
		if p, ok := n.Inputs()[0].(*Project); ok && o.moved[p] {
			n = withExprs(n, func(e Expr) Expr { return substitute(e, p.Exprs) })
			return withInputs(n, func(Node) Node { return p.Input })
		}
	}
	return n
}

// movable tells whether a join belongs to a region.
func movable(j *Join) bool {
	return j.Kind == InnerJoin && !j.Lateral && !slices.ContainsFunc(conjuncts(j.Cond), fixed)
}

// leafSet is a set of a region's leaves.
type leafSet uint32

func (s leafSet) has(t leafSet) bool { return s&t == t }

type region struct {
	o      joinOrderer
	root   *Join
	leaves []leaf
	conds  []regionCond
	best   map[leafSet]*joined
	known  bool // some of the tables have been analysed
}

type leaf struct {
	node Node
	from int // its first column in the region's row
	Estimate
	place joinPlace
}

// regionCond is a condition over the region's row.
type regionCond struct {
	cond  Expr
	reads leafSet
	share float64
	equal [2]int  // columns that it compares, -1 for none
	index leafSet // leaves whose index on their column finds its rows
}

// joined is the best way found to join some leaves.
type joined struct {
	set         leafSet
	left, right *joined // nil for a leaf
	rows, cost  float64
	place       joinPlace
}

// joinPlace is where the rows of a set of leaves are joined.
type joinPlace struct {
	kind  placeKind
	group uint32
	keys  [][]int // for each column of the shard key the columns equal to it
}

type placeKind byte

const (
	inRouter placeKind = iota
	onShards           // each shard joins its own rows
	onEvery            // every shard has all rows
)

// flatten collects leaves and conditions; from is the first column of n.
func (r *region) flatten(n Node, from int) {
	j, ok := n.(*Join)
	if !ok || !movable(j) {
		r.leaves = append(r.leaves, leaf{node: n, from: from})
		return
	}
	width := len(j.Left.Cols())
	for _, c := range conjuncts(j.Cond) {
		r.conds = append(r.conds, regionCond{cond: shift(c, from)})
	}
	for _, k := range j.Keys {
		c := &Call{Fn: k.Eq, Op: "=", Args: []Expr{shift(k.Left, from), shift(k.Right, from+width)}, Typ: boolType}
		r.conds = append(r.conds, regionCond{cond: c})
	}
	r.flatten(j.Left, from)
	r.flatten(j.Right, from+width)
}

// leafOf finds the leaf that has a column.
func (r *region) leafOf(column int) int {
	for i := len(r.leaves) - 1; i > 0; i-- {
		if column >= r.leaves[i].from {
			return i
		}
	}
	return 0
}

// prepare estimates leaves and conditions.
func (r *region) prepare() {
	for i := range r.leaves {
		l := &r.leaves[i]
		l.Estimate, l.place = r.o.node(l.node), r.place(l)
		EachNode(l.node, func(n Node) bool {
			if s, ok := n.(*Scan); ok {
				r.known = r.known || r.o.cat.Statistics(s.Rel.OID) != nil
			}
			return true
		})
	}
	for i := range r.conds {
		c := &r.conds[i]
		for col := range columnsOf(c.cond) {
			c.reads |= 1 << r.leafOf(col)
		}
		c.share, c.equal = r.o.selectivity(r.root, c.cond), [2]int{-1, -1}
		call, ok := c.cond.(*Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 || bits.OnesCount32(uint32(c.reads)) != 2 {
			continue
		}
		for side, a := range call.Args {
			if col, ok := unrelabel(a).(*Column); ok {
				c.equal[side] = col.Index
				if l := r.leafOf(col.Index); r.indexed(l, col.Index) {
					c.index |= 1 << l
				}
			}
		}
	}
}

// indexed tells whether an index of a leaf begins with a column of it.
func (r *region) indexed(l, column int) bool {
	at := column - r.leaves[l].from
	n := r.leaves[l].node
	if p, ok := n.(*Project); ok {
		c, is := p.Exprs[at].(*Column)
		if !is {
			return false
		}
		n, at = p.Input, c.Index
	}
	s, ok := n.(*Scan)
	if !ok || s.Rel.Virtual || s.Attrs[at] < 0 {
		return false
	}
	num := s.Rel.Columns[s.Attrs[at]].Num
	return slices.ContainsFunc(s.Rel.AllIndexes(), func(x *catalog.Index) bool {
		return usable(x) && x.Where == "" && x.Keys[0].Column == num
	})
}

// place tells where the rows of a leaf are.
func (r *region) place(l *leaf) joinPlace {
	s, ok := l.node.(*Scan)
	if !ok || s.Rel.Local() {
		return joinPlace{}
	}
	if s.Rel.Placement.Strategy == catalog.Reference {
		return joinPlace{kind: onEvery}
	}
	p := joinPlace{kind: onShards}
	if !hashPlaced(s.Rel) {
		return p
	}
	for _, num := range s.Rel.Placement.KeyColumns {
		p.keys = append(p.keys, []int{l.from + slices.Index(s.Attrs, int(num)-1)})
	}
	p.group = s.Rel.Placement.ColocationGroup()
	return p
}

// meet tells where two sets are joined: on the shards when the partners are there.
func (r *region) meet(a, b *joined) joinPlace {
	switch {
	case a.place.kind == inRouter || b.place.kind == inRouter:
		return joinPlace{}
	case a.place.kind == onEvery:
		return b.place
	case b.place.kind == onEvery:
		return a.place
	case a.place.keys == nil || a.place.group != b.place.group || len(a.place.keys) != len(b.place.keys):
		return joinPlace{}
	}
	out := joinPlace{kind: onShards, group: a.place.group}
	for i, ours := range a.place.keys {
		theirs := b.place.keys[i]
		same := slices.ContainsFunc(r.conds, func(c regionCond) bool {
			x, y := c.equal[0], c.equal[1]
			return slices.Contains(ours, x) && slices.Contains(theirs, y) || slices.Contains(ours, y) && slices.Contains(theirs, x)
		})
		if !same {
			return joinPlace{}
		}
		out.keys = append(out.keys, slices.Concat(ours, theirs))
	}
	return out
}

// travel is what it costs to bring the rows of a set to the router.
func (r *region) travel(j *joined) float64 {
	if !r.o.spread || j.place.kind == inRouter {
		return 0
	}
	return costAsk + j.rows*costTravel
}

// mostProbes bounds the left rows for which partners are looked up through an index.
const mostProbes = 10_000

// costAvoided makes any order with index lookups win while enable_hashjoin is off.
const costAvoided = 1e10

// join estimates the join of two sets.
func (r *region) join(a, b *joined) *joined {
	out := &joined{set: a.set | b.set, left: a, right: b, place: r.meet(a, b)}
	share, keys, probes := 1.0, false, false
	for i := range r.conds {
		c := &r.conds[i]
		if !out.set.has(c.reads) || a.set.has(c.reads) || b.set.has(c.reads) {
			continue
		}
		share *= c.share
		keys = keys || c.equal[0] >= 0 && c.equal[1] >= 0
		probes = probes || b.left == nil && c.index&b.set != 0
	}
	pairs := a.rows * b.rows * share
	out.rows = max(1, pairs)
	out.cost = a.cost + b.cost + hashCost(a.rows, b.rows, pairs, keys)
	if !r.known && !r.linked(a.set, b.set) { // it may be much more than it seems
		out.cost += a.rows * b.rows * costRow
	}
	apart := out.place.kind == inRouter
	if apart {
		out.cost += r.travel(a) + r.travel(b)
	}
	if r.o.avoid.HashJoin {
		out.cost += costAvoided
	}
	if probes && (a.rows <= mostProbes || r.o.avoid.HashJoin) {
		cost := a.cost + a.rows*costSeek + pairs*(costFetch+costRow)
		if apart {
			cost += r.travel(a) + costAsk + pairs*costTravel
		}
		out.cost = min(out.cost, cost)
	}
	return out
}

func (r *region) leaf(i int) *joined {
	l := &r.leaves[i]
	return &joined{set: 1 << i, rows: l.Rows, cost: l.Total, place: l.place}
}

// written is the order of the plan as it is.
func (r *region) written(n Node, next *int) *joined {
	j, ok := n.(*Join)
	if !ok || !movable(j) {
		*next++
		return r.leaf(*next - 1)
	}
	left := r.written(j.Left, next)
	return r.join(left, r.written(j.Right, next))
}

// ordered gives the region in its best order.
func (r *region) ordered() Node {
	r.prepare()
	next := 0
	asIs := r.written(r.root, &next)
	var best *joined
	if len(r.leaves) <= mostExact {
		best = r.exact()
	} else {
		best = r.greedy()
	}
	better := 0.9
	if !r.known { // estimates are guesses: only what is wrong at any size is changed
		better = 0.3
	}
	if best.cost+r.travel(best) >= better*(asIs.cost+r.travel(asIs)) {
		best = asIs
	}
	return r.rebuild(best)
}

// exact compares all orders, those without conditions between the sides only where there
// is no other.
func (r *region) exact() *joined {
	all := leafSet(1)<<len(r.leaves) - 1
	r.best = make(map[leafSet]*joined, all)
	for i := range r.leaves {
		r.best[1<<i] = r.leaf(i)
	}
	for set := leafSet(3); set <= all; set++ {
		if bits.OnesCount32(uint32(set)) < 2 {
			continue
		}
		for _, linked := range []bool{true, false} {
			for left := (set - 1) & set; left > 0; left = (left - 1) & set {
				if r.linked(left, set&^left) != linked {
					continue
				}
				j := r.join(r.best[left], r.best[set&^left])
				if old := r.best[set]; old == nil || j.cost < old.cost {
					r.best[set] = j
				}
			}
			if r.best[set] != nil {
				break
			}
		}
	}
	return r.best[all]
}

// linked tells whether a condition needs both sets.
func (r *region) linked(a, b leafSet) bool {
	return slices.ContainsFunc(r.conds, func(c regionCond) bool {
		return (a | b).has(c.reads) && c.reads&a != 0 && c.reads&b != 0
	})
}

// greedy joins the two sets whose join is the cheapest until one is left.
func (r *region) greedy() *joined {
	var sets []*joined
	for i := range r.leaves {
		sets = append(sets, r.leaf(i))
	}
	for len(sets) > 1 {
		var best *joined
		least, first, second := math.Inf(1), 0, 0
		for i, a := range sets {
			for k, b := range sets {
				if i == k {
					continue
				}
				j := r.join(a, b)
				cost := j.cost - a.cost - b.cost + j.rows*costRow
				if !r.linked(a.set, b.set) {
					cost = cost*1e3 + 1e12
				}
				if cost < least {
					best, least, first, second = j, cost, i, k
				}
			}
		}
		sets[first] = best
		sets = slices.Delete(sets, second, second+1)
	}
	return sets[0]
}

// rebuild makes the plan of an order. Its row is that of the region as it was.
func (r *region) rebuild(best *joined) Node {
	next := 0
	if r.sameOrder(r.root, best, &next) {
		next = 0
		return r.withLeaves(r.root, &next)
	}
	at := make([]int, len(r.root.Cols())) // where each column of the region's row is now
	tree := push(r.o.budget, r.tree(best, at), nil)
	out := &Project{Input: tree, Columns: slices.Clone(r.root.Cols())}
	for i, c := range out.Columns {
		out.Exprs = append(out.Exprs, &Column{at[i], c.Type, c.Name})
	}
	r.o.moved[out] = true
	return out
}

// sameOrder tells whether an order is that of a plan.
func (r *region) sameOrder(n Node, o *joined, next *int) bool {
	j, ok := n.(*Join)
	if !ok || !movable(j) {
		*next++
		return o.set == 1<<(*next-1)
	}
	return o.left != nil && r.sameOrder(j.Left, o.left, next) && r.sameOrder(j.Right, o.right, next)
}

// withLeaves gives the region as it was over its leaves as they are now.
func (r *region) withLeaves(n Node, next *int) Node {
	j, ok := n.(*Join)
	if !ok || !movable(j) {
		*next++
		return r.leaves[*next-1].node
	}
	return withInputs(n, func(in Node) Node { return r.withLeaves(in, next) })
}

// tree makes the joins of an order and notes where the columns go.
func (r *region) tree(o *joined, at []int) Node {
	if o.left == nil {
		l := r.leaves[bits.TrailingZeros32(uint32(o.set))]
		for i := range l.node.Cols() {
			at[l.from+i] = i
		}
		return l.node
	}
	left := r.tree(o.left, at)
	right := r.tree(o.right, at)
	width := len(left.Cols())
	for i := range at {
		if o.right.set.has(1 << r.leafOf(i)) {
			at[i] += width
		}
	}
	j := &Join{Kind: InnerJoin, Left: left, Right: right, Columns: slices.Concat(left.Cols(), right.Cols())}
	var conds []Expr
	for _, c := range r.conds {
		apart := o.set.has(c.reads) && !o.left.set.has(c.reads) && !o.right.set.has(c.reads)
		if apart || c.reads == 0 && o.set == leafSet(1)<<len(r.leaves)-1 {
			conds = append(conds, remap(c.cond, func(i int) int { return at[i] }))
		}
	}
	j.Cond = conjoin(conds)
	return j
}
