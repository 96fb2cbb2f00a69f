package shard

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/tablecodec"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vecindex"
)

// vectors are the vector indexes of a shard in memory. An index is read from the store when
// it is first wanted; from then on the applier changes both.
type vectors struct {
	count atomic.Int32 // of open: most records concern none
	room  *vecindex.Room
	wake  chan struct{}  // has them looked after
	turn  chan struct{}  // holds one: who has taken it fills an index
	few   [4]vecindex.Op // room for what a small record does to an index; guarded by Shard.applying

	mu struct {
		sync.Mutex
		open     map[types.OID]*openVectors
		building map[types.OID]*Building
	}
}

// openVectors is an index that is there or on its way.
type openVectors struct {
	oid    types.OID
	index  *vecindex.Index
	placed chan struct{} // closed when the centres are there, by which rows get their entries
	loaded chan struct{} // closed when index can be searched, or err says why not
	err    error

	// The applier's, and the loader's while it holds Shard.applying.
	loading  bool                // at first
	queue    [][]vecindex.Op     // what was applied since the load began
	prepared map[string][][]byte // keys of undecided versions by gid

	broken atomic.Bool // what was applied could not be read: searches read the rows
}

// vectorRoom is how much memory indexes may keep codes and vectors in.
const vectorRoom = 1 << 30

// vectorIndex gives an index in memory, and reads it from the store the first time. nil is
// one that cannot be used now.
func (s *Shard) vectorIndex(ctx context.Context, x *tablecodec.Index) (*vecindex.Index, error) {
	o := s.openVectors(x.OID, x.Shape)
	return s.vectorsWhen(ctx, x, o, o.loaded)
}

// vectorsWhen gives an index when it has come so far, nil if it cannot be used.
func (s *Shard) vectorsWhen(ctx context.Context, x *tablecodec.Index, o *openVectors, there <-chan struct{}) (*vecindex.Index, error) {
	select {
	case <-there:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-s.ctx.Done():
		return nil, types.Errorf("57P01", "terminating connection due to administrator command")
	}
	if o.failed() || o.index.Shape() != x.Shape {
		return nil, nil
	}
	return o.index, nil
}

// failed tells whether an index could not be read, or a change of it.
func (o *openVectors) failed() bool {
	select {
	case <-o.loaded:
		return o.err != nil || o.broken.Load()
	default:
		return false
	}
}

// vectorsLoaded tells whether an index is in memory, and has it read if it is not.
func (s *Shard) vectorsLoaded(x *tablecodec.Index) bool {
	select {
	case <-s.openVectors(x.OID, x.Shape).loaded:
		return true
	default:
		return false
	}
}

func (s *Shard) openVectors(oid types.OID, shape vecindex.Shape) *openVectors {
	v := &s.vectors
	v.mu.Lock()
	defer v.mu.Unlock()
	o := v.mu.open[oid]
	if o == nil {
		o = &openVectors{
			oid: oid, placed: make(chan struct{}), loaded: make(chan struct{}), loading: true, prepared: map[string][][]byte{},
		}
		o.index = vecindex.New(shape, v.room, func() (vecindex.Entries, error) { return s.entriesOf(oid) })
		v.mu.open[oid] = o
		v.count.Add(1)
		s.threads.Go(func() {
			defer close(o.loaded)
			placed := sync.OnceFunc(func() { close(o.placed) })
			defer placed()
			if err := s.loadVectors(o, placed); err != nil {
				s.applying.Lock()
				o.err, o.loading, o.queue = err, false, nil
				s.applying.Unlock()
				if s.ctx.Err() == nil {
					s.logger.Warn("read a vector index", "shard", s.opts.ID, "index", oid, "err", err)
				}
			}
		})
	}
	return o
}

// closeVectors forgets an index in memory; the next who wants it reads it again.
func (s *Shard) closeVectors(oid types.OID) {
	v := &s.vectors
	v.mu.Lock()
	defer v.mu.Unlock()
	if o := v.mu.open[oid]; o != nil {
		v.forget(o)
	}
}

// forget gives back the memory of an index; mu is held.
func (v *vectors) forget(o *openVectors) {
	delete(v.mu.open, o.oid)
	v.count.Add(-1)
	o.index.Close()
}

// reset forgets all indexes: a base copy has taken the store's place.
func (v *vectors) reset() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, o := range v.mu.open {
		v.forget(o)
	}
}

