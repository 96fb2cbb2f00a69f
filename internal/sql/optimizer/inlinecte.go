package optimizer

import "github.com/heliosdb/helios/internal/sql/ir"

// inlineCTEs puts the plan of an expression that is read once in the place of its scan.
func inlineCTEs(n ir.Node) ir.Node {
	inline := make(map[*ir.CTE]bool)
	ir.EachNode(n, func(n ir.Node) bool {
		if w, ok := n.(*ir.With); ok {
			for _, c := range w.CTEs {
				inline[c] = inlinable(c)
			}
		}
		return true
	})
	return replaceCTEs(n, inline)
}

// replaceCTEs puts the plans of some expressions in the place of their scans.
func replaceCTEs(n ir.Node, inline map[*ir.CTE]bool) ir.Node {
	var rewrite func(ir.Node) ir.Node
	rewrite = func(n ir.Node) ir.Node {
		switch n := n.(type) {
		case *ir.CTEScan:
			if inline[n.CTE] {
				p := ir.PassThrough(rewrite(n.CTE.Plan))
				p.Columns = n.Columns
				return p
			}
		case *ir.With:
			var keep []*ir.CTE
			for _, c := range n.CTEs {
				if !inline[c] {
					keep = append(keep, c)
				}
			}
			if len(keep) == 0 {
				return rewrite(n.Body)
			}
			return ir.MapSubPlans(ir.WithInputs(&ir.With{CTEs: keep, Body: n.Body}, rewrite), rewrite)
		}
		return ir.MapSubPlans(ir.WithInputs(n, rewrite), rewrite)
	}
	return rewrite(n)
}

// inlinable tells whether a common table expression may be computed where it is read:
// once, without side effects, and without values of the frame it was written in.
func inlinable(c *ir.CTE) bool {
	if c.Recursive != nil || c.Materialized == "yes" || ir.CTENotesOf(c).Readers > 1 && (c.Materialized != "no" || !ir.IsSmallPlan(c.Plan)) {
		return false
	}
	return isPure(c.Plan)
}

// isPure reports whether a plan has no effects, and returns the same rows wherever it runs in its statement.
func isPure(n ir.Node) bool { return ir.Repeatable(n) && ir.ReadOnly(n) && !ir.ReadsOuter(n) }
