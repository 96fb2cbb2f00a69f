package optimizer

import (
	"math/bits"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// region is a tree of joins whose order the search may change. Its leaves are the tables and subqueries
// below them. Columns are numbered across all leaves.
type region struct {
	*search
	root    *ir.Join
	leaves  []leaf
	conds   []regionCond
	width   int
	output  []int     // the columns of root's row
	written *joinTree // the order of the statement
	row     ir.Node   // has all columns, for their statistics
	frozen  bool      // a condition runs a subquery or is volatile, so the written order stays
	known   bool      // a table has statistics
	probes  map[lookupKey]*lookup
}

// leavesMax is how many leaves a region has at most. Larger trees become several regions.
const leavesMax = 32

// leafSet is a set of a region's leaves.
type leafSet uint32

func (s leafSet) has(t leafSet) bool { return s&t == t }
func (s leafSet) first() int         { return bits.TrailingZeros32(uint32(s)) }
func (s leafSet) size() int          { return bits.OnesCount32(uint32(s)) }

// leaf is an input of a region. The inner side of a left, semi or anti join is a dependent leaf: it can
// be joined, by that kind of join, to any set that has the leaves that its conditions read.
type leaf struct {
	node      ir.Node
	from      int // its first column
	kind      ir.JoinKind
	needs     leafSet
	factor    float64 // of a dependent leaf: the rows of its join for each outer row
	neighbors leafSet // the leaves that share a condition with it
	whole     path    // for all its rows, with the shard key in the region's columns
}

// regionCond is a condition over the region's columns.
type regionCond struct {
	cond     ir.Expr
	reads    leafSet
	owner    leafSet // the dependent leaf whose join it belongs to; 0 for a filter
	share    float64
	pushable bool
	// An equality that can be a hash key has its operator, its operands and the leaves that each reads.
	eq        *builtin.Func
	sides     [2]ir.Expr
	sideReads [2]leafSet
	class     classSet // its equivalence class, if that has more equalities
	colocates bool     // it is of a class, and compares two shard keys
}

// joinTree is an order of joins.
type joinTree struct {
	set         leafSet
	left, right *joinTree // nil for a leaf
}

func newRegion(s *search, root *ir.Join) *region {
	r := &region{search: s, root: root, frozen: !reorderable(root)}
	room := leavesMax
	if r.frozen {
		room = 2
	}
	r.output, r.written = r.flattenJoin(root, room)
	r.estimateLeaves()
	r.addImplied()
	r.estimateConds()
	return r
}

func reorderable(j *ir.Join) bool {
	return !j.Lateral && j.Kind != ir.FullJoin && !ir.Immovable(j.Cond)
}

// joinConditions returns the keys and the condition of a join over its left and right row.
func joinConditions(n *ir.Join) []ir.Expr {
	var out []ir.Expr
	for _, k := range n.Keys {
		out = append(out, &ir.Call{Fn: k.Eq, Op: "=", Args: []ir.Expr{k.Left, ir.ShiftColumns(k.Right, len(n.Left.Cols()))}, Typ: ir.BoolType})
	}
	return append(out, ir.Conjuncts(n.Cond)...)
}

// opens reports whether n is a join that can be part of a region, below filters and column lists.
func opens(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Join:
		return reorderable(n)
	case *ir.Filter:
		return !ir.Immovable(n.Cond) && opens(n.Input)
	case *ir.Project:
		return onlyColumns(n) && opens(n.Input)
	}
	return false
}

// flatten adds a plan as at most room leaves, and returns the columns of its row.
func (r *region) flatten(n ir.Node, room int) ([]int, *joinTree) {
	if room < 2 || !opens(n) {
		return r.addLeaf(n, ir.InnerJoin)
	}
	if j, ok := n.(*ir.Join); ok {
		return r.flattenJoin(j, room)
	}
	cols, tree := r.flatten(n.Inputs()[0], room)
	if f, ok := n.(*ir.Filter); ok {
		r.addConds(ir.Conjuncts(f.Cond), cols, 0)
		return cols, tree
	}
	var out []int
	for _, e := range n.(*ir.Project).Exprs {
		out = append(out, cols[e.(*ir.Column).Index])
	}
	return out, tree
}

func (r *region) flattenJoin(j *ir.Join, room int) ([]int, *joinTree) {
	outer, inner, kind := j.Left, j.Right, j.Kind
	if kind == ir.RightJoin {
		outer, inner, kind = inner, outer, ir.LeftJoin
	}
	tree := &joinTree{}
	var left, right []int
	var owner leafSet
	if left, tree.left = r.flatten(outer, room-1); kind == ir.InnerJoin {
		right, tree.right = r.flatten(inner, room-tree.left.set.size())
	} else {
		right, tree.right = r.addLeaf(inner, kind)
		owner = tree.right.set
	}
	if tree.set = tree.left.set | tree.right.set; j.Kind == ir.RightJoin {
		left, right = right, left
	}
	cols := slices.Concat(left, right)
	if reads := r.addConds(joinConditions(j), cols, owner); owner != 0 {
		l := &r.leaves[owner.first()]
		if l.needs = reads &^ owner; l.needs == 0 {
			l.needs = tree.left.set
		}
	}
	if kind == ir.SemiJoin || kind == ir.AntiJoin {
		return left, tree
	}
	return cols, tree
}

