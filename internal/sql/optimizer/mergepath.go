package optimizer

import "github.com/heliosdb/helios/internal/sql/ir"

// tryMerge makes a step of a pipeline a merge join if that is cheaper. order is the pipeline's first sort
// key, over the region's columns. The right leaf has to deliver its join key in the same order, and the
// join then reads as large a share of it as of the pipeline.
//
// A router merges no joins: its lookups cost one round trip for a batch, as does a page of the right side.
func (r *region) tryMerge(j *joined, order ir.SortKey, share float64) {
	if r.spread || r.avoid.MergeJoin || r.avoid.HashJoin || j.lookup != nil && j.lookup.args != nil {
		return
	}
	keys, _, _ := r.condsOf(j.left.set, j.right.set)
	l := &r.leaves[j.right.set.first()]
	for i, k := range keys {
		if !sortsAlike(k.Left, k.Right) || !r.equal(k.Left, order.Expr) {
			continue
		}
		by := ir.MergeOrder{Key: i, Desc: order.Desc, NullsFirst: order.NullsFirst}
		right := r.search.best(l.node, demand{order: sideOrder(by, ir.ShiftColumns(k.Right, -l.from)), rows: max(1, share*l.whole.rows)})
		p := j.left.path
		p.startup += right.startup
		p.total += right.total + (j.left.rows+right.rows)*costOperator + j.rows*costRow
		if right.sorted > 0 && p.costOfShare(share) < j.costOfShare(share) {
			j.startup, j.total, j.merge, j.looksUp = p.startup, p.total, &by, false
			j.right = &joined{path: right, set: j.right.set}
		}
		return
	}
}

// equal reports whether two columns of the region are the same, or an inner join equates them.
func (r *region) equal(a, b ir.Expr) bool {
	for i := range r.conds {
		x, y, ok := r.equated(&r.conds[i])
		if ok && (sameExpr(a, x) && sameExpr(b, y) || sameExpr(a, y) && sameExpr(b, x)) {
			return true
		}
	}
	return sameExpr(a, b)
}

// proveMerge sets Merge if both inputs are certain to have the order that the search has arranged.
func proveMerge(n *ir.Join) {
	m := ir.JoinNotesOf(n).WantsMerge
	if n.Merge = nil; m == nil || m.Key >= len(n.Keys) {
		return
	}
	if k := n.Keys[m.Key]; sortsAlike(k.Left, k.Right) && sortedBy(n.Left, sideOrder(*m, k.Left)) > 0 && sortedBy(n.Right, sideOrder(*m, k.Right)) > 0 {
		n.Merge = m
	}
}

// sideOrder returns the order over one side's row, given that side's operand of the key.
func sideOrder(m ir.MergeOrder, side ir.Expr) []ir.SortKey {
	return []ir.SortKey{{Expr: side, Desc: m.Desc, NullsFirst: m.NullsFirst}}
}
