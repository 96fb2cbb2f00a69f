package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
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
func (e *estimator) pages(n Node) Node {
	n = WithInputs(n, e.pages)
	l, ok := n.(*Limit)
	if !ok || l.Count == nil || l.Offset == nil || len(l.Ties) > 0 || Immovable(LimitBound(l)) {
		return n
	}
	s, ok := belowProjects(l.Input).(*Sort)
	if !ok {
		return n
	}
	sizes := searchSizes(l)
	if len(sizes) < 2 || !e.pageable(s, l) {
		return n
	}
	rows := withPrimaryKey(s.Input)
	var sequence Node = &Limit{Input: &Sort{Input: rows, Keys: s.Keys}, Count: sizes[0]}
	for _, size := range sizes[1:] {
		more := &Limit{Input: &Sort{Input: withPrimaryKey(s.Input), Keys: s.Keys}, Count: size}
		sequence = &SetOp{Op: "union", All: true, Left: sequence, Right: more, Columns: rows.Cols()}
	}
	page := PassThrough(&Sort{Input: &Limit{Input: &Distinct{Input: sequence}, Count: l.Count, Offset: l.Offset}, Keys: s.Keys})
	page.Exprs, page.Columns = page.Exprs[:len(s.Cols())], page.Columns[:len(s.Cols())]
	var replace func(Node) Node
	replace = func(n Node) Node {
		if n == Node(s) {
			return page
		}
		return WithInputs(n, replace)
	}
	return replace(l.Input)
}

// pageable reports whether a sort is an approximate search that can run several times.
func (e *estimator) pageable(s *Sort, l *Limit) bool {
	key, in := s.Keys[0], s.Input
	for p, ok := in.(*Project); ok && !Swells(key.Expr, p.Exprs); p, ok = in.(*Project) {
		key.Expr, in = Substitute(key.Expr, p.Exprs), p.Input
	}
	scan, ok := in.(*Scan)
	if !ok {
		return false
	}
	if scan = e.nearest(scan, []SortKey{key}, LimitBound(l)); scan == nil || !scan.Approximate() || len(KeyPositions(scan.Rel)) == 0 {
		return false
	}
	incomparable := func(c Col) bool { return !types.Comparable(c.Type.OID) }
	return Repeatable(s) && !ReadsOuter(l) && ownCTEs(s) && !slices.ContainsFunc(s.Cols(), incomparable)
}

// searchSizes returns the LIMITs of the searches that a page needs. With parameters those that turn out
// to be needless are 0. An OFFSET below half of the LIMIT skips a few rows, and is no page.
func searchSizes(l *Limit) []Expr {
	bigint, end := types.T(types.Int8OID), LimitBound(l)
	number := func(n int64) Expr { return &Const{Value: types.Int(n), Typ: bigint} }
	sizes := []Expr{l.Count}
	count, known := l.Count.(*Const)
	if offset, ok := l.Offset.(*Const); ok && (offset.Value.IsNull() || offset.Value.AsInt() < 1) || known && count.Value.IsNull() {
		return nil
	}
	if last, ok := end.(*Const); ok && known {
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
	var size Expr = &MinMax{Least: true, Args: []Expr{&MinMax{Least: false, Args: []Expr{l.Count, number(0)}, Typ: bigint}, number(pageRowsMax)}, Typ: bigint}
	for len(sizes) <= pageTiers {
		needed := Operation(types.Int8OID, ">", end, size).(*Call)
		needed.Typ = types.T(types.BoolOID)
		if size = Operation(types.Int8OID, "*", size, number(pageGrowth)); len(sizes) == pageTiers {
			size = end
		}
		sizes = append(sizes, &Case{Whens: []When{{Cond: needed, Result: size}}, Else: number(0), Typ: bigint})
	}
	return sizes
}

// withPrimaryKey copies projections over a scan, with the primary key as their last columns.
func withPrimaryKey(n Node) *Project {
	if p, ok := n.(*Project); ok {
		in := withPrimaryKey(p.Input)
		out := &Project{Input: in, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}
		for i := len(p.Input.Cols()); i < len(in.Columns); i++ {
			c := in.Columns[i]
			out.Exprs, out.Columns = append(out.Exprs, &Column{Index: i, Typ: c.Type, Name: c.Name}), append(out.Columns, c)
		}
		return out
	}
	s := *n.(*Scan)
	s.Attrs, s.Columns = slices.Clone(s.Attrs), slices.Clone(s.Columns)
	out := PassThrough(&s)
	for _, attr := range KeyPositions(s.Rel) {
		c := s.Rel.Columns[attr]
		col, at := Col{Name: c.Name, Type: c.Type, Table: s.Rel.OID, Num: c.Num}, slices.Index(s.Attrs, attr)
		if at < 0 {
			at, s.Attrs, s.Columns = len(s.Attrs), append(s.Attrs, attr), append(s.Columns, col)
		}
		out.Exprs, out.Columns = append(out.Exprs, &Column{Index: at, Typ: c.Type, Name: c.Name}), append(out.Columns, col)
	}
	return out
}
