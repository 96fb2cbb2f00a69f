package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// A region has two kinds of paths. For all its rows, dynamic programming over sets of leaves finds the
// cheapest tree, or a greedy search if there are many. For its first rows, a pipeline starts from one
// leaf in the demanded order and joins the others to a few of its rows at a time.

// joined is a path for some leaves of a region. Its plan is built only if it wins.
type joined struct {
	path
	set         leafSet
	left, right *joined        // nil for a leaf
	lookup      *lookup        // finds the right rows for a left row; nil if no index does
	looksUp     bool           // that is cheaper than hashing, by the estimates
	merge       *ir.MergeOrder // nil unless it is a merge join
	fanout      float64        // right rows for each left row
}

// exactMax is how many leaves a region may have for all orders to be compared.
const exactMax = 9

// costAvoided makes any order with index lookups win while enable_hashjoin is off.
const costAvoided = 1e10

// best returns the cheapest path of the region for a demand on its root.
func (r *region) best(want demand) path {
	whole := r.cheapestTree()
	best := r.built(whole, nil)
	best.startup = best.total // its joins read ahead to choose between lookups and hashing
	if want.bound == nil && !want.few(whole.rows) || r.frozen && ir.IsVolatile(r.root.Cond) {
		return best
	}
	inRegion := want.through(func(e ir.Expr) ir.Expr { return ir.Remap(e, func(i int) int { return r.output[i] }) })
	all := best
	var chosen *pipeline
	for i := range r.leaves {
		if flow := r.pipelineFrom(i, inRegion, whole.rows); flow != nil && r.budget.Spend() {
			if p := r.built(flow.last, flow); r.price(p, want) < r.price(best, want) {
				best, chosen = p, flow
			}
		}
	}
	if chosen == nil {
		return best
	}
	return r.withFallback(best, chosen, all, want)
}

// A pipeline that rejects rows reads on if fewer pass than estimated. It gives up when it has spent
// quotaOfFallback of what the plan for all rows costs, but not before it has read quotaOfExpected times the
// rows that it is expected to read.
const (
	quotaOfFallback = 1.0 / 3
	quotaOfExpected = 2
)

// withFallback returns the path p of a pipeline. If its worst case costs much more than the path for all
// rows, it changes to that one at run time.
func (r *region) withFallback(p path, flow *pipeline, all path, want demand) path {
	fallback := r.price(all, want)
	flow.quota = max(quotaOfExpected*flow.share, quotaOfFallback*fallback/max(p.total-p.startup, costRow))
	if p.remote() || !flow.rejects || flow.quota > 0.5 || !r.known || !r.replayable() {
		return p
	}
	keys, rest := want.order[:p.sorted], all.node
	if want.bound != nil {
		rest = firstRows(rest, want.order, want.bound)
	}
	out := &ir.Pages{Tentative: true, Pages: make([]ir.Node, 1)}
	out.Pages[0], out.Keys = sortedRows(r.built(flow.last, flow).node, keys, nil)
	out.Rest, _ = sortedRows(rest, keys, nil)
	p.node = leadingColumns(out, len(r.output))
	return p
}

// replayable reports whether all plans of the region return the same rows, byte for byte.
func (r *region) replayable() bool {
	return !r.frozen && !slices.ContainsFunc(r.leaves, func(l leaf) bool {
		return !copyable(l.node) || l.kind != ir.SemiJoin && l.kind != ir.AntiJoin && !replayable(l.node)
	})
}

// cheapestTree returns the best order for all rows. The written order stays unless another is clearly
// better.
func (r *region) cheapestTree() *joined {
	written := r.asWritten(r.written)
	if r.frozen {
		return written
	}
	search := r.exact
	if len(r.leaves) > exactMax {
		search = r.greedy
	}
	better := 0.9
	if !r.known { // estimates are guesses: only what is wrong at any size is changed
		better = 0.3
	}
	if best := search(); best != nil && best.arrived().total < better*written.arrived().total {
		return best
	}
	return written
}

func (r *region) leaf(i int) *joined { return &joined{path: r.leaves[i].whole, set: 1 << i} }

func (r *region) asWritten(t *joinTree) *joined {
	if t.left == nil {
		return r.leaf(t.set.first())
	}
	j, _ := r.join(r.asWritten(t.left), r.asWritten(t.right), 1)
	return &j
}

// exact compares all trees. It considers a cross product only for a set that has no other.
func (r *region) exact() *joined {
	best := make([]*joined, r.all()+1)
	for i := range r.leaves {
		best[1<<i] = r.leaf(i)
	}
	for set := leafSet(3); set <= r.all() && r.budget.Spend(); set++ {
		for _, linked := range []bool{true, false} {
			if best[set] != nil {
				break
			}
			for left := (set - 1) & set; left > 0; left = (left - 1) & set {
				a, b := best[left], best[set&^left]
				if a == nil || b == nil || r.linked(a.set, b.set) != linked {
					continue
				}
				if j, ok := r.join(a, b, 1); ok && (best[set] == nil || j.arrived().total < best[set].arrived().total) {
					best[set] = new(j)
				}
			}
		}
	}
	return best[r.all()]
}

