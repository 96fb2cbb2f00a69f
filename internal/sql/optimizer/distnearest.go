package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// nearest is the first rows of a sort by distance, over an input that shards can evaluate: a
// nearest-neighbour search; nil when it is none.
func (d *distributor) nearest(n *ir.Sort, input ir.Node) ir.Node {
	k, fragment, keys := knnFragment(input, n.Keys)
	if k == nil || n.Bound == nil {
		return nil
	}
	g := &ir.Gather{KNN: k, MergeKeys: keys, Bound: n.Bound, Dated: date(fragment, k)}
	g.Fragment = &ir.Limit{Input: &ir.Sort{Input: fragment, Keys: keys, Bound: n.Bound}, Count: n.Bound}
	width := len(n.Cols())
	trim := ir.PassThrough(d.gather(g))
	trim.Exprs, trim.Columns = trim.Exprs[:width], trim.Columns[:width]
	return trim
}

// mergedSearch returns the projections over a nearest-neighbour scan of a sharded table as one.
// Subqueries and parameterized joins leave several, which would hide the search.
func mergedSearch(n ir.Node) (_ *ir.Project, ok bool) {
	p, ok := n.(*ir.Project)
	for ok {
		switch in := p.Input.(type) {
		case *ir.Scan:
			return p, in.Nearest != nil && ir.IsSharded(in.Rel)
		case *ir.Project:
			merged := &ir.Project{Input: in.Input, Exprs: make([]ir.Expr, len(p.Exprs)), Columns: p.Columns}
			for i, e := range p.Exprs {
				if ir.Swells(e, in.Exprs) {
					return nil, false
				}
				merged.Exprs[i] = ir.Substitute(e, in.Exprs)
			}
			p, ok = merged, !slices.ContainsFunc(in.Exprs, ir.NeedsRouter)
		default:
			ok = false
		}
	}
	return nil, false
}

// date adds helios_written to the rows of a search that goes by what was learned of a table's
// cells, and tells whether it has: that says nothing of rows that were written since.
func date(fragment *ir.Project, k *ir.KNN) bool {
	s := fragment.Input.(*ir.Scan)
	if !binder.HasWritten(s.Rel) || k.Column != s.Rel.Placement.VectorColumn || !k.ByDistance() {
		return false
	}
	at := slices.Index(s.Attrs, ir.AttrWritten)
	if at < 0 {
		at = len(s.Attrs)
		s.Attrs, s.Columns = append(s.Attrs, ir.AttrWritten), append(s.Columns, ir.WrittenCol)
	}
	fragment.Exprs = append(fragment.Exprs, &ir.Column{Index: at, Typ: ir.WrittenCol.Type, Name: ir.WrittenCol.Name})
	fragment.Columns = append(fragment.Columns, ir.WrittenCol)
	return true
}

// asksEach tells whether a sort is a nearest-neighbour or ranked text search that reads values of the frame
// that it runs in, such as the vector of the row beside a LATERAL, and that shards can run once
// they have these. All else that reads such values works on rows that the router fetches once;
// a search touches few of them each time.
func asksEach(n *ir.Sort) bool {
	for _, k := range n.Keys {
		if _, ok := k.Expr.(*ir.Column); !ok {
			return false
		}
	}
	return onlySearches(n.Input) && ir.ReadsOuter(n) && !ir.NeedsRouter(n.Bound)
}

// onlySearches reports whether a plan is a search of a sharded table, or a UNION ALL of such searches, as of
// the partitions of a table, and whether shards can run it given the values of its frame.
func onlySearches(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Scan:
		return (n.Nearest != nil || n.Access != nil && n.Access.Ranking != nil) && ir.IsSharded(n.Rel) && !ir.NeedsRouter(n.Filter)
	case *ir.Project:
		return onlySearches(n.Input) && !slices.ContainsFunc(n.Exprs, ir.NeedsRouter)
	case *ir.SetOp:
		return ir.IsUnionAll(n) && onlySearches(n.Left) && onlySearches(n.Right)
	}
	return false
}

// knnFragment adds the primary key to the row and the order of a nearest-neighbour
// search, so that equal distances merge in one order; nil when it is none.
func knnFragment(n ir.Node, keys []ir.SortKey) (*ir.KNN, *ir.Project, []ir.SortKey) {
	p, ok := n.(*ir.Project)
	scan, isScan := n.(*ir.Scan)
	if ok {
		scan, isScan = p.Input.(*ir.Scan)
	}
	if !isScan || scan.Nearest == nil || scan.Nearest.Column == 0 {
		return nil, nil, nil
	}
	s := *scan
	s.Attrs, s.Columns = slices.Clone(scan.Attrs), slices.Clone(scan.Columns)
	var out *ir.Project
	if ok {
		out = &ir.Project{Input: &s, Exprs: slices.Clone(p.Exprs), Columns: slices.Clone(p.Columns)}
	} else {
		out = ir.PassThrough(scan)
		out.Input = &s
	}
	keys = slices.Clone(keys)
	for _, attr := range ir.KeyPositions(s.Rel) {
		c := s.Rel.Columns[attr]
		col := ir.Col{Name: c.Name, Type: c.Type, Table: s.Rel.OID, Num: c.Num}
		at := slices.Index(s.Attrs, attr)
		if at < 0 {
			at = len(s.Attrs)
			s.Attrs, s.Columns = append(s.Attrs, attr), append(s.Columns, col)
		}
		keys = append(keys, ir.SortKey{Expr: &ir.Column{Index: len(out.Exprs), Typ: c.Type, Name: c.Name}})
		out.Exprs, out.Columns = append(out.Exprs, &ir.Column{Index: at, Typ: c.Type, Name: c.Name}), append(out.Columns, col)
	}
	return scan.Nearest, out, keys
}