func (r *region) addLeaf(n ir.Node, kind ir.JoinKind) ([]int, *joinTree) {
	cols := make([]int, len(n.Cols()))
	for i := range cols {
		cols[i] = r.width + i
	}
	r.leaves = append(r.leaves, leaf{node: n, from: r.width, kind: kind})
	r.width += len(cols)
	return cols, &joinTree{set: 1 << (len(r.leaves) - 1)}
}

// addConds adds conditions over a row of the columns cols, and returns the leaves that they read.
func (r *region) addConds(conds []ir.Expr, cols []int, owner leafSet) (reads leafSet) {
	for _, e := range conds {
		reads |= r.addCond(ir.Remap(e, func(i int) int { return cols[i] }), owner)
	}
	return reads
}

func (r *region) addCond(e ir.Expr, owner leafSet) (reads leafSet) {
	c := regionCond{cond: e, owner: owner, reads: r.readBy(e), pushable: r.spread && ir.Pushable(e)}
	if eq, ok := e.(*ir.Call); ok && eq.Op == "=" && len(eq.Args) == 2 && hashable(eq) && !ir.Immovable(eq) {
		c.sides, c.sideReads = [2]ir.Expr(eq.Args), [2]leafSet{r.readBy(eq.Args[0]), r.readBy(eq.Args[1])}
		if c.sideReads[0] != 0 && c.sideReads[1] != 0 {
			c.eq = eq.Fn
		}
	}
	r.conds = append(r.conds, c)
	return c.reads
}

func (r *region) readBy(e ir.Expr) (set leafSet) {
	for column := range ir.ColumnsOf(e) {
		set |= 1 << r.leafOf(column)
	}
	return set
}

func (r *region) leafOf(column int) int {
	i := len(r.leaves) - 1
	for column < r.leaves[i].from {
		i--
	}
	return i
}

func (r *region) all() leafSet { return r.written.set }

// dependent reports whether a set is a dependent leaf alone.
func (r *region) dependent(set leafSet) bool {
	return set.size() == 1 && r.leaves[set.first()].kind != ir.InnerJoin
}

func (r *region) estimateLeaves() {
	for i := len(r.leaves) - 1; i >= 0; i-- {
		l := &r.leaves[i]
		l.whole = r.leafPath(i, r.search.best(l.node, allRows))
		r.known = r.known || r.analyzed(l.node)
		if r.row == nil {
			r.row = l.node
		} else {
			r.row = &ir.Join{Left: l.node, Right: r.row}
		}
	}
}

// leafPath returns a path of a leaf with its shard key in the region's columns.
func (r *region) leafPath(i int, p path) path {
	p.part = p.mapped(p.node, func(column int) int { return column + r.leaves[i].from })
	return p
}

func (r *region) estimateConds() {
	for i := range r.conds {
		c := &r.conds[i]
		if c.owner == 0 && c.reads.size() < 2 && !r.dependent(c.reads) { // no join brings its leaves together
			c.reads = r.all()
		}
		c.share = min(1, r.selectivity(r.row, c.cond)/r.domain(c))
		for set := c.reads | c.owner; set != 0; set &= set - 1 {
			r.leaves[set.first()].neighbors |= c.reads | c.owner
		}
		r.correlate(c, r.conds[:i])
		c.closeRange(r.conds[:i])
	}
	for i := range r.leaves {
		if l := &r.leaves[i]; l.kind != ir.InnerJoin {
			l.factor = r.factor(1<<i, l)
		}
	}
}

// domain returns the part of a condition's selectivity that the leaves' rows reflect already, and that the
// join must not count again. For an equality it is the share of values to which both sides are restricted.
func (r *region) domain(c *regionCond) float64 {
	if or, ok := c.cond.(*ir.Or); ok && c.owner == 0 && !ir.Immovable(or) {
		return r.impliedShare(or, c.reads)
	}
	if c.eq == nil {
		return 1
	}
	share := 1e-12
	for _, side := range c.sides {
		column, ok := ir.Unrelabel(side).(*ir.Column)
		if !ok {
			return 1
		}
		l := &r.leaves[r.leafOf(column.Index)]
		own := ir.ShiftColumns(column, -l.from).(*ir.Column)
		share = max(share, r.selectivity(l.node, ir.Conjoin(restrictionOf(l.node, own.Index).on(own))))
	}
	return share
}

// impliedShare returns the share of rows that pass what an OR implies for each of its leaves: see factored.
func (r *region) impliedShare(or *ir.Or, leaves leafSet) float64 {
	var arms [][]ir.Expr
	for _, arm := range or.Args {
		arms = append(arms, ir.Conjuncts(arm))
	}
	share := 1.0
	for ; leaves != 0; leaves &= leaves - 1 {
		if l := &r.leaves[leaves.first()]; l.kind == ir.InnerJoin {
			share *= r.selectivity(r.row, impliedFor(arms, l.from, l.from+len(l.node.Cols())))
		}
	}
	return max(share, 1e-12)
}

