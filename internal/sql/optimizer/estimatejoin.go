package optimizer

import "github.com/heliosdb/helios/internal/sql/ir"

// join estimates a join: its partners found by a hash table over the right side or, for few
// left rows, through an index.
func (e *estimator) join(n *ir.Join) Estimate {
	l, r := e.node(n.Left), e.node(n.Right)
	both := &ir.Join{Left: n.Left, Right: n.Right} // conditions read both rows
	share := e.selectivity(both, n.Cond)
	out := Estimate{Startup: l.Startup}
	if n.Lateral {
		out.Rows = l.Rows * r.Rows * share
		out.Total = l.Total + l.Rows*r.Total + out.Rows*costRow
		if n.Kind == ir.LeftJoin {
			out.Rows = max(out.Rows, l.Rows)
		}
		return out
	}
	matched := max(share, 0.5)
	var leftKeys, rightKeys []ir.Expr
	for _, k := range n.Keys {
		matched = min(matched, e.matched(n.Left, k.Left, n.Right, k.Right, r.Rows))
		leftKeys, rightKeys = append(leftKeys, k.Left), append(rightKeys, k.Right)
	}
	share /= max(e.groups(n.Left, leftKeys, l.Rows), e.groups(n.Right, rightKeys, r.Rows))
	pairs := l.Rows * r.Rows * share
	if out.Rows = l.Rows * joinFactor(n.Kind, r.Rows*share, matched); n.Kind == ir.RightJoin || n.Kind == ir.FullJoin {
		out.Rows = max(out.Rows, r.Rows)
	}
	cost := hashCost(l.Rows, r.Rows, pairs, len(n.Keys) > 0)
	out.Startup += r.Total + r.Rows*costRow
	out.Total = l.Total + r.Total + cost
	if n.Probe != nil && (l.Rows <= float64(n.Probes) || n.First > 0) {
		found := l.Total + l.Rows*e.node(n.Probe).Total
		if _, several := n.Probe.(*ir.Gather); several || n.Batched {
			found = l.Total + 2*costAsk + l.Rows*costOperator + pairs*(costTravel+costRow)
		}
		if found < out.Total || n.First > 0 {
			out.Startup, out.Total = l.Startup, min(found, out.Total)
		}
	}
	return out
}

// matched estimates the share of the values of a left key that occur among so many right rows.
func (e *estimator) matched(left ir.Node, leftKey ir.Expr, right ir.Node, rightKey ir.Expr, rows float64) float64 {
	ours := e.tableColumnOf(left, leftKey)
	if ours == nil {
		return 0.5
	}
	if theirs := e.tableColumnOf(right, rightKey); theirs != nil {
		rows = min(rows, e.distincts(theirs))
	}
	return min(1, rows/e.distincts(ours))
}

// unmatchedMin is the least share of left rows that an anti join is assumed to return. Nobody writes one
// who expects every row to match.
const unmatchedMin = 0.02

// joinFactor is how many rows a join returns for each left row, given the mean number of its partners
// and the share of left rows that have one.
func joinFactor(kind ir.JoinKind, partners, matched float64) float64 {
	switch kind {
	case ir.LeftJoin, ir.FullJoin:
		return max(partners, 1)
	case ir.SemiJoin:
		return min(partners, matched)
	case ir.AntiJoin:
		return max(1-min(partners, matched), unmatchedMin)
	}
	return partners
}

// hashCost is what joining costs besides the two sides; without keys each row of one meets
// each of the other.
func hashCost(left, right, pairs float64, keys bool) float64 {
	cost := right*costBuild + left*2*costOperator + pairs*costRow
	if !keys {
		cost += left * right * costOperator
	}
	return cost
}
