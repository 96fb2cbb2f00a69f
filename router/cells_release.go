package router

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// dropReleasedUnits removes from the cluster map the units of tables that were dropped, or whose storage a
// placement change has replaced, once no snapshot or history pin needs them. The transaction that drops or
// changes the table cannot remove them, because it may still be rolled back.
func (k *CellKeeper) dropReleasedUnits(ctx context.Context, cat *catalog.Catalog) error {
	k.noteStorage(cat)
	m, err := k.r.clusterMap()
	if err != nil {
		return err
	}
	pins, err := NewHistory(k.r).Pins(ctx)
	if k.pinned = pins.Oldest(); err != nil {
		k.pinned = 0
		return err
	}
	maps.DeleteFunc(k.released, func(id uint32, _ time.Time) bool { _, listed := m.CellSets[id]; return !listed })
	pinned := sync.OnceValues(func() (*catalog.Catalog, error) { return k.r.catalogAt(ctx, k.pinned) })
	for _, space := range slices.Sorted(maps.Keys(m.CellSets)) {
		if !cat.SpaceReleased(space) || k.inGracePeriod(cat, space) {
			continue
		}
		if then, err := pinned(); err != nil {
			return err
		} else if !then.SpaceReleased(space) {
			continue
		}
		if err := k.r.o.AssignUnits(ctx, space, cluster.CellSet{}); err != nil {
			return types.Errorf(types.CodeOf(err), "units of the released storage %d: %w", space, err)
		}
	}
	return nil
}

// noteStorage drops the worker's state for tables that were dropped or have got new storage, and records when
// their old storage was released.
func (k *CellKeeper) noteStorage(cat *catalog.Catalog) {
	now := map[types.OID]uint32{}
	for rel := range cat.Relations() {
		if rel.Kind == catalog.KindTable && !rel.Hidden {
			now[rel.OID] = rel.Space()
		}
	}
	for table, id := range k.storage {
		if now[table] == id {
			continue
		}
		delete(k.fits, table)
		delete(k.former, table)
		delete(k.validations, table)
		delete(k.replicaWorkers, table)
		if now[table] != 0 && cat.SpaceReleased(id) {
			k.released[id] = time.Now()
		}
	}
	k.storage = now
}

// inGracePeriod reports whether snapshots may still read the replaced unit space id of a table that still
// exists: less than k.keep has passed since the worker first saw the replacement.
func (k *CellKeeper) inGracePeriod(cat *catalog.Catalog, id uint32) bool {
	if rel, ok := cat.ByOID(types.OID(id)); ok && !rel.Hidden && k.released[id].IsZero() { // its first storage, replaced before the worker's first round
		k.released[id] = time.Now()
	}
	return time.Since(k.released[id]) < k.keep
}
