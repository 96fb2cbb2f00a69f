package plan

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Subject is the rows that a statement is about, as far as its plan shows.
type Subject struct {
	// Rel is the first table whose shard key the statement fixes, or else the first that it writes or reads. It is nil if the
	// statement uses no stored table of a client.
	Rel *catalog.Relation
	// Key has an expression for each column of the shard key, or is nil. They read no row, and are cheap and free of effects.
	// For an INSERT they describe the first row.
	Key []ir.Expr
}

// Subject returns what the statement is about. The plan remembers it.
func (q *Query) Subject() *Subject {
	if q.subject == nil {
		return findSubject(q.Root)
	}
	s := q.subject.Load()
	if s == nil {
		s = findSubject(q.Root)
		q.subject.Store(s)
	}
	return s
}

func findSubject(root ir.Node) *Subject {
	found := &Subject{}
	ir.EachNode(root, func(n ir.Node) bool {
		rel, _ := ir.WrittenRelation(n)
		if scan, ok := n.(*ir.Scan); ok {
			rel = scan.Rel
		}
		if found.Key != nil || rel == nil || rel.Local() || rel.Hidden {
			return found.Key == nil
		}
		key := fixedKey(n, rel)
		if key != nil || found.Rel == nil || found.Rel.Placement.Strategy == catalog.Reference {
			found.Rel, found.Key = rel, key
		}
		return true
	})
	return found
}

// TenantColumns returns the columns of a table's shard key, or nil if it has none that clients see.
func TenantColumns(rel *catalog.Relation) []int16 {
	p := &rel.Placement
	hidden := func(num int16) bool { return rel.Columns[num-1].Hidden }
	if p.Strategy != catalog.Hash && p.Strategy != catalog.Range || rel.Hidden || slices.ContainsFunc(p.KeyColumns, hidden) {
		return nil
	}
	return p.KeyColumns
}

// fixedKey returns Subject.Key for a node that reads or writes rel.
func fixedKey(n ir.Node, rel *catalog.Relation) (key []ir.Expr) {
	columns := TenantColumns(rel)
	if len(columns) == 0 {
		return nil
	}
	switch n := n.(type) {
	case *ir.Scan:
		if route := ir.RouteOf(n); ir.PinnedRoute(route) {
			for _, k := range route.Keys {
				key = append(key, k.Values[0])
			}
		}
	case *ir.Insert:
		for _, num := range columns {
			key = append(key, firstValue(n.Source, int(num)-1))
		}
	}
	unusable := func(e ir.Expr) bool {
		return e == nil || ir.ReadsColumn(e) || ir.UnknownYet(e) || ir.AnyExpr(e, ir.CallsRoutine)
	}
	if slices.ContainsFunc(key, unusable) {
		return nil
	}
	return key
}

// firstValue returns the expression of a column in the first row of a plan, or nil if that is not written out.
func firstValue(n ir.Node, column int) ir.Expr {
	switch n := n.(type) {
	case *ir.Values:
		if n.Given == nil && len(n.Rows) > 0 {
			return n.Rows[0][column]
		}
	case *ir.Project:
		if c, ok := ir.Unrelabel(n.Exprs[column]).(*ir.Column); ok {
			return firstValue(n.Input, c.Index)
		}
		return n.Exprs[column]
	}
	return nil
}
