package ddl

import (
	"slices"

	"github.com/heliosdb/helios/sql/catalog"
)

// renewStorage gives a table and its indexes new storage ids. Unit numbers then mean one thing
// under each id, so that moves can carry the former rows for older snapshots and for pins.
func renewStorage(edit *catalog.Edit, rel *catalog.Relation) {
	rel.Storage = catalog.StorageID(edit.NextOID())
	for _, x := range rel.AllIndexes() {
		x.Storage = catalog.StorageID(edit.NextOID())
	}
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
	}
}

// inHiddenKey reports whether a column is part of a table's hidden key. The key begins with the
// shard key that the table had when it got it, and placement changes keep it.
func inHiddenKey(rel *catalog.Relation, col *catalog.Column) bool {
	return rel.PrimaryKey != nil && rel.PrimaryKey.Hidden &&
		slices.ContainsFunc(rel.PrimaryKey.Keys, func(k catalog.IndexKey) bool { return k.Column == col.Num })
}
