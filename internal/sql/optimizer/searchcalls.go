package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// A search of a table cannot evaluate a condition that is volatile, or that calls a function which only the
// router can run, as the access check of a policy does. Such a condition is tested on the table's rows in
// the order of their distance, page by page and once for each row, until enough have passed. The pages are
// approximate, so the rows that pass are sorted again.

// testedInOrder returns that plan for the first rows of a sort, or nil if the sort has no such condition
// over a searchable table.
func (s *search) testedInOrder(n *ir.Sort, want demand) ir.Node {
	if want.bound == nil || !s.hasLateCondition(n.Input) || s.searched(n.Input, n.Keys[0], true) == nil {
		return nil
	}
	rows := s.overCandidates(n.Input, n.Keys[0], want.rows)
	if rows == nil {
		return nil
	}
	first := &ir.Limit{Input: rows, Count: want.bound}
	if len(n.Keys) > 1 {
		first.Ties = n.Keys[:1]
	}
	return &ir.Sort{Input: first, Keys: n.Keys, Bound: want.bound}
}

// hasLateCondition reports whether a plan is a scan below projections, filters and fences, with a condition
// that a search cannot evaluate.
func (s *search) hasLateCondition(n ir.Node) bool {
	for late := false; ; n = n.Inputs()[0] {
		switch n := n.(type) {
		case *ir.Scan:
			return late || s.spread && ir.NeedsRouter(n.Filter)
		case *ir.Filter:
			late = late || ir.IsVolatile(n.Cond)
		case *ir.Project:
		case *ir.Limit:
			if !ir.IsFence(n) {
				return false
			}
		default:
			return false
		}
	}
}

// overCandidates returns a plan for which hasLateCondition holds, with its scan read in the order of a key.
func (s *search) overCandidates(n ir.Node, key ir.SortKey, wanted float64) ir.Node {
	switch n := n.(type) {
	case *ir.Scan:
		if !revealsNothing(key.Expr) { // the condition may be a policy
			return nil
		}
		late, early := ir.SplitConds(ir.Conjuncts(n.Filter), func(c ir.Expr) bool { return s.spread && ir.NeedsRouter(c) })
		scan := *n
		scan.Filter, scan.Gate = nil, nil
		return filtered(s.candidates(pushScan(&scan, early), key, wanted), late)
	case *ir.Project:
		key.Expr = ir.Substitute(key.Expr, n.Exprs)
	}
	in := s.overCandidates(n.Inputs()[0], key, wanted)
	if in == nil {
		return nil
	}
	return ir.WithInputs(s.subPlans(n), func(ir.Node) ir.Node { return in })
}

// candidateGrowth is the ratio between the sizes of two pages of candidates.
const candidateGrowth = 8

// candidates returns all rows of a scan, the nearest first.
func (s *search) candidates(scan ir.Node, key ir.SortKey, wanted float64) ir.Node {
	sorted, keys := sortedRows(scan, []ir.SortKey{key}, nil)
	out := &ir.Pages{Rest: s.best(sorted, allRows).node, Keys: keys, Approximate: true}
	size := int64(firstPageMin)
	for float64(size) < triedSpare*wanted && size < pageMax {
		size *= 2
	}
	for ; size <= pageMax; size *= candidateGrowth {
		count := ir.BigintConst(size)
		page := s.best(&ir.Limit{Input: sorted, Count: count}, allRows).node
		markOverFetch(page, count, float64(size)/max(wanted, 1))
		out.Pages, out.Sizes = append(out.Pages, page), append(out.Sizes, size)
	}
	return leadingColumns(out, len(scan.Cols()))
}

// markOverFetch sets KNN.OverFetch in the searches for count rows of a plan that has just been chosen.
func markOverFetch(n ir.Node, count ir.Expr, each float64) {
	ir.EachNode(n, func(n ir.Node) bool {
		if scan, ok := n.(*ir.Scan); ok && scan.Nearest != nil && sameExpr(scan.Nearest.K, count) {
			scan.Nearest.OverFetch = each
		}
		return true
	})
}

// revealsNothing reports whether a sort key may be evaluated for rows that a policy hides: it is a distance
// of vectors with declared dimensions, plus or minus constants, which no row can make fail.
func revealsNothing(key ir.Expr) bool {
	call, ok := key.(*ir.Call)
	switch {
	case !ir.ReadsColumn(key):
		return true
	case !ok || ir.RoutineOf(call.Fn) != nil:
		return false
	case distanceOps[call.Op]:
		return !slices.ContainsFunc(call.Args, func(v ir.Expr) bool { return ir.ReadsColumn(v) && v.Type().Mod <= 0 })
	}
	return (call.Op == "+" || call.Op == "-") && !slices.ContainsFunc(call.Args, func(x ir.Expr) bool { return !revealsNothing(x) })
}
