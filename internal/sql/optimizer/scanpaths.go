package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// What a router assumes of its cluster. Plans outlive the cluster map.
const (
	typicalShards = 3
	typicalUnits  = 64 // of a table on a shard
)

// expectedMax is up to how many rows a scan is told that its consumer expects to read.
const expectedMax = 256

// shardOrder is the InOrderer that a router expects its shards to have.
func shardOrder(rel *catalog.Relation, x *catalog.Index) int {
	if p := rel.Placement; x != rel.PrimaryKey || p.Strategy == catalog.Reference || p.Strategy == catalog.Single || p.OneSlot {
		return 1
	}
	return typicalUnits
}

// scan returns the cheapest of: the best path for the filter, a search for the nearest or best-ranked
// rows, and the indexes that have the demanded order.
func (s *search) scan(n *ir.Scan, want demand) path {
	if !s.spread && want.rows < expectedMax {
		c := *n
		c.Expected, n = max(1, int(math.Ceil(want.rows))), &c
	} else if !s.spread && want.rows >= bulkRowsMin && s.bulky(n) {
		c := *n
		c.Bulk, n = true, &c
	}
	base := s.reach(s.scanAccess(n)).(*ir.Scan)
	x := s.estimator.scan(base)
	best := local(base, max(x.Rows, 1), x.Startup, x.Total)
	if s.spread && !n.Rel.Local() {
		if best.part = placed(base); ir.NeedsRouter(n.Filter) {
			return best.arrived()
		}
	}
	if len(want.order) == 0 {
		return best
	}
	if want.bound != nil {
		if ranked := s.nearest(base, want.order, want.bound); ranked != nil {
			ranked.Expected = 0
			best.node, best.rows = ranked, min(best.rows, max(want.rows, 1))
			if ranked.Nearest == nil || ir.NearestIndex(ranked) != nil {
				best.total = min(best.total, costSearch+best.rows*costFound)
			}
			best.startup = best.total
			return best
		}
	}
	if s.inOrder == nil || n.Rel.Local() || s.avoid.IndexScan {
		return best
	}
	if base.Expected > 0 { // a sort reads all rows
		c := *base
		c.Expected = 0
		best.node = &c
	}
	unordered := best
	unordered.node = base
	readsAll := base.Access == nil && len(base.Union) == 0 && !best.remote()
	for _, a := range s.orderedAccesses(n, want.order) {
		switch p, ok := s.orderedScan(unordered, a, want); {
		case !ok:
		case readsAll && s.readsOnlyWanted(n, a, want):
			best, readsAll = p, false
		default:
			best = s.cheaper(best, p, want)
		}
	}
	return best
}

// readsOnlyWanted reports whether an ordered access path reads a few wanted rows and no others. Reading the
// whole table can save little then, and loses without bound if its statistics mislead, as those of a job
// queue do: they count neither its backlog nor its deleted rows.
func (s *search) readsOnlyWanted(n *ir.Scan, a *ir.Access, want demand) bool {
	if want.bound == nil || want.rows > expectedMax || len(ir.AccessNotesOf(a).Sorted) < len(want.order) {
		return false
	}
	by := *n
	by.Access = a
	return (s.inOrder(n.Rel, a.Index) == 1 || n.Rel.Placement.Ordered) && !slices.ContainsFunc(ir.Conjuncts(n.Filter), func(c ir.Expr) bool {
		return !ir.AnsweredByAccess(&by, c) && (ir.AccessNotesOf(a).Partial == nil || !ir.Implied(c, ir.AccessNotesOf(a).Partial))
	})
}

// orderedAccesses returns the access paths that deliver the leading keys of an order.
func (s *search) orderedAccesses(scan *ir.Scan, keys []ir.SortKey) (out []*ir.Access) {
	indexes := s.indexes(scan.Rel)
	nums, exprs := numberKeys(scan, indexes)
	terms := ir.KeyTermsOf(scan, exprs)
	for _, cond := range ir.Conjuncts(scan.Filter) {
		if or, ok := cond.(*ir.Or); ok {
			terms.AddOutermost(scan, or)
		}
	}
	for i, x := range indexes {
		part, ok := x.covers(scan)
		if !ok {
			continue
		}
		a, _ := tryIndex(scan.Rel, x.Index, nums[i], terms)
		if a == nil {
			a = &ir.Access{Index: x.Index}
		}
		ir.AccessNotesOf(a).Partial, a.Like = part, nil // without its pattern it may turn out to be of no use
		if ir.AccessNotesOf(a).Sorted = keys[:leadingSortKeys(a, scan, nums[i], keys, exprs)]; len(ir.AccessNotesOf(a).Sorted) == 0 {
			continue
		}
		if at := len(a.Prefix); at < len(nums[i]) {
			a.NotNull = terms.NotNull[nums[i][at]]
		}
		out = append(out, a)
	}
	return out
}

