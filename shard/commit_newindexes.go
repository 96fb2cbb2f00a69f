package shard

import (
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// newIndexes holds the storage ids of the B-trees that exist only in one transaction's draft catalog, that is, in
// its uncommitted DDL. No other transaction reads their entries before the commit, so the entries need no intents:
// a transaction that is logged in parts bulk loads them, as an index build does.
type newIndexes map[catalog.StorageID]bool

func newIndexesOf(t *Tx) newIndexes {
	if t.draft == nil {
		return nil
	}
	own, committed := newIndexes{}, t.e.Catalog()
	for rel := range t.draft.Relations() {
		if rel.Kind != catalog.KindTable || rel.Virtual || !t.defines(rel) {
			continue
		}
		for _, x := range rel.StoredIndexes() {
			if (x.Method == "btree" || x.Method == "") && !committed.Given(types.OID(x.StorageID())) {
				own[x.StorageID()] = true
			}
		}
	}
	return own
}

// covers reports whether a part of the transaction consists only of entries of these indexes.
func (own newIndexes) covers(part *storage.Batch) bool {
	for op := range part.Ops() {
		if id, ok := tablecodec.IndexOfKey(op.Key); op.Kind == storage.OpLock || !ok || !own[id] {
			return false
		}
	}
	return true
}