// linked reports whether a condition reads both sets.
func (r *region) linked(a, b leafSet) bool {
	for ; a != 0; a &= a - 1 {
		if r.leaves[a.first()].neighbors&b != 0 {
			return true
		}
	}
	return false
}

// costPassedOn is what later joins are assumed to spend on each row.
const costPassedOn = 0.1

// stepCost ranks a join in a greedy search: its own cost, and that of the rows it leaves to later joins.
func (r *region) stepCost(j *joined, share float64) float64 {
	cost := j.arrived().costOfShare(share) - j.left.costOfShare(share) + j.rows*share*costPassedOn
	if !r.linked(j.left.set, j.right.set) {
		return cost*1e3 + 1e12
	}
	return cost
}

// rank orders the joins of a pipeline: first come those that reject the most rows for their cost. That also
// bounds the loss if fewer rows pass than estimated, and the pipeline reads on.
func (r *region) rank(j *joined, share float64) float64 {
	cost := r.stepCost(j, share)
	if rejected := j.left.rows - j.rows; rejected > j.left.rows/2 && r.linked(j.left.set, j.right.set) {
		return -rejected / max(cost, costRow)
	}
	return cost
}

// greedy performs the cheapest join until one set is left.
func (r *region) greedy() *joined {
	var sets []*joined
	for i := range r.leaves {
		sets = append(sets, r.leaf(i))
	}
	for len(sets) > 1 {
		var best *joined
		least := 0.0
		for _, a := range sets {
			for _, b := range sets {
				if a == b {
					continue
				}
				if j, ok := r.join(a, b, 1); ok {
					if cost := r.stepCost(&j, 1) - b.total; best == nil || cost < least {
						best, least = new(j), cost
					}
				}
			}
		}
		if best == nil || !r.budget.Spend() {
			return nil
		}
		sets = append(slices.DeleteFunc(sets, func(j *joined) bool { return best.set.has(j.set) }), best)
	}
	return sets[0]
}

// pipeline is a left-deep tree that keeps the order of its first leaf, the driver.
type pipeline struct {
	last   *joined
	driver demand  // over the driver's row, which begins the row of each join
	share  float64 // of the rows of each step that are expected to be read
	// rejects reports that some rows of the driver may yield none. quota, when not 0, is the share of
	// them after which it gives up.
	rejects bool
	quota   float64
}

// pipelineMargin is how many more rows than estimated a pipeline is assumed to read. Estimates ignore
// that the rows which pass a filter may come late in the order.
const pipelineMargin = 1.5

// pipelineFrom returns the pipeline that a leaf drives, or nil. rows is the size of the whole region.
func (r *region) pipelineFrom(driver int, want demand, rows float64) *pipeline {
	l := &r.leaves[driver]
	if l.kind != ir.InnerJoin || r.frozen && driver > 0 {
		return nil
	}
	flow := &pipeline{driver: want.through(func(e ir.Expr) ir.Expr { return r.overLeaf(e, driver) })}
	if flow.rejects = !r.preservesRows(driver); flow.rejects {
		flow.driver = flow.driver.filtered(rows / l.whole.rows / pipelineMargin)
	} else if fewer := (flow.driver.rows + 1) * l.whole.rows / rows; flow.driver.bound == nil || fewer < flow.driver.rows/2 {
		flow.driver.rows = fewer
	}
	if flow.driver.bound == nil && !flow.driver.few(l.whole.rows) || len(want.order) > 0 && len(flow.driver.order) == 0 {
		return nil
	}
	flow.driver.rows = max(flow.driver.rows, 1)
	p := r.enforce(r.search.best(l.node, flow.driver), flow.driver)
	flow.last, flow.share = &joined{path: r.leafPath(driver, p), set: 1 << driver}, min(1, flow.driver.rows/p.rows)
	for flow.last.set != r.all() {
		var best *joined
		least := 0.0
		for rest := r.all() &^ flow.last.set; rest != 0; rest &= rest - 1 {
			if j, ok := r.join(flow.last, r.leaf(rest.first()), flow.share); ok {
				if p.sorted > 0 {
					first := flow.driver.order[0]
					r.tryMerge(&j, ir.SortKey{Expr: ir.ShiftColumns(first.Expr, l.from), Desc: first.Desc, NullsFirst: first.NullsFirst}, flow.share)
				}
				if cost := r.rank(&j, flow.share); best == nil || cost < least {
					best, least = new(j), cost
				}
			}
		}
		if flow.last = best; best == nil {
			return nil
		}
		best.sorted = p.sorted
	}
	return flow
}

// preservesRows reports whether each row of a leaf yields at least one row of the region.
func (r *region) preservesRows(driver int) bool {
	for i, l := range r.leaves {
		if i != driver && l.kind != ir.LeftJoin {
			return false
		}
	}
	return !slices.ContainsFunc(r.conds, func(c regionCond) bool { return c.owner == 0 })
}

