package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/vecstore"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// ExportUnits walks over all versions of one key range above the garbage horizon, the
// newest at or below it included, for a copy to another shard. It can be resumed from
// the last key that arrived.
func (s *Shard) ExportUnits(lo, hi []byte) *storage.Versions {
	return s.store().Versions(storage.Export{Lo: lo, Hi: hi, Above: s.store().Horizon(), Base: true})
}

// Ingest logs versions that another shard sent, as they are: commit times included.
// Index entries of the rows are made here, with the same times. Until the rows are there
// they are those of a writer to their tables: a definition waits, or is waited for.
//
// Rows of units that this shard has taken over by now are passed over: it has had all of them, and
// what their former owner does to what it has left is of no concern.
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

// ingest is Ingest for versions of any provenance.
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

// awaitStorage returns when the catalog has the storage of the rows among versions. The sender may have
// applied the definition that drew it before this shard, and the rows would then get no index entries.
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

// errTakenOver says that units have become the shard's own while their rows were on the way.
var errTakenOver = errors.New("the units are this shard's now")

// ingestBatch is a record of what another shard has sent.
type ingestBatch struct {
	s     *Shard
	b     storage.Batch
	units unitSet // of its rows: another shard's
	from  provenance

	postings copiedPostings
	vectors  vecstore.Arrivals

	// Rows come unit by unit, and many have one time. The table's lock keeps its definition.
	last struct {
		unit   []byte // the beginning of its keys; nil: none
		table  *table
		time   hlc.Timestamp
		atTime *table // the table at that time

		released hlc.Timestamp // when the table got other storage; 0 if it has not
	}
}

// tablesIn lists the tables that have rows among versions.
func tablesIn(versions []storage.Version) (tables []catalog.StorageID) {
	for _, v := range versions {
		if len(v.Key) >= 9 && v.Key[0] == tablecodec.RowTag && !slices.Contains(tables, tablecodec.TableOfRowKey(v.Key)) {
			tables = append(tables, tablecodec.TableOfRowKey(v.Key))
		}
	}
	return tables
}

// shareTables takes the locks of a writer to tables. It holds none while it waits for another,
// so it is in nobody's deadlock.
func (s *Shard) shareTables(ctx context.Context, id txn.ID, tables []catalog.StorageID) error {
	for i := 0; i < len(tables); i++ {
		key := string(tablecodec.TableLock(tables[i]))
		err := s.locks.Acquire(ctx, id, key, txn.KeyShare, txn.Skip, 0)
		if errors.Is(err, txn.ErrSkipped) {
			s.locks.Release(id)
			err = s.locks.Acquire(ctx, id, key, txn.KeyShare, txn.Block, 0)
			i = -1 // all others again
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *ingestBatch) addAll(ctx context.Context, versions []storage.Version) error {
	const times = 17 // what a version has beside the fields of any op
	var size int64
	for _, v := range versions {
		size += int64(times + len(v.Key) + len(v.Value))
	}
	a.b.Grow(len(versions), size+size/8) // index entries add to it, and growing would copy the whole record
	for _, v := range versions {
		a.s.clock.Observe(v.Time) // the record is younger than what it holds: a catalog is read as of then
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
		if rel == nil { // dropped meanwhile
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

// addEntries adds the index entries of a copied row version. Entries of versions that a later one
// replaced lead to rows that no longer have the value: readers check.
func (a *ingestBatch) addEntries(ctx context.Context, t *table, v storage.Version) error {
	gone := func(x *tablecodec.Index) { // a vector index tells by itself which version of a row it has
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

// undecodableSince gives the time of the definition that has changed an index's types so that an entry
// from before cannot be read by them, 0 if there is none. It has deleted such entries where the
// row was.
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

// tableAt is a table as it was at ts if its rows were converted since: those from before are
// stored, and found, by the types that their columns had. The version may also be younger than t,
// with a column more.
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

// AppendVersion appends the wire form of a row version, without its key: commit time u64, write
// time u64, tombstone u8, value.
func AppendVersion(b []byte, v storage.Version) []byte { return record.AppendVersion(b, v) }

// DecodeVersion is the inverse of AppendVersion. The version points into key and b.
func DecodeVersion(key, b []byte) (storage.Version, error) { return record.DecodeVersion(key, b) }
