package optimizer

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// offsetMin is the least OFFSET for which finding the keys of a page first is considered.
const offsetMin = 100

// keysFirst returns a plan for a page of one table that sorts and skips only primary keys, which an index
// may have, and then looks up the rows of the page. It returns nil if that does not apply.
func keysFirst(w *ir.Budget, n *ir.Limit, sizes SizeClasses) ir.Node {
	sort, ok := n.Input.(*ir.Sort)
	offset := sizes.assumed(n).Offset
	if _, known := offset.(*ir.Const); !ok || !known || rowCount(offset, 0) < offsetMin || n.Count == nil || len(n.Ties) > 0 {
		return nil
	}
	scan, ok := belowProjects(sort.Input).(*ir.Scan)
	if !ok || scan.Rel.Local() || scan.Rel.PrimaryKey.Hidden || !replayable(sort.Input) || ir.ReadsOuter(n) || hasSubPlans(sort.Input) {
		return nil
	}
	width := len(sort.Cols())
	page := ir.PassThrough(ir.LimitOver(n, &ir.Sort{Input: (&identifier{}).rows(sort.Input), Keys: sort.Keys}))
	page.Exprs, page.Columns = page.Exprs[width:], page.Columns[width:]
	rows := (&identifier{}).rows(sort.Input)
	join := &ir.Join{Left: page, Right: rows, Columns: slices.Concat(page.Columns, rows.Cols())}
	for i, c := range page.Columns {
		eq, _, err := builtin.ResolveOperator("=", c.Type.OID, c.Type.OID)
		if err != nil || !ir.KeyPreserves(c.Type) {
			return nil
		}
		join.Keys = append(join.Keys, ir.JoinKey{Left: &ir.Column{Index: i, Typ: c.Type, Name: c.Name}, Right: &ir.Column{Index: width + i, Typ: c.Type, Name: c.Name}, Eq: eq.Fn})
	}
	out := ir.PassThrough(join)
	out.Exprs, out.Columns = out.Exprs[len(page.Exprs):][:width], sort.Cols()
	return pruneRoot(w, &ir.Sort{Input: out, Keys: sort.Keys})
}

func hasSubPlans(n ir.Node) (found bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		ir.EachSubPlan(n, func(*ir.SubPlan) { found = true })
		return !found
	})
	return found
}

// sharedBoundMin is from how many first rows on each shard is asked for only a part of them at first.
const sharedBoundMin = 1024

// inShares returns the first rows of a path on all shards, which has at least the first demanded key. Rows that are
// placed by a hash come from a shard in proportion to its slots, so the largest share of the bound plus four
// standard deviations is nearly always enough from each.
func inShares(p path, want demand, largestShare func() float64) path {
	bound := int64(0)
	if c, known := want.bound.(*ir.Const); known && !c.Value.IsNull() {
		bound = c.Value.AsInt()
	} else if !known && want.bound != nil && want.rows <= sizeClassMax { // the size class of a parameter
		bound = int64(want.rows)
	}
	if bound < sharedBoundMin || p.group == 0 || p.sorted == 0 || ir.ReadsOuter(p.node) || !replayable(p.node) {
		return p
	}
	n, share := p.node, 0.5
	if largestShare != nil {
		share = cmp.Or(largestShare(), share)
	}
	mean := share * float64(bound)
	first := mean + 4*math.Sqrt(mean*(1-share))
	if first >= float64(bound) {
		return p
	}
	p.sorted = len(want.order)
	p.node = paged(want.order, []int64{int64(first), bound}, func(ir.Expr) ir.Node { return n })
	return p.arrived()
}

// deferring returns keysFirst of a limit, unless the limit is that of such a plan.
func (s *search) deferring(n *ir.Limit) ir.Node {
	if sort, ok := n.Input.(*ir.Sort); !ok || s.keyPages[n.Offset] || s.avoid.IndexScan || s.avoid.NestLoop || !s.analyzed(sort) {
		return nil
	}
	out := keysFirst(s.budget, n, s.sizes)
	if out != nil {
		put(&s.keyPages, n.Offset, true)
	}
	return out
}
