package optimizer

import . "github.com/heliosdb/helios/internal/sql/ir"

// inlineCTEs puts the plan of an expression that is read once in the place of its scan.
func inlineCTEs(n Node) Node {
	inline := make(map[*CTE]bool)
	EachNode(n, func(n Node) bool {
		if w, ok := n.(*With); ok {
			for _, c := range w.CTEs {
				inline[c] = inlinable(c)
			}
		}
		return true
	})
	var rewrite func(Node) Node
	rewrite = func(n Node) Node {
		switch n := n.(type) {
		case *CTEScan:
			if inline[n.CTE] {
				p := PassThrough(rewrite(n.CTE.Plan))
				p.Columns = n.Columns
				return p
			}
		case *With:
			var keep []*CTE
			for _, c := range n.CTEs {
				if !inline[c] {
					keep = append(keep, c)
				}
			}
			if len(keep) == 0 {
				return rewrite(n.Body)
			}
			return MapSubPlans(WithInputs(&With{CTEs: keep, Body: n.Body}, rewrite), rewrite)
		}
		return MapSubPlans(WithInputs(n, rewrite), rewrite)
	}
	return rewrite(n)
}

// inlinable tells whether a common table expression may be computed where it is read:
// once, without side effects, and without values of the frame it was written in.
func inlinable(c *CTE) bool {
	if c.Recursive != nil || c.Materialized == "yes" || CTENotesOf(c).Readers > 1 && (c.Materialized != "no" || !IsSmallPlan(c.Plan)) {
		return false
	}
	return Repeatable(c.Plan) && ReadOnly(c.Plan) && !ReadsOuter(c.Plan)
}
