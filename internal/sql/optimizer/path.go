package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// demand is what a consumer wants of a plan. It flows down from LIMIT, EXISTS and cursors.
type demand struct {
	// order is the order in which the consumer reads. A path need not deliver it.
	order []ir.SortKey
	// rows estimates how many rows the consumer reads; it is infinite for all.
	rows float64
	// bound, when set, guarantees that the consumer reads no more than this many of the first rows
	// in order, so a path may omit the others.
	bound ir.Expr
}

var allRows = demand{rows: math.Inf(1)}

// few reports whether the consumer stops well before the last of so many rows.
func (d demand) few(rows float64) bool { return d.rows < rows/2 }

// through returns the demand on an operator's input. f maps a sort key to the input's row, or returns
// nil if it cannot; the order ends before that key.
func (d demand) through(f func(ir.Expr) ir.Expr) demand {
	out := demand{rows: d.rows, bound: d.bound}
	for _, k := range d.order {
		if k.Expr = f(k.Expr); k.Expr == nil {
			if len(out.order) == 0 {
				return allRows
			}
			out.bound = nil
			break
		}
		out.order = append(out.order, k)
	}
	return out
}

// where keeps the leading sort keys that satisfy ok.
func (d demand) where(ok func(ir.Expr) bool) demand {
	return d.through(func(e ir.Expr) ir.Expr {
		if ok(e) {
			return e
		}
		return nil
	})
}

// filtered returns the demand on the input of an operator that passes a share of its rows. Sort keys
// are then evaluated for rows that the operator rejects, so they must be leakproof.
func (d demand) filtered(share float64) demand {
	d = d.where(ir.Leakproof)
	d.rows, d.bound = d.rows/max(share, 1e-9), nil
	return d
}

// path is one way to produce the rows of a plan.
type path struct {
	part           // the plan, and where its rows are
	rows           float64
	startup, total float64 // the costs of the first row and of all rows
	// sorted is how many leading keys of the demanded order the path delivers. The plan of a path on
	// the shards says nothing of it: shards choose their own indexes, and pull asks for the order.
	sorted int
}

// local returns a path for a plan that runs where the statement does.
func local(n ir.Node, rows, startup, total float64) path {
	return path{part: part{node: n, site: router}, rows: rows, startup: startup, total: total}
}

// cost is the cost of the first rows.
func (p path) cost(rows float64) float64 { return p.costOfShare(rows / max(p.rows, 1)) }

func (p path) costOfShare(share float64) float64 {
	return p.startup + (p.total-p.startup)*min(1, share)
}

// arrived returns the path with the cost of bringing its rows to the router.
func (p path) arrived() path {
	if p.remote() {
		p.startup += costAsk
		p.total += costAsk + p.rows*costTravel
		p.part = part{node: p.node, site: router}
	}
	return p
}

// sortCost is the cost of sorting rows of which the first kept are wanted.
func sortCost(rows, kept float64) float64 {
	return 2 * costOperator * rows * math.Log2(max(min(rows, 2*kept), 2))
}

// withSortCost returns p with the cost of completing the demanded order.
func (s *search) withSortCost(p path, want demand) path {
	switch {
	case p.sorted == len(want.order):
	case p.sorted == 0:
		p.startup = p.total + sortCost(p.rows, want.rows)
		p.total = p.startup + p.rows*costOperator
	default: // an incremental sort reads one group of peers ahead
		peers := p.rows / s.groups(p.node, keyExprs(want.order[:p.sorted]), p.rows)
		p.startup = p.cost(peers) + sortCost(peers, want.rows)
		p.total = max(p.startup, p.total+sortCost(p.rows, peers))
	}
	p.sorted = len(want.order)
	return p
}

// price is what the consumer pays for a path, including the sort and the transfer that remain.
func (s *search) price(p path, want demand) float64 {
	return s.withSortCost(p, want).arrived().cost(want.rows)
}

// cheaper returns the path with the lower price, a if they are equal.
func (s *search) cheaper(a, b path, want demand) path {
	if s.price(b, want) < s.price(a, want) {
		return b
	}
	return a
}

// enforce returns p sorted by at least the first demanded key, so that operators above it can stop
// early.
func (s *search) enforce(p path, want demand) path {
	if p.sorted == len(want.order) || p.sorted > 0 && want.bound == nil {
		return p
	}
	n := p.node
	p = s.withSortCost(p, want)
	switch {
	case p.remote():
	case want.bound == nil && want.few(p.rows) && !s.spread && replayable(n):
		p.node = paged(want.order, pageSizes(p, want), func(ir.Expr) ir.Node { return n })
	default:
		p.node = firstRows(n, want.order, want.bound)
	}
	return p
}

// pull brings the rows of a path on the shards to the router, in the order that the path promises.
// The shards are asked for no more rows than the consumer is likely to read.
func (s *search) pull(p path, want demand) path {
	if !p.remote() {
		return p
	}
	n, keys := p.node, want.order[:p.sorted]
	switch {
	case len(keys) == 0 && len(want.order) > 0:
	case want.bound != nil:
		p = s.withSortCost(p, want)
		p.node = firstRows(n, want.order, want.bound)
	case want.few(p.rows) && !ir.ReadsOuter(n) && replayable(n):
		p.node = paged(keys, pageSizes(p, want), func(ir.Expr) ir.Node { return n })
	default:
		p.node = firstRows(n, keys, nil)
	}
	return p.arrived()
}

// Page sizes are powers of two or three quarters of one, so that few fragments reach the shards' plan caches.
const (
	firstPageMin = 16
	pageFactor   = 4
	pageMax      = 8192
	pagesMax     = 4
)

