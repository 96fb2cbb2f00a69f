package shard

import (
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/tablelock"
)

// earlyRelease lets a participant release its row locks as soon as it learns of the commit (T10). The store
// then shows the intents to writers as versions. All other locks stay until the versions are stored, because
// index builds under a table lock and checks under a unique value's lock read at snapshots.
type earlyRelease struct {
	locks   *txn.Locks
	store   func() *storage.Store
	catalog func() *catalog.Catalog
}

// earlyLocksMax is the most locks that a transaction may hold and still release early. It excludes bulk
// writes, whose resolution costs far more than a sync.
var earlyLocksMax = threshold.Of("shard.earlyLocksMax", 1024, 2, 16)

// plan implements txntable.Options.EarlyRelease.
func (e earlyRelease) plan(gid string, id txn.ID, commit hlc.Timestamp) (releaseLocked func(), lazy bool) {
	cat, store, count := e.catalog(), e.store(), 0
	lazy = true
	for key, mode := range e.locks.Of(id) {
		switch count++; {
		case count > earlyLocksMax:
			return nil, false
		case key[0] == tablecodec.RowTag:
		case key[0] == 'u':
			lazy = false // waiters for a unique value need the RESOLVE record at once
		case mode != txn.KeyShare && mode != txn.OfTable(tablelock.RowShare) || !plainTable(cat, key):
			return nil, false
		}
	}
	return func() {
		if !seeded("T10 released intents count as versions") {
			store.MarkCommitted(gid, commit)
		}
		e.locks.ReleaseWhere(id, func(key string) bool { return key[0] == tablecodec.RowTag })
	}, lazy
}

// plainTable reports whether a lock key is that of a table in cat that has no vector index. Tables with a vector
// index rule out early release, because that index is maintained under row locks, and learns of a commit only from
// the applier.
func plainTable(cat *catalog.Catalog, lock string) bool {
	id, ok := tablecodec.TableOfLock([]byte(lock))
	if !ok || cat == nil {
		return false
	}
	rel, ok := cat.ByStorage(id)
	return ok && !slices.ContainsFunc(rel.Indexes, (*catalog.Index).IsVector)
}
