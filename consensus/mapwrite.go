package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// etcd takes 128 operations and 1.5 MiB in one transaction. The limits leave room for keys, and
// for the nodes and moves that must still fit into a map that has reached its limit of cells.
const (
	txnWritesMax  = 128
	txnBytesMax   = 1536 << 10
	writeBytesMax = 1280 << 10
)

var pagesPerWrite = threshold.Of("consensus.pagesPerWrite", 100, 1, 8)

// ErrTooLarge is wrapped when a change of the map exceeds what the store takes at once. Nothing
// was changed.
var ErrTooLarge = errors.New("the change of the cluster map is too large for the control store")

// write replaces revision old of the map; it returns ErrConflict if that is not the newest.
func (m Map) write(ctx context.Context, old storedMap, next *cluster.Map) error {
	if old.m == nil {
		old.m = &cluster.Map{}
	}
	if err := validateChange(old.m, next); err != nil {
		return err
	}
	stored, pages, err := pagedWrite(old.m, next)
	if err != nil {
		return err
	}
	if err := m.storeBacklog(ctx, old); err != nil {
		return err
	}
	if stored.head.Rev, err = m.store.Swap(ctx, append(pages, serialWrite(next), Put(mapKey, stored.head.Value, old.head.Rev))...); err != nil {
		return err
	}
	m.seen.Store(&stored)
	return nil
}

// validateChange refuses a map that readers would refuse. It leaves out the cells of unchanged tables while all
// shards remain, so that its cost follows the change.
func validateChange(old, next *cluster.Map) error {
	if slices.ContainsFunc(old.Shards, func(was cluster.Shard) bool { now, ok := next.Shard(was.ID); return !ok || now.State != was.State }) {
		return next.Validate()
	}
	changed := *next
	changed.CellSets = map[uint32]cluster.CellSet{}
	for table, set := range next.CellSets {
		if before, existed := old.CellSets[table]; !existed || !before.Equal(set) {
			changed.CellSets[table] = set
		}
	}
	return changed.Validate()
}

// pagedWrite encodes the head of a map, and returns the writes of pages that go with it.
func pagedWrite(old, next *cluster.Map) (storedMap, []Write, error) {
	pending := changedPages(old, next)
	pages, size := pending.take(pagesPerWrite), 0
	for _, w := range pages {
		size += len(w.value)
	}
	bare := *next
	bare.CellSets = nil
	guard := []headGuard{{State: "this cluster needs a newer version of Helios"}}
	value, err := marshal(mapHead{Guard: guard, Map: &bare, Pending: pending}, pagedFormat)
	if size += len(value); err == nil && size > writeBytesMax {
		err = fmt.Errorf("%w: it takes %d kB, the limit is %d kB", ErrTooLarge, size>>10, writeBytesMax>>10)
	}
	return storedMap{m: next, head: Item{Key: mapKey, Value: value}, paged: true, pending: pending}, pages, err
}

// take removes up to n changes and returns them as writes. They do not compare revisions: the
// head guards all pages.
func (c pageChanges) take(n int) []Write {
	ids := slices.SortedFunc(maps.Keys(c), func(a, b pageID) int {
		return cmp.Or(cmp.Compare(a.table, b.table), cmp.Compare(a.page, b.page))
	})
	var writes []Write
	for _, id := range ids[:min(n, len(ids))] {
		w := Write{key: id.key(), value: c[id], kind: put, unconditional: true}
		if len(w.value) == 0 {
			w.kind = remove
		}
		writes = append(writes, w)
		delete(c, id)
	}
	return writes
}

// storeBacklog makes the stored pages equal to revision old of the map, so that the next head
// need carry only its own changes. Readers do not notice: while old is the head they take these
// pages from it. So a writer may fail between any two batches.
func (m Map) storeBacklog(ctx context.Context, old storedMap) error {
	backlog := maps.Clone(old.pending)
	if !old.paged {
		found, err := m.list(ctx) // an earlier attempt may have left pages
		if err != nil {
			return err
		}
		backlog = pageChanges{}
		for table, set := range old.m.CellSets {
			backlog.compare(table, found.pages[table], encodePages(set))
			delete(found.pages, table)
		}
		for table, pages := range found.pages {
			backlog.compare(table, pages, nil)
		}
	}
	for batch := range slices.Chunk(backlog.take(len(backlog)), pagesPerWrite) {
		if _, err := m.store.Swap(ctx, append(batch, Check(mapKey, old.head.Rev))...); err != nil {
			return err
		}
	}
	return nil
}
