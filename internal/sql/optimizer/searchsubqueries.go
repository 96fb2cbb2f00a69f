package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// A subquery stays above its table's scan, so a search would over-fetch for it. One that only looks into its own row, as
// over the members of a list, can be part of the search's filter instead, and an order may serve it. It enters the scan
// after the access path is chosen, and only in a plan that runs where the rows are.

// searchThrough returns the path of a filter as a search that tests the condition itself. ok is false if there is none.
// share is the part of the scan's rows that pass.
func (s *search) searchThrough(n *ir.Filter, want demand, share float64) (_ path, ok bool) {
	scan, ok := n.Input.(*ir.Scan)
	bounded := want.bound != nil && len(want.order) > 0
	if !ok || s.spread || !bounded || !hasOnlyRowSubqueries(n.Cond) {
		return path{}, false
	}
	p := s.scan(scan, want)
	found, ok := p.node.(*ir.Scan)
	if !ok || found.Nearest == nil {
		return path{}, false
	}
	filtered, by, cond := *found, *found.Nearest, n.Cond
	if found.Filter != nil { // it may be a policy
		cond = &ir.Case{Whens: []ir.When{{Cond: found.Filter, Result: cond}}, Typ: ir.BoolType}
	}
	filtered.Filter, filtered.Nearest = ir.Conjoin(append(slices.Clip(ir.Conjuncts(found.Filter)), cond)), &by
	by.Filtered, by.Share = true, by.Share*share
	by.Shape = shapeOfSearch(&filtered, &by)
	p.node = &filtered
	return p, true
}

func hasOnlyRowSubqueries(cond ir.Expr) bool {
	return ir.HasSubPlan(cond) && ir.PushableCondition(ir.WithoutOuter(cond))
}

// testsRowSubqueries reports whether a path's plan is a result of searchThrough, below projections.
func testsRowSubqueries(n ir.Node) bool {
	scan, ok := belowProjects(n).(*ir.Scan)
	return ok && scan.Filter != nil && ir.HasSubPlan(scan.Filter)
}
