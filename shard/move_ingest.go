package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// ExportUnits returns an iterator over a key range, for copying it to another shard. It yields all versions
// above the garbage horizon, and the newest at or below it. A copy can be resumed from the last key that
// arrived.
func (s *Shard) ExportUnits(lo, hi []byte) *storage.Versions {
	return s.store().Versions(storage.Export{Lo: lo, Hi: hi, Above: s.store().Horizon(), Base: true})
}

// Ingest logs row versions that another shard sent, keeping their commit timestamps, and creates their index
// entries with the same timestamps. It holds a writer's lock on their tables until they are applied, so it
// and DDL wait for each other.
//
// It skips rows of units that this shard already owns: it has all their rows, and later changes to the former
// owner's leftovers do not matter.
func (s *Shard) Ingest(ctx context.Context, versions []storage.Version) error {
	return ingest(ctx, s, versions, fromMove)
}

// provenance says where ingested versions come from. Only those of a move belong to another shard's units.
type provenance int

const (
	fromMove provenance = iota
	fromBackup
	fromOverlay // a branch stores the rows that it has been reading all along
)

// ingest logs copied row versions with their index entries, as Shard.Ingest does, for any provenance.
func ingest(ctx context.Context, s *Shard, versions []storage.Version, from provenance) error {
	if err := awaitStorage(ctx, s, versions); err != nil {
		return err
	}
	id := txn.ID(s.txids.Add(1))
	release := func() { s.locks.Release(id) }
	err := s.shareTables(ctx, id, tablesIn(versions))
	a := ingestBatch{s: s, from: from, units: unitSet{}, postings: copiedPostings{locker: id}}
	if err == nil {
		err = a.addAll(ctx, versions)
	}
	if err == nil {
		err = s.space.admit(int64(a.b.Size()))
	}
	if err != nil || a.b.Count() == 0 {
		release()
		return err
	}
	_, err = s.pipeline.Commit(ctx, commit.Header{Type: wal.TypeIngest}, func(hlc.Timestamp) ([]byte, error) {
		for u := range a.units {
			if s.mu.units.has(u) {
				return nil, errTakenOver
			}
		}
		return a.b.Encode(), nil
	}, release)
	if errors.Is(err, errTakenOver) {
		return s.Ingest(ctx, versions)
	}
	if err == nil {
		a.vectors.Cache()
	}
	return err
}

// awaitStorage resolves the prepared transactions that may have allocated a storage id which occurs in versions, if
// the catalog does not know that id yet. The sender may have applied such DDL before this shard, and the rows would
// then get no index entries.
func awaitStorage(ctx context.Context, s *Shard, versions []storage.Version) error {
	cat := s.Catalog()
	pending := func(id catalog.StorageID) bool { return cat != nil && !cat.Given(types.OID(id)) }
	if !slices.ContainsFunc(tablesIn(versions), pending) {
		return nil
	}
	newest := slices.MaxFunc(versions, func(a, b storage.Version) int { return cmp.Compare(a.Time, b.Time) }).Time
	if len(s.txns.PreparedUpTo(newest)) == 0 {
		return nil
	}
	return resolveUpTo(ctx, s, hlc.Max, max(newest, s.Visible()))
}

// errTakenOver aborts an ingest whose units became this shard's while their rows were in transit.
var errTakenOver = errors.New("the units are this shard's now")

// ingestBatch builds the log record for a batch of ingested row versions and their index entries.
type ingestBatch struct {
	s     *Shard
	b     storage.Batch
	units unitSet // the units of its rows, which another shard owns
	from  provenance

	postings copiedPostings
	vectors  vecstore.Arrivals

	// last caches table lookups, since rows arrive unit by unit and many share a timestamp. The table lock
	// keeps the definition stable.
	last struct {
		unit   []byte // the unit's key prefix; nil before the first row
		table  *table
		time   hlc.Timestamp
		atTime *table // the table at that time

		released hlc.Timestamp // when the table got other storage; 0 if it has not
	}
}

