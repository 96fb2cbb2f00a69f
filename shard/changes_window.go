package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/sequence"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// window is a history.Cursor over this shard's changes between two timestamps. It first sorts the keys and
// times of the versions, and then looks up the rows chunk by chunk. Between chunks it holds no state of the
// store, so a slow reader does not keep files from being deleted.
type window struct {
	e     *Engine
	store *storage.Store
	r     history.Request
	owned unitSet
	oids  tableOIDs
	keys  keySorter // item keys; those of rows end in the storage id
	marks []byte    // the encoded positions of sequences, which begin the first chunk

	at        hlc.Timestamp      // the timestamp of the commit being sent
	cat       *catalog.Catalog   // the catalog as of that commit
	before    *catalog.Catalog   // the catalog just before, if the commit changed it
	pending   []catalog.Change   // its catalog rows, until all are read
	emptied   map[types.OID]bool // the tables that it emptied; true for those that it rewrote
	backfills []types.OID        // its history.Definition.Backfilled
	dropped   [][]byte           // for each range that it dropped, the row key at which to continue
	inherited [][]byte           // the same for each table of a branch that it created
	key       []byte             // buffer
}

var (
	windowChunkBytes = threshold.Of("shard.windowChunkBytes", 256<<10, 256, 8<<10)
	windowChunkKeys  = threshold.Of("shard.windowChunkKeys", 16<<10, 4, 128) // bounds a call that skips most keys
)

// windowTags are the first bytes of the keys that a window reads.
var windowTags = string([]byte{catalogcache.MarkKey[0], tablecodec.CatalogTag, tablecodec.EventPrefix[0], tablecodec.RowTag})

// openCursor returns the cursor for a history request: a branch's diff, a table's rows at a timestamp, or a
// window of changes.
func openCursor(ctx context.Context, e *Engine, r history.Request) (history.Cursor, error) {
	if r.Diff {
		return openDiff(ctx, e, r)
	}
	if r.Table != 0 {
		return &storedRows{e: e, r: r}, nil
	}
	w := &window{e: e, store: e.store(), r: r, keys: newKeySorter(e.spill, e.opts.TxMemory), emptied: map[types.OID]bool{}}
	if err := w.open(ctx); err != nil {
		w.Close()
		return nil, historyError(err)
	}
	return w, nil
}

// historyError translates errors of the store for readers of history.
func historyError(err error) error {
	if _, ok := errors.AsType[*lossyError](err); ok {
		return history.ErrLost("A failover may have lost commits since then.")
	}
	switch {
	case errors.Is(err, storage.ErrTooOld), types.CodeOf(err) == "72000":
		return history.ErrLost("Garbage collection has removed the row versions, because the pin was too old or a disk was nearly full.")
	case errors.Is(err, storage.ErrClosed):
		return commit.NotPrimary()
	}
	return err
}

func (w *window) open(ctx context.Context) error {
	if err := w.e.syncOwnership(ctx, routedBy(w.r.Ownership)); err != nil {
		return err
	}
	if err := resolveUpTo(ctx, w.e.Shard, w.r.After, w.r.Until); err != nil {
		return err
	}
	written, err := w.store.Written(windowTags, w.r.After, w.r.Until)
	if err != nil {
		return err
	}
	defer written.Close()
	if w.owned, err = ownedUnits(w.e, w.r.Ownership); err != nil {
		return err
	}
	if err := checkRelocations(w.e.Shard, w.r); err != nil {
		return err
	}
	if w.cat = w.e.catalogs.At(w.r.After); w.cat == nil {
		return storage.ErrTooOld
	}
	if w.oids, err = newTableOIDs(w.store, w.cat, w.e.Catalog(), w.r.After); err != nil {
		return err
	}
	if w.r.Sequences {
		if err := w.readMarks(); err != nil {
			return err
		}
	}
	if err := written.Each(ctx, w.collect); err != nil {
		return err
	}
	return w.keys.finish()
}

// resolveUpTo waits until every commit at or below until is stored as versions, and no other can follow (T3,
// T8). It resolves prepared transactions as needed. It fails if a failover may have lost commits above after.
func resolveUpTo(ctx context.Context, s *Shard, after, until hlc.Timestamp) error {
	if err := s.pipeline.Serving(); err != nil {
		return err
	}
	if err := s.awaitReadable(ctx, until, nil); err != nil {
		return err
	}
	waiting := s.txns.PreparedUpTo(until)
	s.mu.Lock()
	lossy := s.mu.lossy
	s.mu.Unlock()
	if after < lossy {
		return errLossy(lossy)
	}
	for _, p := range waiting {
		o, err := s.txns.Lookup(ctx, p, until)
		if err != nil {
			return err
		}
		if o.State != twophase.Committed || o.Time > until {
			continue
		}
		if err := commitIntents(ctx, s, p, o); err != nil {
			return err
		}
	}
	return nil
}

