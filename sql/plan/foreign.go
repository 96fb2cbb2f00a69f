package plan

import (
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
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

// NewForeignKey finds the tables of a foreign key; ok is false when it is gone.
func NewForeignKey(cat *catalog.Catalog, ref catalog.ForeignRef) (*ForeignKey, bool) {
	child, ok := cat.ByOID(ref.Table)
	if !ok {
		return nil, false
	}
	con, ok := child.Constraint(ref.Constraint)
	if !ok || !con.Followed() {
		return nil, false
	}
	if con.OwnsIndex() {
		f := &ForeignKey{Constraint: con, Child: child, Parent: child}
		if x, ok := child.IndexByOID(con.Index); ok {
			f.NullsEqual = x.NullsNotDistinct
		}
		for _, num := range con.Columns {
			f.Types = append(f.Types, types.T(child.Columns[num-1].Type.OID))
		}
		return f, true
	}
	parent, ok := cat.ByOID(con.RefTable)
	if !ok {
		return nil, false
	}
	f := &ForeignKey{Constraint: con, Child: child, Parent: parent}
	for i, num := range con.Columns {
		t, ok := KeyType(child.Columns[num-1].Type, parent.Columns[con.RefColumns[i]-1].Type)
		if !ok {
			return nil, false
		}
		f.Types = append(f.Types, t)
	}
	return f, true
}

// foreignKeys gives the foreign keys that a relation has a part in: those that point to it
// in the order of their making, then its own. A partition has a part in those of its ancestors.
func foreignKeys(cat *catalog.Catalog, rel *catalog.Relation, f func(*ForeignKey, Side)) {
	for _, ref := range cat.ReferencesTo(rel) {
		if k, ok := NewForeignKey(cat, ref); ok && k.Constraint.Parent == 0 {
			f(k, ParentSide)
		}
	}
	for _, table := range append(cat.Ancestors(rel), rel) {
		for i := range table.Constraints {
			// A deferrable key is checked in the leaves, which have copies.
			if c := &table.Constraints[i]; c.Followed() && c.Parent == 0 && !(c.Unique() && table.Partitioned()) {
				if k, ok := NewForeignKey(cat, catalog.ForeignRef{Table: table.OID, Constraint: c.OID}); ok {
					f(k, ChildSide)
				}
			}
		}
	}
}

// table returns the table of a side.
func (k *ForeignKey) table(side Side) *catalog.Relation {
	if side == ParentSide {
		return k.Parent
	}
	return k.Child
}

// columnsIn returns the numbers of a side's columns in its table, or in a partition of that.
func (k *ForeignKey) columnsIn(rel *catalog.Relation, side Side) []int16 {
	nums, table := k.columns(side), k.table(side)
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

// write is a kind of change: of all columns, of some, or the end of the row.
type write struct {
	kind byte // 'i', 'u', 'd'
	set  []int16
}

func updateOf(set []Assign) write {
	w := write{kind: 'u'}
	for _, a := range set {
		w.set = append(w.set, int16(a.Attr+1))
	}
	return w
}

// concerns tells whether a change can break a foreign key.
func (w write) concerns(rel *catalog.Relation, k *ForeignKey, side Side) bool {
	switch w.kind {
	case 'i':
		return side == ChildSide
	case 'd':
		return side == ParentSide
	}
	if k.Kind == 'x' { // excluder.watch knows better
		return true
	}
	// The triggers of a partitioned table's leaves may change any column.
	return rel.Partitioned() || slices.ContainsFunc(k.columnsIn(rel, side), func(num int16) bool { return slices.Contains(w.set, num) })
}

// watches finds the foreign keys that a change concerns.
func (k *block) watches(rel *catalog.Relation, w write) ([]*Watch, error) {
	if len(rel.Referenced) == 0 && len(rel.Constraints) == 0 && rel.Partition == nil {
		return nil, nil
	}
	var out []*Watch
	var err error
	foreignKeys(k.b.env.Catalog, rel, func(key *ForeignKey, side Side) {
		if err != nil || !w.concerns(rel, key, side) || k.b.env.Replica && !key.OwnsIndex() || slices.Contains(rel.DisabledKeys, key.OID) {
			return
		}
		if key.Kind == 'x' {
			var watch *Watch
			if watch, err = (excluder{k.b, rel}).watch(key, w); watch != nil {
				out = append(out, watch)
			}
			return
		}
		watch := &Watch{ForeignKey: key, Side: side}
		for i, num := range key.columnsIn(rel, side) {
			c := rel.Columns[num-1]
			var x Expr
			if x, err = k.implicit(&Column{int(num) - 1, c.Type, c.Name}, key.Types[i]); err != nil {
				return
			}
			watch.Key = append(watch.Key, x)
		}
		out = append(out, watch)
	})
	return out, err
}

// watchesOf are the foreign keys that a writing node's changes concern.
func watchesOf(n Node) []*Watch {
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

// KeyType is the type in which a foreign key's column and the column it points to are
// compared; ok is false when they cannot be.
func KeyType(child, parent types.Type) (t types.Type, ok bool) {
	a, b := child.OID, parent.OID
	switch {
	case a == b:
		return types.T(a), true
	case family(a) == 'i' && family(b) == 'i' && !isRegType(a) && !isRegType(b):
		if intWidth(a) > intWidth(b) {
			return types.T(a), true
		}
		return types.T(b), true
	case family(a) == 'f' && family(b) == 'f':
		return types.T(types.Float8OID), true
	case family(a) == 't' && family(b) == 't':
		return types.T(types.TextOID), true
	case canImplicit(a, b):
		return types.T(b), true
	case isMoment(a) && isMoment(b):
		return types.T(a), canImplicit(b, a)
	}
	return t, false
}

// isMoment tells the types that PostgreSQL compares with one another as points in time.
func isMoment(oid types.OID) bool {
	return oid == types.DateOID || oid == types.TimestampOID || oid == types.TimestampTZOID
}
