package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// An approximate search for more rows may find one that a search for fewer has missed. Plain OFFSET
// would then shift all later rows, and the next page would repeat one. So all pages of one size are
// cut from one sequence: the rows of a search for one page, then the new rows of a search for ten
// pages, then those for a hundred. A missed row appears on a later page.

const (
	pageGrowth  = 10      // from one search to the next
	pageTiers   = 3       // searches of a fixed size; the last one is for all rows up to the page's end
	pageRowsMax = 1 << 20 // keeps the sizes from overflowing
)

// pages rewrites each approximate search with an OFFSET.
func (e *estimator) pages(n ir.Node) ir.Node {
	n = ir.WithInputs(n, e.pages)
	l, ok := n.(*ir.Limit)
	if !ok || l.Count == nil || l.Offset == nil || len(l.Ties) > 0 || ir.Immovable(ir.LimitBound(l)) {
		return n
	}
	s, ok := belowProjects(l.Input).(*ir.Sort)
	if !ok {
		return n
	}
	sizes := searchSizes(l)
	if len(sizes) < 2 || !ir.Repeatable(s) || ir.ReadsOuter(l) || !ownCTEs(s) {
		return n
	}
	searched := e.approximateScans(s.Input, s.Keys[0], ir.LimitBound(l))
	if len(searched) == 0 || slices.ContainsFunc(s.Cols(), func(c ir.Col) bool { return comparableType(c.Type).OID == 0 }) {
		return n
	}
	var sequence, rows ir.Node
	for _, size := range sizes {
		if rows = (&identifier{searched: searched}).rows(s.Input); rows == nil {
			return n
		}
		found := converted(&ir.Limit{Input: &ir.Sort{Input: rows, Keys: s.Keys}, Count: size}, func(i int) types.Type {
			return comparableType(rows.Cols()[i].Type)
		})
		if sequence != nil {
			found = &ir.SetOp{Op: "union", All: true, Left: sequence, Right: found, Columns: found.Cols()}
		}
		sequence = found
	}
	cut := converted(&ir.Limit{Input: &ir.Distinct{Input: sequence}, Count: l.Count, Offset: l.Offset}, func(i int) types.Type {
		return rows.Cols()[i].Type
	})
	page := ir.PassThrough(&ir.Sort{Input: cut, Keys: s.Keys})
	page.Exprs, page.Columns = page.Exprs[:len(s.Cols())], page.Columns[:len(s.Cols())]
	var replace func(ir.Node) ir.Node
	replace = func(n ir.Node) ir.Node {
		if n == ir.Node(s) {
			return page
		}
		return ir.WithInputs(n, replace)
	}
	return replace(l.Input)
}

// approximateScans returns the scans whose approximate searches give the first rows of a plan by a key.
func (e *estimator) approximateScans(n ir.Node, key ir.SortKey, bound ir.Expr) (found []*ir.Scan) {
	narrowed(n, key, func(rows ir.Node, key ir.SortKey) ir.Node {
		if scan, ok := rows.(*ir.Scan); !ok {
			for _, branch := range rows.Inputs() {
				found = append(found, e.approximateScans(branch, key, bound)...)
			}
		} else if search := e.nearest(scan, []ir.SortKey{key}, bound); search != nil && search.Approximate() {
			found = append(found, scan)
		}
		return rows
	})
	return found
}

// comparableType returns a type with an equality that holds all values of t exactly. Its OID is 0 if there is none.
func comparableType(t types.Type) types.Type {
	switch {
	case types.Comparable(t.OID):
		return t
	case !types.IsRow(t.OID): // json, the geometric types and the like read back from their text
		return types.T(types.TextOID)
	}
	return types.Type{}
}

// converted casts each column of a plan to the type for its position.
func converted(n ir.Node, typeOf func(int) types.Type) ir.Node {
	out, p := n, ir.PassThrough(n)
	for i, c := range p.Columns {
		if to := typeOf(i); to != c.Type {
			out, p.Exprs[i], p.Columns[i].Type = p, &ir.Cast{Arg: p.Exprs[i], Typ: to, Explicit: true}, to
		}
	}
	return out
}

// searchSizes returns the LIMITs of the searches that a page needs. With parameters those that turn out
// to be needless are 0. An OFFSET below half of the LIMIT skips a few rows, and is no page.
func searchSizes(l *ir.Limit) []ir.Expr {
	bigint, end := types.T(types.Int8OID), ir.LimitBound(l)
	number := func(n int64) ir.Expr { return &ir.Const{Value: types.Int(n), Typ: bigint} }
	sizes := []ir.Expr{l.Count}
	count, known := l.Count.(*ir.Const)
	if offset, ok := l.Offset.(*ir.Const); ok && (offset.Value.IsNull() || offset.Value.AsInt() < 1) || known && count.Value.IsNull() {
		return nil
	}
	if last, ok := end.(*ir.Const); ok && known {
		size, rows := count.Value.AsInt(), last.Value.AsInt()
		if size < 1 || size > pageRowsMax || rows-size < (size+1)/2 {
			return nil
		}
		for ; size < rows && len(sizes) < pageTiers; size *= pageGrowth {
			sizes = append(sizes, number(size*pageGrowth))
		}
		if size < rows {
			sizes = append(sizes, end)
		}
		return sizes
	}
	var size ir.Expr = &ir.MinMax{Least: true, Args: []ir.Expr{&ir.MinMax{Least: false, Args: []ir.Expr{l.Count, number(0)}, Typ: bigint}, number(pageRowsMax)}, Typ: bigint}
	for len(sizes) <= pageTiers {
		needed := ir.Operation(types.Int8OID, ">", end, size).(*ir.Call)
		needed.Typ = types.T(types.BoolOID)
		if size = ir.Operation(types.Int8OID, "*", size, number(pageGrowth)); len(sizes) == pageTiers {
			size = end
		}
		sizes = append(sizes, &ir.Case{Whens: []ir.When{{Cond: needed, Result: size}}, Else: number(0), Typ: bigint})
	}
	return sizes
}