// loadVectors reads an index as it was at one moment, then what was applied meanwhile. It calls
// placed when it has the centres.
func (s *Shard) loadVectors(o *openVectors, placed func()) error {
	s.applying.Lock()
	at := s.store().Visible()
	sn := s.store().Snapshot(at, skipIntents)
	defer sn.Close()
	o.queue = nil
	err := s.undecidedVectors(o)
	s.applying.Unlock()
	if err != nil {
		return err
	}
	o.index.Since(uint64(at))
	prefix := tablecodec.IndexPrefix(o.oid)
	meta := binary.BigEndian.AppendUint32(slices.Clone(prefix), vecindex.Meta)
	if err := s.readVectors(o, sn, meta, tablecodec.PrefixEnd(prefix)); err != nil {
		return err
	}
	placed()
	if err := s.readVectors(o, sn, prefix, meta); err != nil {
		return err
	}
	s.applying.Lock()
	defer s.applying.Unlock()
	for _, ops := range o.queue {
		if err := o.index.Apply(ops); err != nil {
			return err
		}
	}
	o.loading, o.queue = false, nil
	return nil
}

// loadOps is how many entries are read at once.
const loadOps = 1 << 14

func (s *Shard) readVectors(o *openVectors, sn *storage.Snapshot, lo, hi []byte) error {
	it := sn.Scan(lo, hi, false)
	defer it.Close()
	var ops []vecindex.Op
	var bytes []byte // of their keys and values: the index keeps neither
	for it.Next() {
		if s.ctx.Err() != nil {
			return context.Cause(s.ctx)
		}
		v := it.Version()
		key := len(bytes)
		bytes = append(bytes, v.Key[tablecodec.IndexPrefixBytes:]...)
		value := len(bytes)
		bytes = append(bytes, v.Value...)
		ops = append(ops, vecindex.Op{Key: bytes[key:value:value], Value: bytes[value:], Time: uint64(v.Time)})
		if len(ops) == loadOps {
			if err := o.index.Apply(ops); err != nil {
				return err
			}
			ops, bytes = ops[:0], bytes[:0]
		}
	}
	if err := it.Close(); err != nil {
		return err
	}
	return o.index.Apply(ops)
}

// entries reads a vector index's entries as they were written, for codes that are not in memory.
type entries struct {
	*storage.Lookup
	key []byte // the index's prefix, and what follows
}

func (s *Shard) entriesOf(oid types.OID) (vecindex.Entries, error) {
	l, err := s.store().Lookup()
	if err != nil {
		return nil, err
	}
	return &entries{l, tablecodec.IndexPrefix(oid)}, nil
}

// At implements vecindex.Entries.
func (e *entries) At(key string, time uint64) (value []byte, ok bool, err error) {
	e.key = append(e.key[:tablecodec.IndexPrefixBytes], key...)
	v, ok, err := e.Lookup.At(e.key, hlc.Timestamp(time))
	return v.Value, ok && uint64(v.Time) == time && !v.Tombstone, err
}

// undecidedVectors finds the entries that prepared transactions have written; applying is held.
func (s *Shard) undecidedVectors(o *openVectors) error {
	return s.store().Prepared(func(p storage.Prepared) error {
		for _, k := range p.Keys {
			if oid, ok := tablecodec.IndexOfKey(k); ok && oid == o.oid {
				o.prepared[p.GID] = append(o.prepared[p.GID], slices.Clone(k[5:]))
			}
		}
		o.index.Hold(p.GID, o.prepared[p.GID])
		return nil
	})
}

// indexOps are what a batch does to an index; they point into the batch.
type indexOps struct {
	*openVectors
	ops []vecindex.Op
}

