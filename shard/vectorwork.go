package shard

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/tablecodec"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
	"github.com/heliosdb/helios/wal"
)

// tendVectors reads vector indexes before anybody searches, has new ones filled and keeps the others
// in shape, in steps that are in nobody's way. Only the primary writes; its standbys have what it
// did through the log.
func (s *Shard) tendVectors() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		wake := s.vectors.wake
		if cat := s.Catalog(); cat != nil && len(cat.VectorIndexed()) > promptTablesMax {
			wake = nil
		}
		select {
		case <-tick.C:
		case <-wake:
		case <-s.ctx.Done():
			return
		}
		if err := s.tendAll(s.ctx); err != nil && s.ctx.Err() == nil && s.serving() == nil {
			s.logger.Warn("vector index", "shard", s.opts.ID, "err", err)
		}
	}
}

// promptTablesMax is the number of tables with vector indexes up to which a definition starts a
// pass at once. A pass visits all of them, so with more the next tick has to do.
const promptTablesMax = 64

// wakeVectors has the indexes looked after now: the catalog has changed.
func (v *vectors) wakeUp() {
	select {
	case v.wake <- struct{}{}:
	default:
	}
}

func (s *Shard) tendAll(ctx context.Context) error {
	cat := s.Catalog()
	if cat == nil {
		return nil
	}
	var tables []*table
	there := map[types.OID]bool{}
	for _, rel := range cat.VectorIndexed() {
		t, err := s.table(ctx, cat, rel)
		if err != nil {
			return err
		}
		for _, x := range t.Vectors {
			there[x.OID] = true
		}
		tables = append(tables, t)
	}
	s.trimVectors(there)
	for _, t := range tables {
		for _, x := range t.Vectors {
			ix, err := s.vectorIndex(ctx, x) // on a standby, too: when it leads, searches find it there
			if err != nil {
				return err
			}
			if ix == nil { // damaged, or made for a type that the column no longer has
				s.closeVectors(x.OID)
				continue
			}
			if s.serving() != nil {
				continue
			}
			if err := s.tend(ctx, t, x, ix); err != nil {
				return err
			}
		}
	}
	return nil
}

// trimVectors gives back the memory of indexes that were dropped, and of rows that nobody sees.
func (s *Shard) trimVectors(there map[types.OID]bool) {
	horizon := uint64(s.store().Horizon())
	for _, x := range s.vectors.left(there) { // the applier, for whom all commits wait, wants the lock, too
		x.Forget(horizon)
	}
}

// left closes the indexes that are not there any more, and gives the others that have been read.
func (v *vectors) left(there map[types.OID]bool) (out []*vecindex.Index) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for oid, o := range v.mu.open {
		if !there[oid] {
			v.forget(o)
			continue
		}
		select {
		case <-o.loaded:
			out = append(out, o.index)
		default:
		}
	}
	return out
}

// tendSteps is how many steps are done for one index before the others have their turn.
const tendSteps = 64

// tend does what there is to do for one index, or a part of it.
func (s *Shard) tend(ctx context.Context, t *table, x *tablecodec.Index, ix *vecindex.Index) error {
	if !ix.View().State().Ready {
		s.beginBuild(t, x, ix)
		return nil
	}
	for range tendSteps {
		if s.serving() != nil {
			return nil
		}
		since := s.Visible()
		w, ok, err := ix.Work(func(key string, since uint64) ([]float32, bool, error) { return s.vectorSince(t, x, key, since) })
		if err != nil || !ok {
			return err
		}
		if err := s.logVectors(ctx, t, x, w.Ops, since); err != nil {
			return err
		}
	}
	s.vectors.wakeUp() // for the rest
	return nil
}

// vectorSince reads the vector that a row has had since a time.
func (s *Shard) vectorSince(t *table, x *tablecodec.Index, key string, since uint64) ([]float32, bool, error) {
	v, ok, err := s.store().Newest(append(tablecodec.TablePrefix(t.Rel.OID), key...))
	if err != nil || !ok || v.Tombstone || uint64(v.Time) != since {
		return nil, false, err
	}
	row, err := t.Decode(v.Value, x.Reads)
	if err != nil {
		return nil, false, err
	}
	vector, _, err := x.VectorOf(row)
	return vector, vector != nil, err
}

