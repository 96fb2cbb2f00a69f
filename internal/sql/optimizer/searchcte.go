package optimizer

import "github.com/heliosdb/helios/internal/sql/ir"

// A vector search reads its table through a MATERIALIZED expression for two reasons: so that the expression's filter
// comes before the distance, which may fail for other rows, and so that no index makes the result approximate. Neither
// needs all its rows. If the search is the only reader, its conditions pass into the expression as into a security
// barrier. The sort follows them only if the table cannot be searched approximately.

// searchedCTEs returns the expressions that select from one table, and that only a search of that table reads, once.
func searchedCTEs(root ir.Node) (found map[*ir.CTE]*ir.Scan) {
	for sort, table := range searchSorts(root, nil) {
		ir.EachNode(sort.Input, func(n ir.Node) bool {
			if reader, ok := n.(*ir.CTEScan); ok && selectsFrom(reader.CTE, table) {
				put(&found, reader.CTE, table)
			}
			return true
		})
	}
	return found
}

func selectsFrom(c *ir.CTE, table *ir.Scan) bool {
	n := belowFilters(c.Plan)
	for barrier, ok := n.(*ir.Barrier); ok; barrier, ok = n.(*ir.Barrier) {
		n = belowFilters(barrier.Input)
	}
	return n == ir.Node(table) && c.Recursive == nil && ir.CTENotesOf(c).Readers == 1 && isPure(c.Plan)
}

// inlineExactSearches replaces such an expression by a barrier, if its table has no vector index or placement.
func (r *rewriter) inlineExactSearches(root ir.Node) ir.Node {
	inline := map[*ir.CTE]bool{}
	for c, table := range searchedCTEs(root) {
		if !searchable(table.Rel) && !table.Rel.Partitioned() {
			inline[c], r.barriers, c.Plan = true, true, &ir.Barrier{Input: c.Plan}
		}
	}
	if len(inline) == 0 {
		return root
	}
	return replaceCTEs(root, inline)
}

// filterSearchedCTEs moves the conditions on such an expression into it.
func (r *rewriter) filterSearchedCTEs(root ir.Node) ir.Node {
	searched := searchedCTEs(root)
	if len(searched) == 0 {
		return root
	}
	var rewrite func(ir.Node) ir.Node
	rewrite = func(n ir.Node) ir.Node {
		n = ir.WithInputs(n, rewrite)
		f, ok := n.(*ir.Filter)
		if !ok {
			return n
		}
		reader, ok := f.Input.(*ir.CTEScan)
		if !ok || searched[reader.CTE] == nil {
			return n
		}
		above, down := ir.SplitConds(ir.Conjuncts(f.Cond), func(e ir.Expr) bool { return ir.Immovable(e) || ir.HasOuter(e) })
		if len(down) > 0 {
			reader.CTE.Plan, r.barriers = push(r.budget, &ir.Barrier{Input: reader.CTE.Plan}, down), true
		}
		return filtered(reader, above)
	}
	return rewrite(root)
}
