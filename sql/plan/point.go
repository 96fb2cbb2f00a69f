package plan

import (
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Point is a query of at most one row, found by the whole of its primary key: such a query
// needs no operators.
type Point struct {
	Rel *catalog.Relation
	// Key are the values of the key's columns in the index's order: constants and parameters
	// of the columns' own types.
	Key []Expr
	// Attrs are the positions in Rel.Columns of the output columns, or AttrSlot.
	Attrs []int
}

// Point tells how to read the query's row, nil if it is not so simple.
func (q *Query) Point() *Point { return q.point }

func findPoint(q *Query) *Point {
	if q.Kind != "SELECT" || !q.ReadOnly {
		return nil
	}
	return pointOf(q.Root)
}

// PointProbe returns how a join finds a left row's partner by its primary key, or nil if its Probe
// needs operators. The key reads the Probe's frame.
func PointProbe(n *Join) *Point { return pointOf(n.Probe) }

// FilteredPointProbe is PointProbe for a Probe that may have further conditions, which it returns.
// The point's row then ends with the columns that only those read.
func FilteredPointProbe(n *Join) (p *Point, filter Expr) {
	scan, ok := n.Probe.(*Scan)
	if p, projected := n.Probe.(*Project); projected && p.leading() {
		scan, ok = p.Input.(*Scan)
	}
	if !ok || scan.Access == nil {
		return PointProbe(n), nil
	}
	byKey := *scan
	keys, rest := split(conjuncts(scan.Filter), func(c Expr) bool {
		return slices.ContainsFunc(scan.Access.Prefix, func(k KeyCond) bool { return keySource(k) == c })
	})
	byKey.Filter = conjoin(keys)
	return pointOf(&byKey), conjoin(rest)
}

func pointOf(root Node) *Point {
	project, projected := root.(*Project)
	if projected {
		root = project.Input
	}
	scan, ok := root.(*Scan)
	if !ok || scan.Rel.Local() || scan.Nearest != nil || slices.Contains(scan.Attrs, AttrTableOID) || slices.Contains(scan.Attrs, AttrWritten) {
		return nil
	}
	p := &Point{Rel: scan.Rel, Attrs: scan.Attrs}
	if p.Key = wholeKey(scan); p.Key == nil {
		return nil
	}
	if projected {
		p.Attrs = make([]int, len(project.Exprs))
		for i, e := range project.Exprs {
			c, ok := e.(*Column)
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
	Node Node // the Insert, Update or Delete
	// Old finds the row of an Update's or Delete's Source.
	Old *Point
	// New makes the row of an Insert: each list is evaluated over what the one before gave.
	New [][]Expr
}

// PointWrite tells how to write the statement's row, nil if it is not so simple.
func (q *Query) PointWrite() *PointWrite {
	if q.write == nil || q.write.Node != q.Root { // of a copy that was changed
		return nil
	}
	return q.write
}

// Brief tells whether the statement is a Point or a PointWrite where its rows are: all of its
// work is done within one call.
func (q *Query) Brief() bool { return q.brief }

func findPointWrite(q *Query) *PointWrite {
	if q.Columns != nil || q.Watched || q.Nests || q.Target == nil || q.Target.Local() || q.Target.Kind != catalog.KindTable {
		return nil
	}
	w := &PointWrite{Node: q.Root}
	switch n := q.Root.(type) {
	case *Insert:
		if n.OnConflict == nil {
			w.New = rowExprs(n.Source)
		}
	case *Update:
		w.Old = pointOf(n.Source)
	case *Delete:
		w.Old = pointOf(n.Source)
	}
	simple := w.New != nil || w.Old != nil
	EachNode(q.Root, func(n Node) bool {
		eachExpr(n, func(e Expr) { simple = simple && !hasSubPlan(e) })
		return simple
	})
	if !simple {
		return nil
	}
	return w
}

// rowExprs gives the expressions of a plan that makes one row out of nothing, else nil.
func rowExprs(n Node) [][]Expr {
	switch n := n.(type) {
	case *Values:
		if len(n.Rows) == 1 && n.Given == nil {
			return n.Rows[:1:1]
		}
	case *Project:
		if below := rowExprs(n.Input); below != nil {
			return append(below, n.Exprs)
		}
	}
	return nil
}

// wholeKey gives the values that a scan's access has for each column of the primary key,
// nil if it has not, or if the filter asks for more.
func wholeKey(s *Scan) []Expr {
	a := s.Access
	if a == nil || s.Rel.PrimaryKey == nil || a.Index.OID != s.Rel.PrimaryKey.OID || len(a.Prefix) != len(a.Index.Keys) || a.Low != nil || a.High != nil {
		return nil
	}
	var key []Expr
	for i, k := range a.Prefix {
		if len(k.Values) != 1 || k.Array != nil || a.Index.Keys[i].Column == 0 {
			return nil
		}
		column := s.Rel.Columns[a.Index.Keys[i].Column-1].Type.OID
		switch e := k.Values[0].(type) {
		case *Const, *Param, *Outer:
			if !sameKey(column, e.Type().OID) {
				return nil
			}
			key = append(key, e)
		default:
			return nil
		}
	}
	for _, c := range conjuncts(s.Filter) {
		if !slices.ContainsFunc(a.Prefix, func(k KeyCond) bool { return keySource(k) == c }) {
			return nil
		}
	}
	return key
}

// sameKey tells whether equal values of two types, and they alone, have equal keys.
func sameKey(column, value types.OID) bool {
	integer := func(t types.OID) bool { return t == types.Int2OID || t == types.Int4OID || t == types.Int8OID }
	if integer(column) {
		return integer(value)
	}
	switch column {
	case types.TextOID, types.VarcharOID:
		return value == types.TextOID || value == types.VarcharOID
	case types.UUIDOID, types.DateOID, types.TimestampOID, types.TimestampTZOID:
		return value == column
	}
	return false
}

// Exact tells whether the rows that Access finds are just those that Filter lets pass: nobody
// has to look at them again.
func (s *Scan) Exact() bool {
	return len(s.Union) == 0 && s.Nearest == nil && (s.Filter == nil || s.Access != nil && s.answered(s.Filter))
}

// answered tells whether the ranges of Access hold a condition: each part of it compares one of
// the index's columns, in the order of its keys, with one value.
func (s *Scan) answered(cond Expr) bool {
	switch e := cond.(type) {
	case *And:
		return !slices.ContainsFunc(e.Args, func(x Expr) bool { return !s.answered(x) })
	case *Call:
		a := s.Access
		for i, k := range a.Prefix {
			if k.source == cond {
				return k.Array == nil && len(k.Values) == 1 && s.comparesKey(e, a.Index.Keys[i].Column)
			}
		}
		for _, b := range [...]*Bound{a.Low, a.High} {
			if b != nil && b.source == cond {
				return s.comparesKey(e, a.Index.Keys[len(a.Prefix)].Column)
			}
		}
	}
	return false
}

// comparesKey tells whether a comparison is of a column with a value whose keys compare as they
// do.
func (s *Scan) comparesKey(e *Call, num int16) bool {
	for side, arg := range e.Args {
		if c, ok := unrelabel(arg).(*Column); ok && num > 0 && s.Attrs[c.Index] == int(num)-1 {
			return sameKey(s.Rel.Columns[num-1].Type.OID, e.Args[1-side].Type().OID)
		}
	}
	return false
}