// pageSizes returns the limits of the pages of a path. Where the first row costs most of the total, as
// for a sort, there is one generous page.
func pageSizes(p path, want demand) []int64 {
	size := int64(firstPageMin)
	if p.site == allShards { // each shard returns a page, and they are merged
		size, want.rows = size/2, max(min(want.rows/2, 2*firstPageMin), want.rows/typicalShards)
	}
	for float64(size) <= want.rows && size < pageMax {
		size *= 2
	}
	if size > 4*firstPageMin && want.rows < 0.8*float64(size) { // estimates have a margin
		size = size / 4 * 3
	}
	if p.startup > p.total/2 {
		return []int64{min(pageFactor*pageFactor*size, pageMax)}
	}
	sizes := []int64{size}
	for len(sizes) < pagesMax && size < pageMax {
		size = min(size*pageFactor, pageMax)
		sizes = append(sizes, size)
	}
	return sizes
}

// paged returns a Pages over the plan that source returns for each limit, and for nil.
func paged(keys []ir.SortKey, sizes []int64, source func(count ir.Expr) ir.Node) ir.Node {
	all := source(nil)
	out := &ir.Pages{Sizes: sizes}
	out.Rest, out.Keys = sortedRows(all, keys, nil)
	for _, size := range sizes {
		count := ir.BigintConst(size)
		page, _ := sortedRows(source(count), keys, count)
		out.Pages = append(out.Pages, page)
	}
	return leadingColumns(out, len(all.Cols()))
}

// firstRows returns the first count rows of n in the order of keys, or all if count is nil.
func firstRows(n ir.Node, keys []ir.SortKey, count ir.Expr) ir.Node {
	out, _ := sortedRows(n, keys, count)
	return leadingColumns(out, len(n.Cols()))
}

// sortedRows is firstRows with a further column for each computed key, because the router merges by
// columns. It returns the keys over that row.
func sortedRows(n ir.Node, keys []ir.SortKey, count ir.Expr) (ir.Node, []ir.SortKey) {
	keys = slices.Clone(keys)
	wide := ir.PassThrough(n)
	for i, k := range keys {
		if _, ok := k.Expr.(*ir.Column); !ok {
			keys[i].Expr = &ir.Column{Index: len(wide.Exprs), Typ: k.Expr.Type(), Name: "key"}
			wide.Exprs, wide.Columns = append(wide.Exprs, k.Expr), append(wide.Columns, ir.Col{Name: "key", Type: k.Expr.Type()})
		}
	}
	if len(wide.Exprs) > len(n.Cols()) {
		n = wide
	}
	if len(keys) > 0 {
		n = &ir.Sort{Input: n, Keys: keys, Bound: count}
	}
	if count != nil {
		n = &ir.Limit{Input: n, Count: count}
	}
	return n, keys
}

func leadingColumns(n ir.Node, width int) ir.Node {
	if len(n.Cols()) == width {
		return n
	}
	out := ir.PassThrough(n)
	out.Exprs, out.Columns = out.Exprs[:width], out.Columns[:width]
	return out
}

func keyExprs(keys []ir.SortKey) []ir.Expr {
	out := make([]ir.Expr, len(keys))
	for i, k := range keys {
		out[i] = k.Expr
	}
	return out
}

// heightMax is the height of the plans that the search may copy. It bounds the growth of plans in which
// copies contain copies.
const heightMax = 6

// copyable reports whether a plan may appear, and run, more than once in the final plan.
func copyable(n ir.Node) bool { return lowerThan(n, heightMax) && ir.Repeatable(n) }

// probeable reports whether a lookup may copy a plan. The search plans each sub-plan once, and the copy shares
// it, so sub-plans add to the plan's size but not to its height. Nested policies make deep ones.
func probeable(n ir.Node) bool {
	return copyable(n) || ir.IsSmallPlan(n) && ir.Repeatable(n) && fitsHeight(n, heightMax, func(int) int { return heightMax })
}

// lowerThan reports whether a plan has at most so many levels. Projections and UNION ALL do not count.
func lowerThan(n ir.Node, height int) bool {
	return fitsHeight(n, height, func(left int) int { return left - 2 })
}

// fitsHeight is lowerThan, where nested returns the levels that a sub-plan may have if so many are left.
func fitsHeight(n ir.Node, height int, nested func(left int) int) bool {
	switch n := n.(type) {
	case *ir.With, *ir.Pages, *ir.Widen:
		return false
	case *ir.Project:
	case *ir.SetOp:
		if !ir.IsUnionAll(n) {
			height--
		}
	default:
		height--
	}
	ok := height >= 0
	ir.EachSubPlan(n, func(s *ir.SubPlan) { ok = ok && fitsHeight(s.Plan, nested(height), nested) })
	return ok && !slices.ContainsFunc(n.Inputs(), func(in ir.Node) bool { return !fitsHeight(in, height, nested) })
}

// replayable reports whether every run of a plan at one snapshot returns the same rows, byte for byte,
// whichever indexes it uses. A limit may choose among peers, and a sum of floats depends on their order.
func replayable(n ir.Node) bool {
	ok := copyable(n)
	ir.EachNode(n, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Scan:
			ok = ok && !n.Rel.Local() && n.Nearest == nil && n.Reach == nil
		case *ir.Limit:
			ok = ok && ir.IsFence(n)
		case *ir.SetOp:
			ok = ok && ir.IsUnionAll(n)
		case *ir.Project, *ir.Filter, *ir.Join, *ir.Sort:
		default:
			ok = false
		}
		return ok
	})
	return ok
}