// logVectors writes changes of an index that were chosen by the rows there were since a time. An
// entry that has a time takes the place of that version: it needs no lock, since whoever changes the
// row writes a younger one. Of units that were dropped since nothing is written: the entries would
// outlive their rows.
func (s *Shard) logVectors(ctx context.Context, t *table, x *tablecodec.Index, ops []vecindex.Op, since hlc.Timestamp) error {
	if len(ops) == 0 {
		return nil
	}
	var b storage.Batch
	units := unitSet{}
	for _, op := range ops {
		if !vecindex.IsMeta(op.Key) {
			units[t.Unit(binary.BigEndian.Uint32(op.Key))] = struct{}{}
		}
		key := append(tablecodec.IndexPrefix(x.OID), op.Key...)
		switch {
		case op.Time != 0:
			b.PutVersion(storage.Version{Key: key, Value: op.Value, Time: hlc.Timestamp(op.Time), WriteTime: hlc.Timestamp(op.Time)})
		case op.Delete:
			b.Delete(key)
		default:
			b.Put(key, op.Value)
		}
	}
	if err := s.space.take(int64(b.Size())); err != nil {
		return err
	}
	gone := unitSet{}
	var last hlc.Timestamp
	_, err := s.logRecord(ctx, wal.TypeIngest, 0, func(hlc.Timestamp) ([]byte, error) {
		for u := range units {
			if at := s.mu.dropped[u]; at > since {
				gone[u], last = struct{}{}, max(last, at)
			}
		}
		if len(gone) > 0 {
			return nil, errDropped
		}
		return b.Encode(), nil
	})
	if !errors.Is(err, errDropped) {
		return err
	}
	// Who chooses again before the drop is applied would choose the same.
	if err := s.waitFor(ctx, func() (bool, error) { return len(s.mu.inflight) == 0 || s.mu.inflight[0].time > last, nil }); err != nil {
		return err
	}
	left := slices.DeleteFunc(slices.Clone(ops), func(op vecindex.Op) bool {
		_, dropped := gone[t.Unit(binary.BigEndian.Uint32(op.Key))]
		return dropped && !vecindex.IsMeta(op.Key)
	})
	return s.logVectors(ctx, t, x, left, since)
}

// errDropped says that units were dropped whose rows were to get new entries.
var errDropped = errors.New("the units were dropped")

// checkVectors looks whether each row there is has its vector for a new index, which a build
// fills later; done is false for an index of another kind. Writers go on: a second pass looks at what
// has changed during the first. What a transaction commits after that, and began to write before the
// index was known, is not refused: such a row counts as one without a vector.
func (t *Tx) checkVectors(ctx context.Context, before, after *catalog.Catalog, f ddl.Fill) (done bool, err error) {
	rel, _ := after.ByOID(f.Table)
	if x, ok := rel.IndexByOID(f.Index); !ok || x.Method == "btree" {
		return false, nil
	}
	tb, err := t.e.table(ctx, after, rel)
	if err != nil {
		return true, err
	}
	x := tb.Index(f.Index)
	if _, old := before.ByOID(f.Table); !old || x == nil { // a new table has no rows
		return true, nil
	}
	// Clients may have been answered for what is prepared here still.
	if _, err := t.endDecided(ctx, t.e.locks.Holders(string(tablecodec.TableLock(f.Table)))); err != nil {
		return true, err
	}
	since := t.e.Visible()
	err = t.ownRows(ctx, tb, func(row types.Row) error {
		_, _, err := x.VectorOf(row)
		return err
	})
	if err != nil {
		return true, err
	}
	return true, t.e.eachVersion(ctx, tb, func(v storage.Version) error {
		if v.Time <= since || !t.e.answersFor(tb, tablecodec.UnitOfRowKey(v.Key)) {
			return nil
		}
		row, err := tb.Decode(v.Value, x.Reads)
		if err == nil {
			_, _, err = x.VectorOf(row)
		}
		return err
	})
}

