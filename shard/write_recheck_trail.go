package shard

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/recheck"
)

// rowTrail tells whether rows have moved to or from a key. When in doubt, it says that they have.
type rowTrail struct {
	store *storage.Store
	rel   *catalog.Relation
	key   []byte
}

// The two marks of a key. They are events that belong to no transaction, and which the change stream therefore omits.
const (
	departure = iota
	arrival
)

func markKey(rel *catalog.Relation, rowKey []byte, mark uint32) []byte {
	key := tablecodec.EventHead(placement.Unit{Space: spaceOf(rel), N: tablecodec.UnitOfRowKey(rowKey)}, rel.StorageID())
	return history.Order{Position: mark}.Append(append(key, rowKey[tablecodec.UnitPrefixBytes:]...))
}

// mark records that an update takes a locked row from a key, or brings it there.
func (s *source) mark(t *table, key []byte, mark uint32) error {
	if t.Rel.Hidden {
		return nil
	}
	return s.t.tx.Put(markKey(t.Rel, key, mark), []byte{history.EventUpdate})
}

// movesRows reports whether the rows that are being deleted or inserted are those that an update moves.
func (s *source) movesRows() bool { return s.m.MovesRows || s.changesPartition }

// markMoved is mark for a deletion or an insertion, if that is part of a move.
func (s *source) markMoved(t *table, key []byte, mark uint32) error {
	if !s.movesRows() {
		return nil
	}
	return s.mark(t, key, mark)
}

// describe completes the facts of a row that has changed since a run's snapshot. since is that of the run's rule.
func (r rowTrail) describe(row *recheck.Row, snapshot, since hlc.Timestamp) error {
	v, ok, err := r.store.NewestTimes(r.key)
	if err != nil {
		return err
	}
	row.Gone = !ok || v.Tombstone
	if since != 0 {
		if row.Arrived, err = r.arrivedAfter(since); err != nil {
			return err
		}
	}
	row.Departed, err = r.departedAfter(snapshot)
	return err
}

// departedAfter reports whether a row has left the key after a time. Moves between cells that no update causes leave no
// mark, nor do those between partitions through a router of protocol 20. So any change counts where they happen.
func (r rowTrail) departedAfter(ts hlc.Timestamp) (bool, error) {
	marked, err := r.marked(departure, ts)
	return marked || r.rel.Partition != nil || r.rel.Placement.Strategy == catalog.Vector, err
}

// arrivedAfter reports whether a row has come to the key after a time. A move between cells that no update causes keeps
// the row's write time instead of leaving a mark, and a partition's row may have come from another if it is new or back.
func (r rowTrail) arrivedAfter(ts hlc.Timestamp) (arrived bool, err error) {
	if arrived, err = r.marked(arrival, ts); arrived || err != nil || r.rel.Partition == nil && r.rel.Placement.Strategy != catalog.Vector {
		return arrived, err
	}
	versions := r.store.Versions(storage.Export{Lo: r.key, Hi: append(slices.Clone(r.key), 0), Above: ts, Base: true})
	defer versions.Close()
	absent, live := true, false // just before the last version seen, and at some time after it; they come newest first
	for versions.Next() {
		v := versions.Version()
		if v.Time > ts && !v.Tombstone && v.WriteTime != v.Time || v.Tombstone && live && r.rel.Partition != nil {
			return true, nil
		}
		absent, live = v.Time > ts || v.Tombstone, live || !v.Tombstone
	}
	if errors.Is(versions.Err(), storage.ErrTooOld) {
		return true, nil
	}
	return absent && r.rel.Partition != nil, versions.Err()
}

// ageAt compares the key's row with its state at a time. When in doubt, it says that the row existed.
func (r rowTrail) ageAt(ts hlc.Timestamp) recheck.Age {
	v, ok, err := r.store.NewestTimes(r.key)
	if err == nil && (!ok || v.Time <= ts) { // also a row of the transaction's own
		return recheck.Stable
	}
	sn := r.store.Snapshot(ts, refusePrepared)
	defer sn.Close()
	if _, ok, err = (txn.View{Snapshot: sn}).Summaries(storage.AnyLayout).Get(r.key); ok || err != nil {
		return recheck.Revised
	}
	return recheck.New
}

func (r rowTrail) marked(mark uint32, after hlc.Timestamp) (bool, error) {
	v, ok, err := r.store.NewestTimes(markKey(r.rel, r.key, mark))
	return ok && v.Time > after || after < r.store.Horizon(), err
}
