package optimizer

import "github.com/heliosdb/helios/internal/sql/ir"

// union gives a scan an index for each arm of a condition a OR b, where all of them together
// cost less than least: rows are then found by one after the other.
func (e *estimator) union(s *ir.Scan, least float64) *ir.Scan {
	if s.Rel.Local() || e.avoid.BitmapScan {
		return s
	}
	best := s
	for _, c := range ir.Conjuncts(s.Filter) {
		or, ok := c.(*ir.Or)
		if !ok {
			continue
		}
		if arms, cost := e.arms(s, or); arms != nil && cost < least {
			u := *s
			u.Access, u.Union, least = nil, arms, cost
			best = &u
		}
	}
	return best
}

// arms finds an access path for each arm of a condition; nil when one has none.
func (e *estimator) arms(s *ir.Scan, or *ir.Or) (arms []*ir.Access, cost float64) {
	for _, arm := range or.Args {
		if ir.Immovable(arm) {
			return nil, 0
		}
		one := *s
		one.Access, one.Filter = nil, arm
		found, ok := e.byIndex(&one).(*ir.Scan)
		if !ok || found.Access == nil {
			return nil, 0
		}
		ir.AccessNotesOf(found.Access).Arm = arm
		_, total := e.scanCost(s, found.Access)
		arms, cost = append(arms, found.Access), cost+total
	}
	return arms, cost
}
