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
	if len(sizes) < 2 || !e.pageable(s, l) {
		return n
	}
	rows := withPrimaryKey(s.Input)
	var sequence ir.Node = &ir.Limit{Input: &ir.Sort{Input: rows, Keys: s.Keys}, Count: sizes[0]}
	for _, size := range sizes[1:] {
		more := &ir.Limit{Input: &ir.Sort{Input: withPrimaryKey(s.Input), Keys: s.Keys}, Count: size}
		sequence = &ir.SetOp{Op: "union", All: true, Left: sequence, Right: more, Columns: rows.Cols()}
	}
	page := ir.PassThrough(&ir.Sort{Input: &ir.Limit{Input: &ir.Distinct{Input: sequence}, Count: l.Count, Offset: l.Offset}, Keys: s.Keys})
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

// pageable reports whether a sort is an approximate search that can run several times.
func (e *estimator) pageable(s *ir.Sort, l *ir.Limit) bool {
	key, in := s.Keys[0], s.Input
	for p, ok := in.(*ir.Project); ok && !ir.Swells(key.Expr, p.Exprs); p, ok = in.(*ir.Project) {
		key.Expr, in = ir.Substitute(key.Expr, p.Exprs), p.Input
	}
	scan, ok := in.(*ir.Scan)
	if !ok {
		return false
	}
	if scan = e.nearest(scan, []ir.SortKey{key}, ir.LimitBound(l)); scan == nil || !scan.Approximate() || len(ir.KeyPositions(scan.Rel)) == 0 {
		return false
	}
	incomparable := func(c ir.Col) bool { return !types.Comparable(c.Type.OID) }
	return ir.Repeatable(s) && !ir.ReadsOuter(l) && ownCTEs(s) && !slices.ContainsFunc(s.Cols(), incomparable)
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

// withPrimaryKey copies projections over a scan, with the primary key as their last columns.
func withPrimaryKey(n ir.Node) *ir.Project {
	if p, ok := n.(*ir.Project); ok {
		in := withPrimaryKey(p.Input)
		out := &ir.Project{Input: in, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}
		for i := len(p.Input.Cols()); i < len(in.Columns); i++ {
			c := in.Columns[i]
			out.Exprs, out.Columns = append(out.Exprs, &ir.Column{Index: i, Typ: c.Type, Name: c.Name}), append(out.Columns, c)
		}
		return out
	}
	s := *n.(*ir.Scan)
	s.Attrs, s.Columns = slices.Clone(s.Attrs), slices.Clone(s.Columns)
	out := ir.PassThrough(&s)
	for _, attr := range ir.KeyPositions(s.Rel) {
		c := s.Rel.Columns[attr]
		col, at := ir.Col{Name: c.Name, Type: c.Type, Table: s.Rel.OID, Num: c.Num}, slices.Index(s.Attrs, attr)
		if at < 0 {
			at, s.Attrs, s.Columns = len(s.Attrs), append(s.Attrs, attr), append(s.Columns, col)
		}
		out.Exprs, out.Columns = append(out.Exprs, &ir.Column{Index: at, Typ: c.Type, Name: c.Name}), append(out.Columns, col)
	}
	return out
}
