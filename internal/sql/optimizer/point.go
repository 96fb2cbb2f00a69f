package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Point is a query of at most one row, found by the whole of its primary key: such a query
// needs no operators.
type Point struct {
	Rel *catalog.Relation
	// Key are the values of the key's columns in the index's order: constants and parameters
	// of the columns' own types.
	Key []ir.Expr
	// Attrs are the positions in Rel.Columns of the output columns, or AttrSlot.
	Attrs []int
	// Scan is the node that it stands for.
	Scan *ir.Scan
}

// PointProbe returns how a join finds a left row's partner by its primary key, or nil if its Probe
// needs operators. The key reads the Probe's frame.
func PointProbe(n *ir.Join) *Point { return PointOf(n.Probe) }

// FilteredPointProbe is PointProbe for a Probe that may have further conditions, which it returns.
// The point's row then ends with the columns that only those read.
func FilteredPointProbe(n *ir.Join) (p *Point, filter ir.Expr) {
	scan, ok := n.Probe.(*ir.Scan)
	if p, projected := n.Probe.(*ir.Project); projected && keepsLeadingColumns(p) {
		scan, ok = p.Input.(*ir.Scan)
	}
	if !ok || scan.Access == nil {
		return PointProbe(n), nil
	}
	byKey := *scan
	keys, rest := ir.SplitConds(ir.Conjuncts(scan.Filter), func(c ir.Expr) bool {
		return slices.ContainsFunc(scan.Access.Prefix, func(k ir.KeyCond) bool { return ir.KeySource(k) == c })
	})
	byKey.Filter = ir.Conjoin(keys)
	if p = PointOf(&byKey); p != nil {
		p.Scan = scan
	}
	return p, ir.Conjoin(rest)
}

// PointOf returns how to read the one row of a plan by its primary key, or nil if the plan needs
// operators.
func PointOf(root ir.Node) *Point {
	project, projected := root.(*ir.Project)
	if projected {
		root = project.Input
	}
	scan, ok := root.(*ir.Scan)
	if !ok || scan.Rel.Local() || scan.Nearest != nil || slices.Contains(scan.Attrs, ir.AttrTableOID) || slices.Contains(scan.Attrs, ir.AttrWritten) {
		return nil
	}
	p := &Point{Rel: scan.Rel, Attrs: scan.Attrs, Scan: scan}
	if p.Key = wholeKey(scan); p.Key == nil {
		return nil
	}
	if projected {
		p.Attrs = make([]int, len(project.Exprs))
		for i, e := range project.Exprs {
			c, ok := e.(*ir.Column)
			if !ok {
				return nil
			}
			p.Attrs[i] = scan.Attrs[c.Index]
		}
	}
	return p
}

// PointWrite is a statement that writes one row at most, gives none, and concerns no foreign key:
// an INSERT of one row of values, or an UPDATE or DELETE by the whole of the primary key. It
// needs no operators either.
type PointWrite struct {
	Node ir.Node // the Insert, Update or Delete
	// Old finds the row of an Update's or Delete's Source.
	Old *Point
	// New makes the row of an Insert: each list is evaluated over what the one before gave.
	New [][]ir.Expr
}

// AtMostOneRow reports whether a plan is known to return no more than one row.
func AtMostOneRow(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Scan:
		return keyValues(n) != nil
	case *ir.Aggregate:
		return len(n.Group) == 0 && len(n.Sets) == 0
	case *ir.Limit:
		count, isConstant := n.Count.(*ir.Const)
		isOne := isConstant && !count.Value.IsNull() && count.Value.AsInt() == 1
		return isOne && n.Ties == nil || AtMostOneRow(n.Input)
	case *ir.Project:
		return AtMostOneRow(n.Input)
	case *ir.Filter:
		return AtMostOneRow(n.Input)
	case *ir.Sort:
		return AtMostOneRow(n.Input)
	case *ir.Lock:
		return AtMostOneRow(n.Input)
	case *ir.Update:
		return AtMostOneRow(n.Source)
	case *ir.Delete:
		return AtMostOneRow(n.Source)
	}
	return false
}

// wholeKey is keyValues for a scan whose filter asks for nothing but the key, and nil for any other.
func wholeKey(s *ir.Scan) []ir.Expr {
	key := keyValues(s)
	if key == nil {
		return nil
	}
	for _, c := range ir.Conjuncts(s.Filter) {
		if !slices.ContainsFunc(s.Access.Prefix, func(k ir.KeyCond) bool { return ir.KeySource(k) == c }) {
			return nil
		}
	}
	return key
}

// keyValues returns the one value that a scan's access has for each column of the primary key, or nil if it has not.
func keyValues(s *ir.Scan) []ir.Expr {
	a := s.Access
	if a == nil || s.Rel.PrimaryKey == nil || a.Index.OID != s.Rel.PrimaryKey.OID || len(a.Prefix) != len(a.Index.Keys) || a.Low != nil || a.High != nil {
		return nil
	}
	var key []ir.Expr
	for i, k := range a.Prefix {
		if len(k.Values) != 1 || k.Array != nil || a.Index.Keys[i].Column == 0 {
			return nil
		}
		column := s.Rel.Columns[a.Index.Keys[i].Column-1].Type.OID
		switch e := k.Values[0].(type) {
		case *ir.Const, *ir.Param, *ir.Outer:
			if !ir.EqualByKey(column, e.Type().OID) {
				return nil
			}
			key = append(key, e)
		default:
			return nil
		}
	}
	return key
}
