package shard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// A vacuum deletes the stale entries that moves have left in a b-tree, so that index-only scans can trust it
// again. No entry becomes stale in a slot that the shard owns. A vacuum can therefore read each batch at a
// snapshot of its own, and its result holds until the ownership of slots changes.
//
// Rejected: deleting these entries while rows arrive. That costs a move a lookup for each version, and says
// nothing about slots that an earlier release has moved.

// vacuumBatch is how many entries a vacuum reads at one snapshot.
var vacuumBatch = threshold.Of("shard.vacuumBatch", 4096, 16, 256)

// vacuumTime bounds the vacuums of one round of the collector.
const vacuumTime = 2 * time.Second

// indexVacuums holds the vacuums of one ownedSet: an *indexVacuum for each catalog.StorageID of an index.
type indexVacuums struct{ byIndex sync.Map }

// indexVacuum is the progress of one index's vacuum on this node.
type indexVacuum struct {
	table, index types.OID
	storage      catalog.StorageID
	next         []byte        // the first entry that is not checked; only the collector uses it
	floor        hlc.Timestamp // no copied version is newer; only the collector uses it
	cleanFrom    atomic.Uint64 // the first snapshot without stale entries; 0 until the vacuum ends
}

// clean reports whether the vacuum of index x has finished, so that a snapshot at the given timestamp sees no stale
// entry in it. The first call for an index requests its vacuum.
func (l *indexVacuums) clean(table types.OID, x *catalog.Index, at hlc.Timestamp) bool {
	id := x.StorageID()
	v, ok := l.byIndex.Load(id)
	if !ok {
		v, _ = l.byIndex.LoadOrStore(id, &indexVacuum{table: table, index: x.OID, storage: id, next: tablecodec.IndexPrefix(id)})
	}
	from := hlc.Timestamp(v.(*indexVacuum).cleanFrom.Load())
	return from != 0 && at >= from
}

// vacuumRound is the collector's work on the requested vacuums.
type vacuumRound struct {
	s     *Shard
	slots *ownedSet
}

func (r *vacuumRound) run(ctx context.Context) (failed error) {
	ctx, cancel := context.WithTimeout(ctx, vacuumTime)
	defer cancel()
	// The next owner of a sealed slot may already write it. A tombstone above those versions would hide their
	// entries if the slot returned.
	if r.slots = r.ownedSlots(); r.slots.sealed {
		return nil
	}
	for _, value := range r.slots.vacuums.byIndex.Range {
		v := value.(*indexVacuum)
		for more := v.cleanFrom.Load() == 0; more; {
			var err error
			if more, err = r.advance(ctx, v); ctx.Err() != nil {
				return failed
			}
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func (r *vacuumRound) ownedSlots() *ownedSet {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	return r.s.mu.units.of(0)
}

// advance vacuums one batch, and reports whether the next can follow in this round. A standby waits at a stale
// entry until its primary has deleted it.
func (r *vacuumRound) advance(ctx context.Context, v *indexVacuum) (more bool, err error) {
	s := r.s
	moved := make([]placement.Unit, len(r.slots.moved))
	for i, n := range r.slots.moved {
		moved[i].N = n
	}
	if v.floor == 0 { // a restart forgets when the slots arrived
		v.floor = max(r.slots.since, s.Visible())
	}
	at, err := s.Settled(moved)
	if err != nil || s.catalogs.Pending.Applying(at) {
		return false, err
	}
	cat := s.Catalog()
	if at < max(v.floor, hlc.Timestamp(cat.Version()), s.store().Horizon()) {
		return false, nil
	}
	t, x, err := r.resolve(ctx, cat, v)
	if x == nil {
		r.slots.vacuums.byIndex.Delete(v.storage)
		return false, err
	}
	tombstones, next, err := r.findStale(ctx, t, x, v.next, at)
	if err != nil || r.ownedSlots() != r.slots { // the rows of a slot that has left vanish from all snapshots
		return false, err
	}
	if len(tombstones) > 0 {
		if _, leading := s.Leading(); !leading {
			return false, nil
		}
		if err := s.Ingest(ctx, tombstones); err != nil {
			return false, err
		}
	}
	if v.next = next; next == nil {
		v.cleanFrom.Store(uint64(s.Visible())) // an iterator of an earlier snapshot may predate the tombstones
	}
	return next != nil, nil
}

// resolve returns the index of a vacuum, or nil if the committed catalog does not have it.
func (r *vacuumRound) resolve(ctx context.Context, cat *catalog.Catalog, v *indexVacuum) (*table, *tablecodec.Index, error) {
	rel, ok := cat.ByOID(v.table)
	if !ok {
		return nil, nil, nil
	}
	t, err := r.s.table(ctx, cat, rel)
	if err != nil {
		return nil, nil, err
	}
	if x := t.Index(v.index); x != nil && x.StorageID() == v.storage && t.Placer.Spread() && !t.Placer.Own() {
		return t, x, nil
	}
	return nil, nil, nil
}

// findStale checks a batch of entries against their rows. It returns tombstones for the stale ones, and the first
// key of the next batch, or nil. The tombstones have the snapshot's timestamp, so they need no row lock: a
// transaction that gives a row its earlier value again writes the entry above them.
func (r *vacuumRound) findStale(ctx context.Context, t *table, x *tablecodec.Index, from []byte, at hlc.Timestamp) (tombstones []storage.Version, next []byte, err error) {
	view := txn.View{Snapshot: r.s.store().Snapshot(at, skipIntents)}
	defer view.Snapshot.Close()
	entries, rows := view.Scan(from, tablecodec.PrefixEnd(tablecodec.IndexPrefix(x.StorageID())), false), view.ScatteredReader()
	defer func() { err = cmp.Or(err, entries.Close(), rows.Close()) }()
	deadline, _ := ctx.Deadline()
	until := time.Now().Add(time.Until(deadline) / 2) // a slow disk must leave time to log the batch
	for n := 0; entries.Next(); n++ {
		entry := entries.Row().Key
		if n == vacuumBatch || n > 0 && time.Now().After(until) {
			return tombstones, slices.Clone(entry), nil
		}
		if stale, err := r.isStale(rows, t, x, entry); err != nil {
			return nil, nil, err
		} else if stale {
			tombstones = append(tombstones, storage.Version{Key: slices.Clone(entry), Time: at, WriteTime: at, Tombstone: true})
		}
	}
	return tombstones, nil, entries.Err()
}

// isStale reports whether a move has left an index entry stale: its slot may have been copied to this shard,
// and its row is missing or no longer matches it. Entries of other slots are never stale.
func (r *vacuumRound) isStale(rows *txn.Reader, t *table, x *tablecodec.Index, entry []byte) (bool, error) {
	key, unit, err := x.RowKeyOf(t.Rel.StorageID(), entry)
	if _, moved := slices.BinarySearch(r.slots.moved, unit); err != nil || !moved {
		return false, err
	}
	found, exists, err := rows.Get(key)
	if err != nil || !exists {
		return true, err
	}
	row, err := t.DecodeInPlace(found.Value, nil)
	if err != nil {
		return false, err
	}
	matches, err := x.Matches(row, entry, nil)
	return !matches, err
}