// orderedScan returns the path that reads a table in the order of an index. If that order holds only
// within each unit, the scan has to know how many rows are wanted, and a sort follows.
func (s *search) orderedScan(base path, a *ir.Access, want demand) (p path, ok bool) {
	scan, keys := base.node.(*ir.Scan), ir.AccessNotesOf(a).Sorted
	by := func(a ir.Access) *ir.Scan {
		c := *scan
		c.Access, c.Union, c.Reach = &a, nil, nil
		return &c
	}
	first := func(count ir.Expr) ir.Node {
		c := *a
		c.First, ir.AccessNotesOf(&c).Sorted = count, nil
		out := by(c)
		if count == nil {
			*out = *scan
		}
		out.Expected = 0
		return out
	}
	p, p.sorted = base, len(keys)
	p.startup, p.total = s.scanCost(scan, a)
	parts := float64(s.inOrder(scan.Rel, a.Index))
	if parts > 1 {
		if hasShardKey(a, scan.Rel, 1) {
			parts = 1
		} else if want.bound == nil && !want.few(p.rows) {
			return p, false
		}
		if math.IsInf(want.rows, 1) {
			return p, false
		}
		switch {
		case parts == 1 || !scan.Rel.Placement.Ordered || !s.analyzed(scan):
			p.startup, p.total = p.startup+parts*costSeek, p.total+parts*costSeek
		case !ir.CoveredBy(scan, a): // the key's entries have the order, and each leads to a row
			p.total += s.rowsFound(scan, a) * costFetch
		}
	}
	switch {
	case p.remote():
	case s.inOrder(scan.Rel, a.Index) == 1:
		p.node = by(*a)
	case want.bound != nil && len(keys) == len(want.order):
		p.startup = p.cost(want.rows)
		p.node, p.total, p.rows, p.sorted = first(want.bound), p.startup, min(p.rows, max(want.rows, 1)), 0
	default:
		p.node = paged(keys, pageSizes(path{total: 1}, want), first)
	}
	return p, true
}

// hasShardKey reports whether an access path has up to so many values for each column of the shard key.
func hasShardKey(a *ir.Access, rel *catalog.Relation, values int) bool {
	found := 0
	for i, k := range a.Prefix {
		if slices.Contains(rel.Placement.KeyColumns, a.Index.Keys[i].Column) && (k.Array == nil || values > 1) && len(k.Values) <= values {
			found++
		}
	}
	return ir.HashPlaced(rel) && found == len(rel.Placement.KeyColumns)
}

// leadingSortKeys is of how many of the sort keys the rows of an access path come in the order, be it
// that it is read backward.
func leadingSortKeys(a *ir.Access, n *ir.Scan, nums []int16, keys []ir.SortKey, exprs []ir.IndexedExpr) int {
	for i := len(keys); i > 0; i-- {
		backward, ok := accessOrder(a, n, nums, keys[:i], exprs)
		if ok {
			a.Backward = backward
			return i
		}
	}
	return 0
}

// accessOrder tells whether the rows of an access path, by an index whose keys have these numbers,
// come in the order of sort keys, or do so when it is read backward.
func accessOrder(a *ir.Access, n *ir.Scan, nums []int16, keys []ir.SortKey, exprs []ir.IndexedExpr) (backward, ok bool) {
	fixed := make(map[int16]bool) // keys of which the path finds one value
	for i, k := range a.Prefix {
		fixed[nums[i]] = k.Null || k.Array == nil && len(k.Values) == 1
	}
	at, begun := 0, false
	for _, k := range keys {
		if !ir.ReadsColumn(k.Expr) {
			continue
		}
		num, notNull := keyNumberOf(n, k.Expr, exprs)
		if num == 0 || k.Expr.Type().OID == types.JSONBOID {
			return false, false
		}
		if fixed[num] {
			continue
		}
		for at < len(nums) && fixed[nums[at]] {
			at++
		}
		if at == len(nums) { // there are no two rows of one primary key
			return backward, a.Index == n.Rel.PrimaryKey
		}
		x := a.Index.Keys[at]
		against := k.Desc != x.Desc
		nulls := notNull || (k.NullsFirst != x.NullsFirst) == against
		if nums[at] != num || !nulls || begun && against != backward {
			return false, false
		}
		backward, begun = against, true
		at++
	}
	return backward, true
}

// keyNumberOf is the number of a column or indexed expression, see numbersOf; 0 for another.
func keyNumberOf(s *ir.Scan, e ir.Expr, exprs []ir.IndexedExpr) (num int16, notNull bool) {
	e = ir.Unrelabel(e)
	if c, ok := e.(*ir.Column); ok {
		if s.Attrs[c.Index] < 0 {
			return 0, false
		}
		col := s.Rel.Columns[s.Attrs[c.Index]]
		return col.Num, col.NotNull
	}
	key := ir.Key(e)
	for _, x := range exprs {
		if x.Key == key {
			return x.Num, false
		}
	}
	return 0, false
}
