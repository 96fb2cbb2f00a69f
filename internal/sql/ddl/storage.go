package ddl

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// renewStorage gives a table and its indexes new storage ids. Unit numbers then mean one thing
// under each id, so that moves can carry the former rows for older snapshots and for pins.
func renewStorage(edit *catalog.Edit, rel *catalog.Relation) {
	rel.Storage = catalog.StorageID(edit.NextOID())
	for _, x := range rel.AllIndexes() {
		x.Storage = catalog.StorageID(edit.NextOID())
	}
}

// renewInPlace is renewStorage for a table whose units stay on their shards.
func renewInPlace(edit *catalog.Edit, rel *catalog.Relation) {
	if p := &rel.Placement; hasOwnUnits(rel) {
		p.Space = rel.Space()
	} else if p.Strategy == catalog.Single {
		p.SlotOf = cmp.Or(p.SlotOf, types.OID(rel.StorageID()))
	}
	renewStorage(edit, rel)
}

func hasOwnUnits(rel *catalog.Relation) bool {
	s := rel.Placement.Strategy
	return s == catalog.Range || s == catalog.Geo || s == catalog.Vector
}

// renewEmptied gives new storage ids to the tables and indexes that a statement empties: TRUNCATE,
// REFRESH, REINDEX and a change of the primary key. Shards then retire the old ids instead of deleting
// each key.
func renewEmptied(before *catalog.Catalog, edit *catalog.Edit, fills []Fill) error {
	for i, f := range fills {
		if f.Kind != FillEmpty && f.Kind != DropIndex && f.Kind != FillReplace {
			continue
		}
		old, existed := before.ByOID(f.Table)
		rel, exists := edit.Catalog().ByOID(f.Table)
		if !existed || !exists || rel.Temp || rel.StorageID() != old.StorageID() || needsTombstones(before, rel) {
			continue
		}
		next := rel.Clone()
		x, rebuilt := next.IndexByOID(f.Index)
		switch {
		case f.Kind == DropIndex && rebuilt:
			x.Storage = catalog.StorageID(edit.NextOID())
		case f.Kind == DropIndex:
			continue
		case f.Kind == FillReplace && (rel.Hidden || rel.Partitioned() || usesStoredRows(fills, f.Table)):
			continue
		default:
			if renewInPlace(edit, next); f.Kind == FillEmpty {
				next.Emptied = next.Storage
			}
			fills[i].Retires = f.Kind == FillReplace
		}
		if err := edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}

// usesStoredRows reports whether a statement that replaces a table's rows also has work that expects
// them under the table's next storage id.
func usesStoredRows(fills []Fill, table types.OID) bool {
	return slices.ContainsFunc(fills, func(f Fill) bool {
		return f.Table == table && f.Kind != FillReplace && f.Kind != FillNotNull && f.Kind != LockTable
	})
}

// needsTombstones reports whether something finds a table's deleted rows by their tombstones: the
// merge of a branch on either side, the exchange between regions, or an online placement change.
func needsTombstones(cat *catalog.Catalog, rel *catalog.Relation) bool {
	own := cat.In(rel.Database).Database()
	isParent := func(d *catalog.Database) bool { return d.Branch != nil && d.Branch.Parent == own.OID }
	return rel.Placement.Shadow != 0 || rel.Transition != nil || own.Branch != nil || own.Region != nil || slices.ContainsFunc(cat.Databases(), isParent)
}

// wantsOrder reports whether a table should have entries for its primary key (Placement.Ordered). Rows
// are stored slot by slot, so a key range otherwise costs a seek for each slot. A key that begins with
// the shard key and has more columns needs none: its usual ranges lie in one slot.
func wantsOrder(env Env, rel *catalog.Relation) bool {
	p := rel.Placement
	if env.Alone || rel.Temp || p.Strategy != catalog.Hash || p.OneSlot || rel.PrimaryKey.Hidden {
		return false
	}
	key, _ := rel.PrimaryKey.Columns()
	leading := key[:min(len(p.KeyColumns), len(key)-1)]
	return slices.ContainsFunc(p.KeyColumns, func(num int16) bool { return !slices.Contains(leading, num) })
}

// exchangeStorage swaps the rows of a table and its shadow, with all that describes where they are.
func exchangeStorage(a, b *catalog.Relation) {
	a.Storage, b.Storage = b.StorageID(), a.StorageID()
	a.Placement, b.Placement = b.Placement, a.Placement
	a.Options, b.Options = b.Options, a.Options
	a.PrimaryKey.Keys, b.PrimaryKey.Keys = b.PrimaryKey.Keys, a.PrimaryKey.Keys // hidden ones differ if an older release began the change
	for i, x := range a.AllIndexes() {
		y := b.AllIndexes()[i]
		x.Storage, y.Storage = y.StorageID(), x.StorageID()
		x.Global, y.Global = y.Global, x.Global
		x.GlobalDamaged, y.GlobalDamaged = y.GlobalDamaged, x.GlobalDamaged
	}
}

// inHiddenKey reports whether a column is part of a table's hidden key. The key begins with the
// shard key that the table had when it got it, and placement changes keep it.
func inHiddenKey(rel *catalog.Relation, col *catalog.Column) bool {
	return rel.PrimaryKey != nil && rel.PrimaryKey.Hidden &&
		slices.ContainsFunc(rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return k.Column == col.Num })
}