// overLeaf returns an expression over the row of a leaf, or an equal column of that leaf; else nil.
func (r *region) overLeaf(e ir.Expr, i int) ir.Expr {
	set := leafSet(1) << i
	if set.has(r.readBy(e)) {
		return ir.ShiftColumns(e, -r.leaves[i].from)
	}
	for _, c := range r.conds {
		own, other, ok := c.key(set, ^set)
		if ok && c.owner == 0 && !r.dependent(c.reads&^set) && sameExpr(other, e) && sortsAlike(own, other) {
			return ir.ShiftColumns(own, -r.leaves[i].from)
		}
	}
	return nil
}

// link sums up the conditions of a join.
type link struct {
	matching, passing float64 // shares of the pairs that match, and of the rows that the filter passes
	keys              int
	residual          bool // pairs must satisfy more than the keys
	pushable          bool
}

func (r *region) link(a, b leafSet) link {
	l := link{matching: 1, passing: 1, pushable: true}
	for c, what := range r.roles(a, b) {
		switch what {
		case keyRole:
			l.keys++
			l.matching *= c.share
		case matchRole:
			l.residual = true
			l.matching *= c.share
		case filterRole:
			l.passing *= c.share
		}
		l.pushable = l.pushable && c.pushable
	}
	return l
}

// join returns the path that joins each row of a to b, if that is valid. It chooses the method for
// reading a share of the result. A dependent leaf on the left is joined in reverse: a semi join as an
// inner join of its distinct keys, the others as right joins.
func (r *region) join(a, b *joined, share float64) (out joined, ok bool) {
	outer, inner := a, b
	reversed := r.dependent(a.set)
	if reversed {
		outer, inner = b, a
	}
	l, kind := r.link(a.set, b.set), ir.InnerJoin
	pairs := a.rows * b.rows * l.matching
	out = joined{set: a.set | b.set, left: a, right: b, fanout: b.rows * l.matching}
	if out.rows = pairs; r.dependent(inner.set) {
		dep := &r.leaves[inner.set.first()]
		kind, out.rows = dep.kind, outer.rows*dep.factor*l.passing
		if r.dependent(outer.set) || !outer.set.has(dep.needs) || reversed && (l.keys == 0 || kind == ir.SemiJoin && l.residual) {
			return out, false
		}
	}
	out.rows = min(max(out.rows, 1), 1e100)
	out.part = r.meet(kind, outer, inner, l)
	left, right := a.path, b.path
	if reversed && kind == ir.SemiJoin {
		left.total += left.rows * costBuild
	}
	travels := right.remote() && !out.remote()
	if !out.remote() {
		left, right = left.arrived(), right.arrived()
	}
	if travels && l.keys > 0 && left.rows*share <= partnersMost && (!reversed || kind == ir.SemiJoin) { // the keys filter it on the shards
		matching := min(right.rows, pairs*share)
		right.total, right.rows = right.total-(right.rows-matching)*costTravel, matching
	}
	out.startup = left.startup + right.total + right.rows*costBuild
	out.total = left.total + right.total + hashCost(left.rows, right.rows, pairs, l.keys > 0)
	if !r.known && !r.linked(a.set, b.set) { // it may be much more than it seems
		out.total += a.rows * b.rows * costRow
	}
	if r.avoid.HashJoin {
		out.startup, out.total = out.startup+costAvoided, out.total+costAvoided
	}
	if b.left == nil && (!reversed || kind == ir.SemiJoin) {
		r.tryLookup(&out, left, share, travels, !reversed && (kind == ir.SemiJoin || kind == ir.AntiJoin) && !l.residual)
	}
	return out, true
}

// tryLookup makes a join look its right rows up if that is cheaper. first says that one match is enough.
func (r *region) tryLookup(j *joined, left path, share float64, travels, first bool) {
	by := r.lookupFor(j.left.set, j.right.set.first())
	if by == nil || by.args != nil && j.remote() { // a lateral join does not run on the shards
		return
	}
	each, found := by.cost, j.fanout
	if first && found > 1 && !by.batched && (!travels || by.firstPays(found)) {
		each, found = by.costOfFirst(found), 1
	} else if first && !by.batched { // see distinctPartners
		found = min(found, typicalShards)
	}
	p := left
	p.total += left.rows * (each + found*costRow)
	if travels {
		p.startup += costAsk
		p.total += costAsk*math.Ceil(left.rows/partnersMost) + left.rows*(1+found)*costTravel
	}
	if j.looksUp = p.costOfShare(share) < j.costOfShare(share); j.looksUp {
		j.startup, j.total = p.startup, p.total
	}
	if by.args == nil || j.looksUp {
		j.lookup = by
	}
}

// meet returns where two sets are joined.
func (r *region) meet(kind ir.JoinKind, outer, inner *joined, l link) part {
	if !l.pushable || !outer.remote() || !inner.remote() {
		return part{site: router}
	}
	p, ok := joinable(kind, outer.part, inner.part, func(x, y int) bool {
		for c, what := range r.roles(outer.set, inner.set) {
			if a, b, ok := c.key(outer.set, inner.set); ok && what != filterRole && isColumn(x)(ir.Unrelabel(a)) && isColumn(y)(ir.Unrelabel(b)) {
				return true
			}
		}
		return false
	})
	if !ok {
		return part{site: router}
	}
	return p.with(nil)
}
