package ir

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// WrittenRelation gives the relation that a node writes and where its rows come from.
func WrittenRelation(n Node) (*catalog.Relation, Node) {
	switch n := n.(type) {
	case *Insert:
		return n.Rel, n.Source
	case *Update:
		return n.Rel, n.Source
	case *Delete:
		return n.Rel, n.Source
	}
	return nil, nil
}

// WithSourceExprs applies f to the expressions of an Update or Delete that are over its
// source row: SET and RETURNING, not the checks and generated columns.
func WithSourceExprs(n Node, f func(Expr) Expr) Node {
	switch n := n.(type) {
	case *Update:
		c := *n
		c.Set = slices.Clone(n.Set)
		for i, a := range c.Set {
			if !a.Generated {
				c.Set[i].Expr = f(a.Expr)
			}
		}
		c.Returning, _ = MapList(n.Returning, f)
		return &c
	case *Delete:
		c := *n
		c.Returning, _ = MapList(n.Returning, f)
		return &c
	}
	return n
}

// RowOf describes a row of a relation: its columns in order, and which of them a user
// sees (not dropped, not hidden).
func RowOf(rel *catalog.Relation) (cols []Col, shown []bool) {
	for _, c := range rel.Columns {
		cols = append(cols, Col{Name: c.Name, Type: c.Type, Table: rel.OID, Num: c.Num})
		shown = append(shown, !c.Dropped && !c.Hidden)
	}
	return cols, shown
}

// KeyPositions are the positions of the primary key in a row of the relation.
func KeyPositions(rel *catalog.Relation) []int {
	var out []int
	if rel.PrimaryKey == nil {
		return nil
	}
	for _, k := range rel.PrimaryKey.Keys {
		if k.Column > 0 {
			out = append(out, int(k.Column)-1)
		}
	}
	return out
}

// updatedXmax is the xmax of a row that ON CONFLICT has changed. Which number says nothing.
const updatedXmax = 3

// SystemRow is a row of a relation as RETURNING of an Insert reads it: behind it stand
// helios_slot (NULL), tableoid and xmax.
func SystemRow(rel *catalog.Relation, row types.Row, updated bool) types.Row {
	n := len(rel.Columns)
	out := make(types.Row, n+3)
	copy(out, row)
	out[n+1], out[n+2] = types.Int(int64(rel.OID)), types.Int(0)
	if updated {
		out[n+2] = types.Int(updatedXmax)
	}
	return out
}

// IsUpsert reports whether an insert has ON CONFLICT DO UPDATE.
func IsUpsert(n *Insert) bool { return n.OnConflict != nil && n.OnConflict.DoUpdate }

// ReadsXmax tells whether RETURNING of an Insert asks for xmax.
func (n *Insert) ReadsXmax() bool {
	at := len(n.Rel.Columns) + 2
	for _, e := range n.Returning {
		if ColumnsOf(e)[at] {
			return true
		}
	}
	return false
}

// KeepsKeys tells whether DO UPDATE sets no column that a foreign key may point to: it leaves a
// row to those who do.
func (o *OnConflict) KeepsKeys(rel *catalog.Relation) bool {
	keyed := rel.Referable()
	return !slices.ContainsFunc(o.Set, func(a Assign) bool { return slices.Contains(keyed, a.Attr) })
}

// PolicyViolation is the error for a new row that fails a Check with Policy set.
func (c *Check) PolicyViolation(rel *catalog.Relation) error {
	return PolicyViolation("new", c.Name, "", cmp.Or(c.Table, rel))
}

// LocksPartitions reports whether one of the locked tables is partitioned.
func (n *Lock) LocksPartitions() bool {
	return slices.ContainsFunc(n.Targets, func(t LockTarget) bool { return t.Partitions != nil })
}

// PolicyViolation returns the error 42501 for a row that a policy refuses. policy is empty unless it is
// restrictive.
func PolicyViolation(row, policy, clause string, rel *catalog.Relation) error {
	if policy != "" {
		policy = ` "` + policy + `"`
	}
	return types.Errorf("42501", "%s row violates row-level security policy%s%s for table %q", row, policy, clause, rel.Name)
}
