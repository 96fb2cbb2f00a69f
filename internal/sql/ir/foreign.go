package ir

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// ForeignRef names a foreign key.
type ForeignRef = catalog.ForeignRef

// ForeignKey is a foreign key with its two tables. A deferrable unique key or an exclusion
// constraint is looked after as one from a table to itself, on the child's side alone.
type ForeignKey struct {
	*catalog.Constraint
	Child, Parent *catalog.Relation
	Types         []types.Type // in which keys are compared, column by column
	NullsEqual    bool         // of a unique key that is NULLS NOT DISTINCT
}

// TableOfSide returns the table of a side.
func TableOfSide(k *ForeignKey, side Side) *catalog.Relation {
	if side == ParentSide {
		return k.Parent
	}
	return k.Child
}

// ColumnsOfSide returns the numbers of a side's columns in its table, or in a partition of that.
func ColumnsOfSide(k *ForeignKey, rel *catalog.Relation, side Side) []int16 {
	nums, table := k.columns(side), TableOfSide(k, side)
	if table.OID == rel.OID {
		return nums
	}
	out := make([]int16, len(nums))
	for i, num := range nums {
		c, _ := rel.Column(table.Columns[num-1].Name)
		out[i] = c.Num
	}
	return out
}

// columns are the numbers of a side's columns.
func (k *ForeignKey) columns(side Side) []int16 {
	if side == ParentSide {
		return k.RefColumns
	}
	return k.Columns
}

// Side is a written relation's part in a foreign key.
type Side byte

// Sides of a foreign key.
const (
	ChildSide  Side = iota // the rows that point
	ParentSide             // the rows that are pointed to
)

// Watch says that a statement's changes of a relation concern a foreign key. Key gives a
// row's key, in the foreign key's types.
type Watch struct {
	*ForeignKey
	Side Side
	Key  []Expr
}

// Change is a kind of change: of all columns, of some, or the end of the row.
type Change struct {
	Kind byte // 'i', 'u', 'd'
	Set  []int16
}

// Concerns tells whether a change can break a foreign key.
func (w Change) Concerns(rel *catalog.Relation, k *ForeignKey, side Side) bool {
	switch w.Kind {
	case 'i':
		return side == ChildSide
	case 'd':
		return side == ParentSide
	}
	if k.Kind == 'x' { // excluder.watch knows better
		return true
	}
	// The triggers of a partitioned table's leaves may change any column.
	return rel.Partitioned() || slices.ContainsFunc(ColumnsOfSide(k, rel, side), func(num int16) bool { return slices.Contains(w.Set, num) })
}

// UpdateOf returns the change that the assignments of an UPDATE make.
func UpdateOf(set []Assign) Change {
	w := Change{Kind: 'u'}
	for _, a := range set {
		w.Set = append(w.Set, int16(a.Attr+1))
	}
	return w
}

// WatchesOf are the foreign keys that a writing node's changes concern.
func WatchesOf(n Node) []*Watch {
	switch n := n.(type) {
	case *Insert:
		if n.OnConflict != nil {
			return slices.Concat(n.Watches, n.OnConflict.Watches)
		}
		return n.Watches
	case *Update:
		return n.Watches
	case *Delete:
		return n.Watches
	}
	return nil
}