// eachVersion calls f with the newest version of each row of a table. It reads a part at a
// time, each as of its own moment, so that it holds up no clean-up.
func (s *Shard) eachVersion(ctx context.Context, t *table, f func(storage.Version) error) error {
	prefix := tablecodec.TablePrefix(t.Rel.OID)
	for lo := prefix; lo != nil; {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		if err := s.serving(); err != nil {
			return err
		}
		var err error
		if lo, err = s.somePart(lo, tablecodec.PrefixEnd(prefix), f); err != nil {
			return err
		}
	}
	return nil
}

// partRows is how many rows a part has.
const partRows = 10_000

func (s *Shard) somePart(lo, hi []byte, f func(storage.Version) error) (next []byte, err error) {
	sn := s.store().Snapshot(s.store().Visible(), skipIntents)
	defer sn.Close()
	it := sn.Scan(lo, hi, false)
	defer it.Close()
	for n := 0; it.Next(); n++ {
		v := it.Version()
		if n == partRows {
			return slices.Clone(v.Key), nil
		}
		if err := f(v); err != nil {
			return nil, err
		}
	}
	return nil, it.Err()
}

// clearEntries deletes the vector indexes' entries of all rows: those, too, that are still
// to be written by a build that has seen the rows. What is written next is all there is.
func (t *Tx) clearEntries(ctx context.Context, tb *table) error {
	if len(tb.Vectors) == 0 {
		return nil
	}
	s, err := t.newest(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	prefix := tablecodec.TablePrefix(tb.Rel.OID)
	it := s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for it.Next() {
		if err := t.shrink(); err != nil {
			return err
		}
		for _, x := range tb.Vectors {
			if err := t.tx.Delete(append(tablecodec.IndexPrefix(x.OID), it.Row().Key[5:]...)); err != nil {
				return err
			}
		}
	}
	for _, x := range tb.Vectors {
		state := vecindex.State{Ready: true}
		if ix, err := t.e.vectorIndex(ctx, x); err != nil {
			return err
		} else if ix != nil {
			state.Next = ix.View().State().Next
		}
		if err := t.tx.Put(append(tablecodec.IndexPrefix(x.OID), vecindex.StateKey()...), state.Append(nil)); err != nil {
			return err
		}
	}
	return it.Err()
}

// VectorStatus describes a vector index as this node has it in memory.
type VectorStatus struct {
	Table, Index string
	Ready        bool
	Rows, Lists  int
	Bytes        int64     // of codes
	DiskBytes    int64     // in the store's files, without what has not been flushed
	Measured     int       // rows when efforts were measured, 0 before
	MeasuredAt   time.Time // and when that was
	Recall       float64   // that was found then for the usual target, 0 if unknown
}

// VectorIndexes describes the vector indexes in memory, by table and name.
func (s *Shard) VectorIndexes() []VectorStatus {
	cat := s.Catalog()
	if cat == nil {
		return nil
	}
	s.vectors.mu.Lock()
	open := maps.Clone(s.vectors.mu.open) // the applier wants the lock, and sizes may have to be read
	s.vectors.mu.Unlock()
	var out []VectorStatus
	for _, rel := range cat.VectorIndexed() {
		for _, x := range rel.Indexes {
			if o := open[x.OID]; o != nil {
				status := s.vectorStatus(o)
				status.Table, status.Index = rel.Name, x.Name
				out = append(out, status)
			}
		}
	}
	slices.SortFunc(out, func(a, b VectorStatus) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Index, b.Index))
	})
	return out
}

func (s *Shard) vectorStatus(o *openVectors) VectorStatus {
	v := o.index.View()
	state := v.State()
	status := VectorStatus{
		Ready: state.Ready, Rows: v.Rows(), Lists: v.Lists(), Bytes: v.Bytes(), Measured: int(state.Rows), Recall: float64(state.Recall),
	}
	if state.MeasuredAt != 0 {
		status.MeasuredAt = hlc.Timestamp(state.MeasuredAt).Time()
	}
	prefix := tablecodec.IndexPrefix(o.oid)
	if bytes, err := s.store().Size(prefix, tablecodec.PrefixEnd(prefix)); err == nil { // a store that is closed has none
		status.DiskBytes = int64(bytes)
	}
	return status
}
