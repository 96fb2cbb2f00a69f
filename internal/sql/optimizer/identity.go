package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// identifier adds columns to a plan by which its rows differ from one another, so that the same row is
// recognized in the results of several searches.
type identifier struct {
	searched []*ir.Scan // whose rows differ from one search to the next
	branches int64      // of unions, so far
}

// rows returns a copy of a plan with the identifying columns after its own, or nil if its rows have no identity.
func (d *identifier) rows(n ir.Node) ir.Node {
	switch n := n.(type) {
	case *ir.Scan:
		return withPrimaryKey(n)
	case *ir.Project:
		in := d.rows(n.Input)
		if in == nil {
			return nil
		}
		out := &ir.Project{Input: in, Exprs: slices.Clone(n.Exprs), Columns: slices.Clone(n.Columns)}
		return passing(out, len(n.Input.Cols()), len(in.Cols()))
	case *ir.Filter, *ir.Sort, *ir.Limit:
		if in := d.rows(n.Inputs()[0]); in != nil {
			return ir.WithInputs(n, func(ir.Node) ir.Node { return in })
		}
	case *ir.Join:
		return d.join(n)
	case *ir.SetOp:
		if ir.IsUnionAll(n) {
			return d.union(n)
		}
		if !n.All {
			return d.uniqueRows(n)
		}
	case *ir.Aggregate:
		if n.Sets == nil {
			return d.uniqueRows(n)
		}
	case *ir.Distinct:
		if len(n.On) == 0 {
			return d.uniqueRows(n)
		}
	case *ir.Values:
		if len(n.Rows) == 1 && n.Given == nil {
			return d.uniqueRows(n)
		}
	}
	return nil
}

// passing adds the input's columns from one position up to another to a projection.
func passing(p *ir.Project, from, to int) *ir.Project {
	for i, c := range p.Input.Cols()[from:to] {
		p.Exprs, p.Columns = append(p.Exprs, &ir.Column{Index: from + i, Typ: c.Type, Name: c.Name}), append(p.Columns, c)
	}
	return p
}

// uniqueRows identifies the rows of a plan without duplicates by all their columns. Above a search they have
// no identity, because a group's values depend on the rows that the search has found.
func (d *identifier) uniqueRows(n ir.Node) ir.Node {
	ok := !slices.ContainsFunc(n.Cols(), func(c ir.Col) bool { return !types.Comparable(c.Type.OID) })
	ir.EachNode(n, func(n ir.Node) bool {
		scan, _ := n.(*ir.Scan)
		ok = ok && !slices.Contains(d.searched, scan)
		return ok
	})
	if !ok {
		return nil
	}
	return passing(ir.PassThrough(n), 0, len(n.Cols()))
}

func (d *identifier) join(n *ir.Join) ir.Node {
	j, leftOnly := *n, n.Kind == ir.SemiJoin || n.Kind == ir.AntiJoin
	if j.Left = d.rows(n.Left); !leftOnly {
		j.Right = d.rows(n.Right)
	}
	if j.Left == nil || j.Right == nil {
		return nil
	}
	own, wide := len(n.Left.Cols()), len(j.Left.Cols())
	if j.Cond != nil {
		j.Cond = ir.Remap(j.Cond, func(i int) int {
			if i >= own {
				return i + wide - own
			}
			return i
		})
	}
	if j.Columns = slices.Concat(n.Columns[:own], j.Left.Cols()[own:]); leftOnly {
		return &j
	}
	right := len(n.Right.Cols())
	j.Columns = slices.Concat(j.Columns, n.Columns[own:], j.Right.Cols()[right:])
	out := passing(passing(&ir.Project{Input: &j}, 0, own), wide, wide+right)
	return passing(passing(out, own, wide), wide+right, len(j.Columns))
}

// union identifies a row by the number of its branch, and its identity there.
func (d *identifier) union(n *ir.SetOp) ir.Node {
	branch := func(in ir.Node) ir.Node {
		if union, ok := in.(*ir.SetOp); ok && ir.IsUnionAll(union) {
			return d.union(union)
		}
		if in = d.rows(in); in == nil {
			return nil
		}
		d.branches++
		p := ir.PassThrough(in)
		p.Exprs, p.Columns = append(p.Exprs, ir.BigintConst(d.branches)), append(p.Columns, ir.Col{Name: "branch", Type: types.T(types.Int8OID)})
		return p
	}
	u, own := *n, len(n.Columns)
	if u.Left, u.Right = branch(n.Left), branch(n.Right); u.Left == nil || u.Right == nil {
		return nil
	}
	if !slices.EqualFunc(u.Left.Cols()[own:], u.Right.Cols()[own:], func(a, b ir.Col) bool { return a.Type == b.Type }) {
		return nil
	}
	u.Columns = slices.Concat(n.Columns, u.Left.Cols()[own:])
	return &u
}

// withPrimaryKey returns a scan with the primary key as its last columns, or nil if the table has none.
func withPrimaryKey(n *ir.Scan) ir.Node {
	if len(ir.KeyPositions(n.Rel)) == 0 {
		return nil
	}
	s := *n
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