// tablesIn returns the storage ids of the tables that have rows among versions.
func tablesIn(versions []storage.Version) (tables []catalog.StorageID) {
	for _, v := range versions {
		if len(v.Key) >= 9 && v.Key[0] == tablecodec.RowTag && !slices.Contains(tables, tablecodec.TableOfRowKey(v.Key)) {
			tables = append(tables, tablecodec.TableOfRowKey(v.Key))
		}
	}
	return tables
}

// shareTables takes a writer's shared lock on each table. It holds none while it waits for another, so it
// cannot be part of a deadlock.
func (s *Shard) shareTables(ctx context.Context, id txn.ID, tables []catalog.StorageID) error {
	for i := 0; i < len(tables); i++ {
		key := string(tablecodec.TableLock(tables[i]))
		err := s.locks.Acquire(ctx, id, key, txn.KeyShare, txn.Skip, 0)
		if errors.Is(err, txn.ErrSkipped) {
			s.locks.Release(id)
			err = s.locks.Acquire(ctx, id, key, txn.KeyShare, txn.Block, 0)
			i = -1 // start over
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *ingestBatch) addAll(ctx context.Context, versions []storage.Version) error {
	const times = 17 // bytes that a version needs beyond the fields of any op
	var size int64
	for _, v := range versions {
		size += int64(times + len(v.Key) + len(v.Value))
	}
	a.b.Grow(len(versions), size+size/8) // index entries add to it, and growing would copy the whole record
	for _, v := range versions {
		a.s.clock.Observe(v.Time) // the record must be newer than its contents, because a catalog is read as of the record
		if err := a.add(ctx, v); err != nil {
			return err
		}
	}
	return nil
}

func (a *ingestBatch) add(ctx context.Context, v storage.Version) error {
	if len(v.Key) < 9 || v.Key[0] != tablecodec.RowTag {
		a.b.PutVersion(v)
		return nil
	}
	last := &a.last
	if unit := v.Key[:tablecodec.UnitPrefixBytes]; !bytes.Equal(unit, last.unit) {
		cat, rel, released := tableStoredUnder(a.s.Catalog(), a.s.catalogs.Above(0), tablecodec.TableOfRowKey(v.Key))
		if rel == nil { // the table was dropped meanwhile
			a.b.PutVersion(v)
			return nil
		}
		t, err := a.s.table(ctx, cat, rel)
		if err != nil {
			return err
		}
		if t.Placer.Spread() && a.from == fromMove {
			if a.s.ownsUnit(t, tablecodec.UnitOfRowKey(v.Key)) {
				return nil
			}
			a.units[t.Unit(tablecodec.UnitOfRowKey(v.Key))] = struct{}{}
		}
		last.unit, last.table, last.atTime, last.released = unit, t, nil, released
	}
	a.b.PutVersion(v)
	if last.released != 0 && v.Time >= last.released {
		// The transaction that released the storage wrote this version, perhaps with types that no
		// committed definition of the storage has. No snapshot reads it, so it needs no entries.
		return nil
	}
	if last.atTime == nil || last.time != v.Time {
		then, err := a.s.tableAt(ctx, last.table, v.Time)
		if err != nil {
			return err
		}
		last.time, last.atTime = v.Time, then
	}
	if len(last.atTime.Indexes)+len(last.table.Inverted) == 0 || convertedSince(a.s, last.atTime, v) {
		return nil
	}
	if len(last.table.Inverted) > 0 {
		if err := a.postings.add(ctx, a, v); err != nil {
			return err
		}
	}
	return a.addEntries(ctx, last.atTime, v)
}

// addEntries adds the index entries of a copied row version to the record. Entries of versions that were
// replaced later remain, and point to rows that no longer have the value; readers check for that until a vacuum.
func (a *ingestBatch) addEntries(ctx context.Context, t *table, v storage.Version) error {
	gone := func(x *tablecodec.Index) { // a vector index tracks row versions itself, so it needs tombstones
		a.b.PutVersion(storage.Version{Key: append(tablecodec.IndexPrefix(x.StorageID()), v.Key[5:]...), Time: v.Time, WriteTime: v.WriteTime, Tombstone: true})
	}
	if v.Tombstone {
		for _, x := range t.Vectors {
			gone(x)
		}
		return nil
	}
	row, err := t.DecodeInPlace(v.Value, nil)
	if err != nil {
		return err
	}
	var entries []tablecodec.Entry
	for _, x := range t.Indexes {
		if !x.Inverted {
			entries, _ = t.AppendEntries(entries, x, tablecodec.UnitOfRowKey(v.Key), row) // see tablecodec.Table.EntriesOfCopy
		}
	}
	for _, x := range t.Vectors {
		if !slices.ContainsFunc(entries, func(e tablecodec.Entry) bool { return e.Index == x }) {
			gone(x)
		}
	}
	for _, e := range entries {
		var value []byte
		if e.Index.IsVector() {
			if _, inherited := a.s.store().OverlayOf(e.Key); a.from == fromOverlay && !inherited {
				continue // the branch's own index has the entry, or has deleted it and perhaps collected the tombstone
			}
			if value, err = a.vectors.Place(ctx, a.s.vectors, t.Table, e, v, row); err != nil {
				return err
			}
		}
		a.b.PutVersion(storage.Version{Key: e.Key, Value: value, Time: v.Time, WriteTime: v.WriteTime})
		end, err := a.s.undecodableSince(ctx, t, e, v.Time)
		if err != nil {
			return err
		}
		if !e.Index.IsVector() { // the row's deletion ends the entry of a vector index
			end = cmp.Or(end, a.last.released)
		}
		if end != 0 {
			a.b.PutVersion(storage.Version{Key: e.Key, Time: end, WriteTime: end, Tombstone: true})
		}
	}
	return nil
}

// undecodableSince returns the timestamp of the first definition after ts that changed an index's types so that
// entry e can no longer be decoded, or 0. That definition deleted such entries on the row's previous shard.
func (s *Shard) undecodableSince(ctx context.Context, t *table, e tablecodec.Entry, ts hlc.Timestamp) (hlc.Timestamp, error) {
	if e.Index.IsVector() {
		return 0, nil
	}
	for _, cat := range s.catalogs.Above(ts) {
		rel, ok := cat.ByStorage(t.Rel.StorageID())
		if !ok {
			return 0, nil
		}
		now, err := s.table(ctx, cat, rel)
		if err != nil {
			return 0, err
		}
		x := now.Index(e.Index.OID)
		if x == nil {
			return 0, nil
		}
		if _, _, err := x.RowKeyOf(rel.StorageID(), e.Key); err != nil {
			return hlc.Timestamp(cat.Version()), nil
		}
	}
	return 0, nil
}

// tableAt returns the definition with which to decode a row version written at ts. That is t, unless a
// column's stored type was different at ts, or the version is newer than t and has more columns.
func (s *Shard) tableAt(ctx context.Context, t *table, ts hlc.Timestamp) (*table, error) {
	cat := s.catalogs.RecentAt(ts)
	if cat == nil { // a pin can keep versions that are older than the catalogs in memory
		cat = s.catalogs.At(max(ts, s.store().Horizon()))
	}
	if cat == nil {
		return t, nil
	}
	rel, ok := cat.ByStorage(t.Rel.StorageID())
	if !ok || rel == t.Rel {
		return t, nil
	}
	for i, c := range rel.Columns {
		if i == len(t.Rel.Columns) || !ddl.SameStored(c.Type, t.Rel.Columns[i].Type) {
			return s.table(ctx, cat, rel)
		}
	}
	return t, nil
}
