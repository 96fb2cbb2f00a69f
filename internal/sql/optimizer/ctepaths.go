package optimizer

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// cte returns the plan's own copy of a common table expression.
func (s *search) cte(c *ir.CTE) *ir.CTE {
	if own, ok := s.ctes[c]; ok {
		return own
	}
	own := new(*c)
	put(&s.ctes, c, own)
	own.Plan = s.best(c.Plan, allRows).node
	if c.Recursive != nil {
		own.Recursive = s.best(c.Recursive, allRows).node
	}
	return own
}

// cteScan notes how many rows the consumer of a scan wants. No order passes into the expression.
func (s *search) cteScan(n *ir.CTEScan, want demand) path {
	x, out := s.node(n), &ir.CTEScan{CTE: s.cte(n.CTE), Alias: n.Alias, Columns: n.Columns}
	if len(want.order) == 0 && !math.IsInf(want.rows, 1) {
		put(&s.cteRows, out, want.rows)
	}
	return local(out, x.Rows, 0, x.Total)
}

func (s *search) with(n *ir.With, want demand) path {
	out := &ir.With{}
	for _, c := range n.CTEs {
		out.CTEs = append(out.CTEs, s.cte(c))
	}
	p := s.pull(s.best(n.Body, want), want)
	out.Body, p.node = p.node, out
	if len(s.cteRows) > 0 && ir.Repeatable(s.root) {
		s.fillLazily(n, out)
	}
	return p
}

// fillLazily plans the expressions of which all readers want only the first rows for the most that one wants.
// out is the plan for n. The statement must have no effects: they could reach a row that is computed late,
// and would depend on how many rows a batch has.
func (s *search) fillLazily(n, out *ir.With) {
	wanted := map[*ir.CTE]float64{}
	note := func(reader ir.Node) {
		ir.EachNode(reader, func(x ir.Node) bool {
			if scan, ok := x.(*ir.CTEScan); ok {
				rows, few := s.cteRows[scan]
				if !few {
					rows = allRows.rows
				}
				wanted[scan.CTE] = max(wanted[scan.CTE], rows, 1)
			}
			return s.budget.Live()
		})
	}
	note(out.Body)
	for i, own := range slices.Backward(out.CTEs) { // each reads only earlier ones
		if rows, read := wanted[own]; read && own.Recursive == nil {
			want := demand{rows: rows}
			own.Plan, own.Lazy = s.pull(s.best(n.CTEs[i].Plan, want), want).node, !math.IsInf(rows, 1)
		}
		note(own.Plan)
		note(own.Recursive)
	}
}