// byIndex appends what a batch does to open indexes, which is good until the next call.
func (v *vectors) byIndex(out []indexOps, b *storage.Batch, ts hlc.Timestamp) []indexOps {
	if v.count.Load() == 0 {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for op := range b.Ops() {
		oid, ok := tablecodec.IndexOfKey(op.Key)
		if !ok || v.mu.open[oid] == nil {
			continue
		}
		x := vecindex.Op{Key: op.Key[5:], Value: op.Value, Time: uint64(ts), Delete: op.Tombstone}
		switch op.Kind {
		case storage.OpVersion:
			x.Time = uint64(op.Time)
		case storage.OpDeleteRange: // of one key: see dropping.erase
			x.Value, x.Erase = nil, true
		case storage.OpPut, storage.OpDelete, storage.OpPutMoved, storage.OpDeleteMoved:
		default:
			continue
		}
		at := slices.IndexFunc(out, func(o indexOps) bool { return o.oid == oid })
		if at < 0 {
			if at, out = len(out), append(out, indexOps{openVectors: v.mu.open[oid]}); at == 0 {
				out[0].ops = v.few[:0]
			}
		}
		out[at].ops = append(out[at].ops, x)
	}
	return out
}

// commit takes what a record writes, ahead of the store: nobody reads at its time yet.
// Shard.applying is held here and below.
func (v *vectors) commit(b *storage.Batch, ts hlc.Timestamp) {
	var room [1]indexOps
	for _, o := range v.byIndex(room[:0], b, ts) {
		o.apply(o.ops)
	}
	clear(v.few[:]) // not to keep the record
}

// apply never fails the shard: the rows are all there without the index.
func (o *openVectors) apply(ops []vecindex.Op) {
	switch {
	case o.loading:
		ops = slices.Clone(ops)
		for i, op := range ops { // not to keep their records
			ops[i].Key, ops[i].Value = slices.Clone(op.Key), slices.Clone(op.Value)
		}
		o.queue = append(o.queue, ops)
	case o.err == nil && !o.broken.Load():
		o.broken.Store(o.index.Apply(ops) != nil)
	}
}

// prepare notes what a transaction has written that is not decided.
func (v *vectors) prepare(gid string, b *storage.Batch) {
	defer clear(v.few[:])
	for _, o := range v.byIndex(nil, b, 0) {
		for _, op := range o.ops {
			o.prepared[gid] = append(o.prepared[gid], slices.Clone(op.Key))
		}
		o.index.Hold(gid, o.prepared[gid])
	}
}

// resolve takes the outcome of a prepared transaction, whose intents the store still has.
func (v *vectors) resolve(s *storage.Store, gid string, ts hlc.Timestamp) error {
	if v.count.Load() == 0 {
		return nil
	}
	v.mu.Lock()
	var concerned []*openVectors
	for _, o := range v.mu.open {
		if len(o.prepared[gid]) > 0 {
			concerned = append(concerned, o)
		}
	}
	v.mu.Unlock()
	for _, o := range concerned {
		var ops []vecindex.Op
		for _, k := range o.prepared[gid] {
			in, ok, err := s.IntentAt(append(tablecodec.IndexPrefix(o.oid), k...))
			if err != nil {
				return err
			}
			if ok && ts != 0 {
				ops = append(ops, vecindex.Op{Key: k, Value: in.Value, Time: uint64(ts), Delete: in.Tombstone})
			}
		}
		o.apply(ops)
		o.index.Release(gid)
		delete(o.prepared, gid)
	}
	return nil
}

// vectorEntry gives the value of a row's entry. It waits for no more of the index than the centres:
// an entry may name a list that was given up since.
func (s *Shard) vectorEntry(ctx context.Context, x *tablecodec.Index, row types.Row) (placedVector, error) {
	o := s.openVectors(x.OID, x.Shape)
	ix, err := s.vectorsWhen(ctx, x, o, o.placed)
	if err != nil {
		return placedVector{}, err
	}
	if ix == nil { // its type is being changed: the row will be moved to a list
		ix = vecindex.New(x.Shape, vecindex.NewRoom(0), nil)
	}
	v, _, err := x.VectorOf(row)
	if err != nil {
		return placedVector{}, err
	}
	return placedVector{index: ix, vector: v, value: ix.Entry(v)}, nil
}

// placedVector is a vector, and its entry.
type placedVector struct {
	index      *vecindex.Index
	vector     []float32
	key, value []byte
}

// putEntry writes an index entry of a row.
func (s *source) putEntry(ctx context.Context, e tablecodec.Entry, row types.Row) error {
	if !e.Index.IsVector() {
		return s.t.tx.Put(e.Key, nil)
	}
	p, err := s.e.vectorEntry(ctx, e.Index, row)
	if err != nil {
		return err
	}
	p.key, s.t.placed = e.Key, &p
	return s.t.tx.Put(e.Key, p.value)
}

// placedLast gives the vector that the transaction has placed last, unless that was taken back.
func (t *Tx) placedLast() *placedVector {
	if t.placed == nil {
		return nil
	}
	if value, ok, err := t.tx.Newest(t.placed.key); err != nil || !ok || len(value) == 0 || &value[0] != &t.placed.value[0] {
		return nil
	}
	return t.placed
}

// keep leaves a vector with its index once it is committed: a search or a split will soon want it, and
// to read it from the store costs ten times as much.
func (p *placedVector) keep(ts hlc.Timestamp) {
	if p != nil {
		p.index.Keep([]vecindex.Op{{Key: p.key[tablecodec.IndexPrefixBytes:], Time: uint64(ts)}}, [][]float32{p.vector})
	}
}

// entryValue is what an index entry holds beside its key: nothing, but for a vector index.
func (s *Shard) entryValue(ctx context.Context, x *tablecodec.Index, row types.Row) ([]byte, error) {
	if !x.IsVector() {
		return nil, nil
	}
	p, err := s.vectorEntry(ctx, x, row)
	return p.value, err
}