// correlate corrects the share of a further equality between two tables. The columns of a composite key
// are not independent: together they select at least one row of the smaller table.
func (r *region) correlate(c *regionCond, earlier []regionCond) {
	together, found := 1.0, false
	for _, other := range earlier {
		if c.eq != nil && other.eq != nil && other.reads == c.reads && other.owner == c.owner {
			together, found = together*other.share, true
		}
	}
	if !found {
		return
	}
	least := 0.0
	for _, side := range c.sides {
		if t := r.tableColumnOf(r.row, side); t != nil {
			rows, _, _ := r.tableRows(t.rel)
			least = max(least, 1/rows)
		}
	}
	c.share = min(1, max(c.share, least/max(together, 1e-30)))
}

// closeRange corrects the share of an inequality that bounds a column from the other side than an earlier
// one. A range between the values of another row is narrow.
func (c *regionCond) closeRange(earlier []regionCond) {
	for _, other := range earlier {
		if other.reads == c.reads && other.owner == c.owner && c.reads.size() > 1 && encloses(other.cond, c.cond) {
			c.share = min(c.share, shareBetween/max(other.share, shareBetween))
			return
		}
	}
}

// encloses reports whether two conditions bound one column from below and from above.
func encloses(a, b ir.Expr) bool {
	less := func(e ir.Expr) (low, high ir.Expr) {
		c, ok := e.(*ir.Call)
		switch {
		case ok && (c.Op == "<" || c.Op == "<="):
			return c.Args[0], c.Args[1]
		case ok && (c.Op == ">" || c.Op == ">="):
			return c.Args[1], c.Args[0]
		}
		return nil, nil
	}
	aLow, aHigh := less(a)
	bLow, bHigh := less(b)
	return aLow != nil && bLow != nil && (sameExpr(aHigh, bLow) || sameExpr(bHigh, aLow))
}

// factor estimates the rows that the join of a dependent leaf returns for each outer row.
func (r *region) factor(set leafSet, l *leaf) float64 {
	partners, matched := l.whole.rows, 1.0
	for i := range r.conds {
		c := &r.conds[i]
		if c.owner != set {
			continue
		}
		partners *= c.share
		if outer, inner, ok := c.key(^set, set); ok {
			matched = min(matched, r.matched(r.row, outer, r.row, inner, l.whole.rows)/r.domain(c))
		} else {
			matched *= max(c.share, 0.5)
		}
	}
	return joinFactor(l.kind, partners, matched)
}

// key returns the operands of a condition that is a hash key between two sets.
func (c *regionCond) key(a, b leafSet) (left, right ir.Expr, ok bool) {
	for i := range 2 {
		if c.eq != nil && a.has(c.sideReads[i]) && b.has(c.sideReads[1-i]) {
			return c.sides[i], c.sides[1-i], true
		}
	}
	return nil, nil, false
}

// role is what a condition does in the join of two sets.
type role byte

const (
	unused role = iota
	keyRole
	redundantKeyRole // another key implies it
	matchRole        // it decides which pairs match
	filterRole       // it filters the rows of an outer join
)

func (r *region) role(c *regionCond, a, b leafSet) role {
	switch {
	case c.owner != 0:
		if c.owner != a && c.owner != b {
			return unused
		}
	case !(a | b).has(c.reads) || a.has(c.reads) && !r.dependent(a) || b.has(c.reads) && !r.dependent(b):
		return unused
	case r.dependent(a) || r.dependent(b):
		return filterRole
	}
	if _, _, ok := c.key(a, b); ok {
		return keyRole
	}
	return matchRole
}

// condsOf returns the keys and the other conditions of the join of two sets, over the region's columns.
func (r *region) condsOf(a, b leafSet) (keys []ir.JoinKey, match, filter []ir.Expr) {
	for c, what := range r.roles(a, b) {
		switch what {
		case keyRole, redundantKeyRole:
			left, right, _ := c.key(a, b)
			keys = append(keys, ir.JoinKey{Left: left, Right: right, Eq: c.eq})
		case matchRole:
			match = append(match, c.cond)
		case filterRole:
			filter = append(filter, c.cond)
		}
	}
	return keys, match, filter
}

// subqueriesAbove moves the subqueries of an inner join's condition into a filter, where a router can batch
// them. The join can then be reordered. It returns nil if there are none.
func subqueriesAbove(j *ir.Join) *ir.Filter {
	if j.Kind != ir.InnerJoin || !ir.HasSubPlan(j.Cond) || ir.IsVolatile(j.Cond) {
		return nil
	}
	c := *j
	above, rest := ir.SplitConds(ir.Conjuncts(j.Cond), ir.HasSubPlan)
	c.Cond = ir.Conjoin(rest)
	return &ir.Filter{Input: &c, Cond: ir.Conjoin(above)}
}
