package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// NewForeignKey finds the tables of a foreign key; ok is false when it is gone.
func NewForeignKey(cat *catalog.Catalog, ref catalog.ForeignRef) (*ir.ForeignKey, bool) {
	child, ok := cat.ByOID(ref.Table)
	if !ok {
		return nil, false
	}
	con, ok := child.Constraint(ref.Constraint)
	if !ok || !con.Followed() {
		return nil, false
	}
	if con.OwnsIndex() {
		f := &ir.ForeignKey{Constraint: con, Child: child, Parent: child}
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
	f := &ir.ForeignKey{Constraint: con, Child: child, Parent: parent}
	for i, num := range con.Columns {
		t, ok := KeyType(child.Columns[num-1].Type, parent.Columns[con.RefColumns[i]-1].Type)
		if !ok {
			return nil, false
		}
		f.Types = append(f.Types, t)
	}
	return f, true
}

// ForeignKeys gives the foreign keys that a relation has a part in: those that point to it
// in the order of their making, then its own. A partition has a part in those of its ancestors.
func ForeignKeys(cat *catalog.Catalog, rel *catalog.Relation, f func(*ir.ForeignKey, ir.Side)) {
	for _, ref := range cat.ReferencesTo(rel) {
		if k, ok := NewForeignKey(cat, ref); ok && k.Constraint.Parent == 0 {
			f(k, ir.ParentSide)
		}
	}
	for _, table := range append(cat.Ancestors(rel), rel) {
		for i := range table.Constraints {
			// A deferrable key is checked in the leaves, which have copies.
			if c := &table.Constraints[i]; c.Followed() && c.Parent == 0 && !(c.Unique() && table.Partitioned()) {
				if k, ok := NewForeignKey(cat, catalog.ForeignRef{Table: table.OID, Constraint: c.OID}); ok {
					f(k, ir.ChildSide)
				}
			}
		}
	}
}

// watches finds the foreign keys that a change concerns.
func (k *block) watches(rel *catalog.Relation, w ir.Change) ([]*ir.Watch, error) {
	if len(rel.Referenced) == 0 && len(rel.Constraints) == 0 && rel.Partition == nil {
		return nil, nil
	}
	var out []*ir.Watch
	var err error
	ForeignKeys(k.b.env.Catalog, rel, func(key *ir.ForeignKey, side ir.Side) {
		if err != nil || !w.Concerns(rel, key, side) || k.b.env.Replica && !key.OwnsIndex() || slices.Contains(rel.DisabledKeys, key.OID) {
			return
		}
		if key.Kind == 'x' {
			var watch *ir.Watch
			if watch, err = (excluder{k.b, rel}).watch(key, w); watch != nil {
				out = append(out, watch)
			}
			return
		}
		watch := &ir.Watch{ForeignKey: key, Side: side}
		for i, num := range ir.ColumnsOfSide(key, rel, side) {
			c := rel.Columns[num-1]
			var x ir.Expr
			if x, err = k.implicit(&ir.Column{Index: int(num) - 1, Typ: c.Type, Name: c.Name}, key.Types[i]); err != nil {
				return
			}
			watch.Key = append(watch.Key, x)
		}
		out = append(out, watch)
	})
	return out, err
}

// KeyType is the type in which a foreign key's column and the column it points to are
// compared; ok is false when they cannot be.
func KeyType(child, parent types.Type) (t types.Type, ok bool) {
	a, b := child.OID, parent.OID
	switch {
	case a == b:
		return types.T(a), true
	case ir.TypeFamily(a) == 'i' && ir.TypeFamily(b) == 'i' && !ir.IsRegType(a) && !ir.IsRegType(b):
		if ir.IntWidth(a) > ir.IntWidth(b) {
			return types.T(a), true
		}
		return types.T(b), true
	case ir.TypeFamily(a) == 'f' && ir.TypeFamily(b) == 'f':
		return types.T(types.Float8OID), true
	case ir.TypeFamily(a) == 't' && ir.TypeFamily(b) == 't':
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