// commitIntents resolves a prepared transaction that has committed, and waits until its intents are stored as
// versions.
func commitIntents(ctx context.Context, s *Shard, p txntable.Preparation, o twophase.Outcome) error {
	if _, noted := s.txns.Resolved(p); !noted {
		if err := s.ResolvePrepared(ctx, record.WholeGID(p.GID), o); err != nil && types.CodeOf(err) != "42704" {
			return err
		}
	}
	return s.txns.WaitResolved(ctx, p)
}

// ownedUnits returns the units that the shard owns. It fails if the node is not the primary, if version, the
// ownership version of the reader's map, is older than the shard's, or if a unit's reads are off for a cutover. A
// reader must open its iterator first, so that the iterator holds all row versions of these units (T19).
func ownedUnits(e *Engine, version uint64) (unitSet, error) {
	if version == 0 && e.o.Shards != nil && e.o.Shards() > 1 {
		return nil, errNeedsRouter("reading the change stream")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.pipeline.LeadingLocked() {
		return nil, commit.NotPrimary()
	}
	if err := e.checkMapVersion(version); err != nil {
		return nil, err
	}
	u := e.mu.units
	if u.readable != nil {
		return u.readable, nil
	}
	owned := unitSet{}
	for unit, x := range u.state {
		if x.State == record.UnitGone {
			continue
		}
		if err := u.checkAccess(unit, false); err != nil {
			return nil, err
		}
		owned[unit] = struct{}{}
	}
	u.readable = owned
	return owned, nil
}

// reportsUnit reports whether this shard is responsible for sending a table's rows in a unit to the change stream.
// Every shard has the rows of reference tables, so it sends those only if common is set.
func reportsUnit(owned unitSet, common bool, rel *catalog.Relation, unit uint32) bool {
	if rel.Placement.Strategy == catalog.Reference {
		return common
	}
	_, ok := owned[placement.Unit{Space: spaceOf(rel), N: unit}]
	return ok && !cluster.IsBorder(unit) && !slices.Contains(rel.Placement.DroppedRanges, unit)
}

// includes reports whether a relation belongs in the window: it is in the requested database, and not hidden.
func (w *window) includes(rel *catalog.Relation) bool {
	return !rel.Hidden && (w.r.Database == 0 || w.cat.In(rel.Database).Database().OID == w.r.Database)
}

// readMarks encodes the positions of the sequences that this shard owns into w.marks.
func (w *window) readMarks() error {
	cat := w.e.Catalog()
	return sequence.EachStored(w.store, func(oid types.OID, m sequence.Mark) error {
		sequences := cat.Sharers(oid)
		if rel, ok := cat.ByStorage(catalog.StorageID(oid)); ok && rel.Sequence != nil && cat.CounterOf(rel).OID == oid {
			sequences = append(sequences, rel)
		}
		if _, own := w.owned[placement.SequenceUnit(oid, w.e.opts.Slots)]; !own && w.r.Ownership != 0 {
			return nil
		}
		state := append(binary.BigEndian.AppendUint64(nil, uint64(m.Value)), 0)
		if m.Called {
			state[8] = 1
		}
		if _, exists := cat.ByOID(oid); !exists && cat.Released(catalog.StorageID(oid)) && w.r.Database == 0 && hlc.Timestamp(cat.Version()) > w.r.After {
			sequences = append(sequences, &catalog.Relation{OID: oid}) // the window's rows may have drawn from it before it was dropped
		}
		for _, rel := range sequences {
			if w.r.Database == 0 || cat.In(rel.Database).Database().OID == w.r.Database {
				key := binary.BigEndian.AppendUint32(history.AppendHead(nil, 0, history.KindSequence), uint32(rel.OID))
				w.marks = history.AppendItem(w.marks, history.Item{Key: key, New: state})
			}
		}
		return nil
	})
}

// collect adds the key of a version committed at ts to the sorter, if it is a user table's row, an event, a
// catalog row or a logged definition.
func (w *window) collect(key []byte, ts hlc.Timestamp) error {
	switch {
	case key[0] == tablecodec.RowTag:
		table := w.oids.of(tablecodec.TableOfRowKey(key))
		if table == 0 {
			return nil
		}
		w.key = append(appendRowItemKey(w.key[:0], ts, history.KindRow, table, key), key[1:tablecodec.IndexPrefixBytes]...)
	case key[0] == tablecodec.EventPrefix[0]:
		return w.collectEvent(key, ts)
	case key[0] == tablecodec.CatalogTag && key[1] != catalog.StatisticsKey:
		w.key = append(history.AppendHead(w.key[:0], ts, history.KindCatalog), key[1:]...)
	case bytes.HasPrefix(key, definitionPrefix):
		w.key = append(history.AppendHead(w.key[:0], ts, history.KindDefinition), key[len(definitionPrefix):]...)
	default:
		return nil
	}
	return w.keys.add(w.key)
}

// appendRowItemKey replaces the storage id of a row key by the table's OID and puts the unit last, so
// that the old and new location of a row that has moved sort next to each other.
func appendRowItemKey(dst []byte, ts hlc.Timestamp, kind byte, table types.OID, key []byte) []byte {
	dst = binary.BigEndian.AppendUint32(history.AppendHead(dst, ts, kind), uint32(table))
	dst = append(dst, key[tablecodec.UnitPrefixBytes:]...)
	return append(dst, key[tablecodec.IndexPrefixBytes:tablecodec.UnitPrefixBytes]...)
}

// Next implements history.Cursor.
func (w *window) Next(ctx context.Context) (chunk []byte, more bool, err error) {
	chunk, more, err = w.fill(ctx)
	return chunk, more, historyError(err)
}

func (w *window) fill(ctx context.Context) (chunk []byte, more bool, err error) {
	versions, err := w.store.Revisions(w.r.After)
	if err != nil {
		return nil, false, err
	}
	defer versions.Close()
	chunk, w.marks = w.marks, nil
	for n := 0; err == nil && len(chunk) < windowChunkBytes && n < windowChunkKeys; n++ {
		it := history.Item{Key: w.keys.current()}
		switch {
		case w.pending != nil && (it.Key == nil || it.Time() != w.at || it.Kind() != history.KindCatalog):
			err = w.applyCatalog()
		case len(w.dropped) > 0:
			chunk, err = w.appendDropped(chunk)
		case len(w.inherited) > 0:
			chunk, err = w.appendInherited(chunk)
		case it.Key == nil:
			return chunk, false, nil
		default:
			if it.Time() != w.at {
				w.at, w.before, w.backfills = it.Time(), nil, nil
				clear(w.emptied)
			}
			if chunk, err = w.appendVersion(chunk, it, versions); err == nil {
				err = w.keys.advance()
			}
		}
	}
	if err == nil {
		err = context.Cause(ctx)
	}
	return chunk, true, err
}

// appendVersion looks up the version that an item's key names, and appends the item if this shard
// is to send it.
func (w *window) appendVersion(chunk []byte, it history.Item, versions *storage.Revisions) (_ []byte, err error) {
	switch it.Kind() {
	case history.KindDefinition:
		w.key = append(append(w.key[:0], definitionPrefix...), it.Body()...)
	case history.KindCatalog:
		w.key = append(append(w.key[:0], tablecodec.CatalogTag), it.Body()...)
	default:
		if bytes.HasSuffix(it.Key, eventMark) {
			return w.appendEvent(chunk, it.Key, versions)
		}
		return w.appendRow(chunk, it, versions)
	}
	if _, it.New, err = w.lookUp(versions); err != nil {
		return nil, err
	}
	if it.Kind() == history.KindCatalog {
		w.pending = append(w.pending, catalog.Change{Key: bytes.Clone(it.Body()), Value: bytes.Clone(it.New)})
	} else {
		d, err := history.Decode[history.Definition](it.New)
		if err != nil {
			return nil, err
		}
		w.backfills = append(w.backfills, d.Backfilled...)
		for _, table := range d.Emptied {
			w.emptied[table] = w.emptied[table] || slices.Contains(d.Rewritten, table)
		}
	}
	if w.r.Common {
		chunk = history.AppendItem(chunk, it)
	}
	return chunk, nil
}

// appendRow looks up the old and new values of the row that an item names, and appends the item if this shard
// is to send it.
func (w *window) appendRow(chunk []byte, it history.Item, versions *storage.Revisions) (_ []byte, err error) {
	end := len(it.Key) - 4
	id := catalog.StorageID(binary.BigEndian.Uint32(it.Key[end:]))
	it.Key = it.Key[:end]
	table, primaryKey, unit := it.Row()
	rel, ok := w.cat.ByStorage(id)
	former := !ok && w.before != nil && !w.cat.Dropped(table) // the commit has given the table other storage
	if former {
		rel, ok = w.before.ByStorage(id)
	}
	if !ok || !w.includes(rel) || !reportsUnit(w.owned, w.r.Common, rel, unit) {
		return chunk, nil
	}
	w.key = slices.Grow(w.key[:0], tablecodec.UnitPrefixBytes)[:tablecodec.UnitPrefixBytes]
	tablecodec.PutUnitPrefix(w.key, id, unit)
	w.key = append(w.key, primaryKey...)
	if it.Old, it.New, err = w.lookUp(versions); err != nil {
		return nil, err
	}
	if former && it.New != nil { // written before a TRUNCATE
		return chunk, nil
	}
	backfilled := slices.Contains(w.backfills, table) // each of its rows then counts: see unfilledColumns
	if rewritten, emptied := w.emptied[table]; emptied {
		if it.Old = nil; rewritten && !versions.Moved() {
			it.Old = []byte{}
		}
	} else if versions.Moved() && bytes.Equal(it.Old, it.New) && !backfilled { // only refreshed: see rowRefresh
		return chunk, nil
	}
	if it.Old != nil || it.New != nil {
		chunk = history.AppendItem(chunk, it)
	}
	return chunk, nil
}

// lookUp returns the values of w.key before and after the current commit.
func (w *window) lookUp(versions *storage.Revisions) (before, after []byte, err error) {
	before, after, found, err := versions.At(w.key, w.at)
	if err == nil && !found {
		err = errMovedAway()
	}
	return before, after, err
}

func errMovedAway() error {
	return types.Errorf(shardproto.StaleMap, "stale map: rows have moved to another shard")
}

// applyCatalog advances to the catalog of the current commit, and notes the ranges that it dropped.
func (w *window) applyCatalog() error {
	next, err := w.cat.Apply(uint64(w.at), w.pending)
	if err != nil {
		return err
	}
	for _, row := range w.pending {
		if !catalog.IsRelation(row.Key) {
			continue
		}
		oid := types.OID(binary.BigEndian.Uint32(row.Key[1:]))
		old, existed := w.cat.ByOID(oid)
		rel, exists := next.ByOID(oid)
		if !existed && exists && next.BaseOf(rel) != 0 && w.includes(rel) {
			w.inherited = append(w.inherited, tablecodec.TablePrefix(rel.StorageID()))
		}
		if !existed || !exists || !w.includes(rel) {
			continue
		}
		for _, unit := range rel.Placement.DroppedRanges {
			if reportsUnit(w.owned, w.r.Common, old, unit) {
				w.dropped = append(w.dropped, tablecodec.UnitPrefix(rel.StorageID(), unit))
			}
		}
	}
	w.before, w.cat, w.pending = w.cat, next, nil
	return nil
}

// appendDropped appends to chunk a deletion for each of the next rows of the first range in w.dropped, until the
// chunk is full. For clients, the rows vanish with the commit that dropped the range. They are purged from the
// store only later, when another range may hold the same keys.
func (w *window) appendDropped(chunk []byte) ([]byte, error) {
	from := w.dropped[0]
	sn := w.store.Snapshot(w.at-1, skipIntents)
	defer sn.Close()
	it := sn.Scan(from, tablecodec.PrefixEnd(from[:tablecodec.UnitPrefixBytes]), false)
	defer it.Close()
	w.e.mu.Lock()
	here := w.e.mu.units.has(placement.Unit{Space: uint32(tablecodec.TableOfRowKey(from)), N: tablecodec.UnitOfRowKey(from)})
	w.e.mu.Unlock()
	if !here {
		return nil, errMovedAway()
	}
	for it.Next() {
		v := it.Version()
		if len(chunk) >= windowChunkBytes {
			w.dropped[0] = bytes.Clone(v.Key)
			return chunk, nil
		}
		w.key = appendRowItemKey(w.key[:0], w.at, history.KindDropped, w.oids.of(tablecodec.TableOfRowKey(from)), v.Key)
		chunk = history.AppendItem(chunk, history.Item{Key: w.key, Old: v.Value})
	}
	w.dropped = w.dropped[1:]
	return chunk, it.Err()
}

// Close implements history.Cursor.
func (w *window) Close() { w.keys.close() }
