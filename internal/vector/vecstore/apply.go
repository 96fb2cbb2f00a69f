package vecstore

import (
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// AnyOpen reports whether any index or order is in memory. If none is, the applier can skip Commit.
func (v *Indexes) AnyOpen() bool {
	return v.count.Load() > 0 || v.Sets.count.Load() > 0 || len(v.Orders.byTable()) > 0
}

// Commit applies the index entries in a committed batch to the open indexes. The applier calls it
// before it updates the store, so that no reader sees ts while an index lacks the batch.
func (v *Indexes) Commit(b *storage.Batch, ts hlc.Timestamp) {
	v.Sets.note(b, ts)
	v.Orders.commit(b, ts)
	var buf [1]indexOps
	for _, o := range v.groupByIndex(buf[:0], b, ts) {
		if !o.loading && !o.index.Ready() { // it is being rebuilt, perhaps because a function of its expression has changed
			v.Orders.loseIndex(o.oid)
		}
		v.apply(o.openIndex, o.ops)
	}
	clear(v.scratch[:]) // lets the record be garbage collected
}

// Prepare marks the index entries of a prepared transaction as undecided, so that searches read
// those rows from the store. Only the applier calls it.
func (v *Indexes) Prepare(gid string, b *storage.Batch) {
	v.Sets.note(b, 0)
	v.Orders.prepare(gid, b)
	defer clear(v.scratch[:])
	for _, o := range v.groupByIndex(nil, b, 0) {
		keys := make([][]byte, len(o.ops))
		for i, op := range o.ops {
			keys[i] = op.Key
		}
		v.update(o.openIndex, func() error { v.hold(o.openIndex, gid, keys); return nil })
	}
}

// Resolve applies the outcome of a prepared transaction: a commit at ts, or an abort if ts is 0.
// The applier calls it before it updates the store, because the entries are read from the intents.
func (v *Indexes) Resolve(gid string, ts hlc.Timestamp) error {
	v.Sets.noteTime(ts)
	v.Orders.resolve(gid, ts)
	v.listed.release(gid)
	if v.count.Load() == 0 {
		return nil
	}
	v.mu.Lock()
	var affected []*openIndex
	for _, o := range v.mu.open {
		if o.prepared[gid] {
			affected = append(affected, o)
		}
	}
	v.mu.Unlock()
	var p storage.Prepared
	if len(affected) > 0 && ts != 0 {
		var err error
		if p, _, err = v.host.Store().PreparedAs(gid); err != nil {
			return err
		}
	}
	for _, o := range affected {
		ops, err := o.committedOps(v.host.Store(), p, ts)
		if err != nil {
			return err
		}
		v.apply(o, ops)
		v.update(o, func() error { o.index.Release(gid); return nil })
		delete(o.prepared, gid)
	}
	return nil
}

// committedOps returns the changes of the index by a prepared transaction that commits at ts.
func (o *openIndex) committedOps(store *storage.Store, p storage.Prepared, ts hlc.Timestamp) (ops []vecindex.Op, _ error) {
	for _, k := range o.entryKeys(p) {
		in, ok, err := store.IntentAt(append(tablecodec.IndexPrefix(o.oid), k...))
		if err != nil {
			return nil, err
		}
		if ok {
			ops = append(ops, vecindex.Op{Key: k, Value: in.Value, Time: uint64(ts), Delete: in.Tombstone, Moved: in.At(ts).WriteTime != ts})
		}
	}
	return ops, nil
}

// entryKeys returns the keys of the index's entries that a prepared transaction has written, without their prefix.
func (o *openIndex) entryKeys(p storage.Prepared) (keys [][]byte) {
	for _, k := range p.Keys {
		if oid, ok := tablecodec.IndexOfKey(k); ok && oid == o.oid {
			keys = append(keys, k[tablecodec.IndexPrefixBytes:])
		}
	}
	return keys
}

// indexOps are the changes that one batch makes to one index. They point into the batch.
type indexOps struct {
	*openIndex
	ops []vecindex.Op
}

// groupByIndex appends a batch's changes to the open indexes to out. The result uses v.scratch, so
// it is valid only until the next call.
func (v *Indexes) groupByIndex(out []indexOps, b *storage.Batch, ts hlc.Timestamp) []indexOps {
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
		x := vecindex.Op{Key: op.Key[tablecodec.IndexPrefixBytes:], Value: op.Value, Time: uint64(ts), Delete: op.Tombstone}
		switch op.Kind {
		case storage.OpVersion:
			x.Time = uint64(op.Time)
		case storage.OpDeleteRange: // a shard that drops a unit erases each entry with a range of one key
			x.Value, x.Erase = nil, true
		case storage.OpPutMoved:
			x.Moved = true
		case storage.OpPut, storage.OpDelete, storage.OpDeleteMoved:
		default:
			continue
		}
		at := slices.IndexFunc(out, func(o indexOps) bool { return o.oid == oid })
		if at < 0 {
			if at, out = len(out), append(out, indexOps{openIndex: v.mu.open[oid]}); at == 0 {
				out[0].ops = v.scratch[:0]
			}
		}
		out[at].ops = append(out[at].ops, x)
	}
	return out
}

// apply changes the index, or queues the changes while it loads.
func (v *Indexes) apply(o *openIndex, ops []vecindex.Op) {
	if !o.loading {
		v.update(o, func() error { v.touch(o); return o.index.Apply(ops) })
		return
	}
	ops = slices.Clone(ops)
	for i, op := range ops { // copied so that the queue does not pin whole records
		ops[i].Key, ops[i].Value = slices.Clone(op.Key), slices.Clone(op.Value)
	}
	o.queue = append(o.queue, ops)
}

// update runs one of the applier's changes of an index. A failure marks the index as broken but does
// not stop the shard, because the table is complete without the index.
func (v *Indexes) update(o *openIndex, change func() error) {
	if o.err != nil || o.broken.Load() || optional.Step(v.logger, "vector index update", change) == nil {
		return
	}
	if o.broken.Store(true); o.lists != nil { // the applier no longer maintains them, so a restart must not open them
		v.touch(o)
		v.derived.Delete(headerKey(o.oid))
	}
}

// touch notes that v.derived may have changes of an index's stored lists.
func (v *Indexes) touch(o *openIndex) {
	if o.lists != nil && !slices.Contains(v.touched, o) {
		v.touched = append(v.touched, o)
	}
}
