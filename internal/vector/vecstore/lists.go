package vecstore

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// A large index keeps its lists in the store's derived data, under the prefix of its entries. A header
// says that they are complete. An index with a header is open from the start of the shard on, because
// the applier must update its lists with every record.

const (
	headerTag   = 'h'
	headerBytes = 1 + 1 + 4
)

func headerKey(oid catalog.StorageID) []byte {
	return binary.BigEndian.AppendUint32([]byte{headerTag}, uint32(oid))
}

func encodeHeader(s vecindex.Shape) []byte {
	return binary.LittleEndian.AppendUint32([]byte{byte(s.Metric), byte(s.Order)}, uint32(s.Dims))
}

func decodeHeader(value []byte) vecindex.Shape {
	return vecindex.Shape{Metric: distance.Metric(value[0]), Order: vecindex.Order(value[1]), Dims: int(binary.LittleEndian.Uint32(value[2:]))}
}

// listStore implements vecindex.ListStore. Only Scan and Wait may be called beside the applier.
type listStore struct {
	v      *Indexes
	store  *storage.Store
	prefix []byte

	complete bool            // it has a header; guarded by Indexes.mu
	lookup   *storage.Lookup // until the store changes; nil before the first Entry
	key      []byte          // buffer
}

func (v *Indexes) newListStore(oid catalog.StorageID) *listStore {
	return &listStore{v: v, store: v.host.Store(), prefix: tablecodec.IndexPrefix(oid)}
}

func (l *listStore) prefixed(key []byte) []byte {
	l.key = append(append(l.key[:0], l.prefix...), key...)
	return l.key
}

func (l *listStore) Set(key, value []byte) { l.v.derived.Put(l.prefixed(key), value) }
func (l *listStore) Delete(key []byte)     { l.v.derived.Delete(l.prefixed(key)) }
func (l *listStore) Wait()                 { l.v.host.PauseApply()() }

func (l *listStore) DeleteRange(from, before []byte) {
	l.v.derived.DeleteRange(slices.Concat(l.prefix, from), l.prefixed(before))
}

func (l *listStore) Entry(key []byte, at uint64) (op vecindex.Op, ok bool, err error) {
	if l.lookup == nil {
		if l.lookup, err = l.store.Lookup(); err != nil {
			return op, false, err
		}
	}
	return appliedEntry(l.lookup, l.prefixed(key), at)
}

func (l *listStore) Scan(prefix []byte, f func(key, value []byte) error) error {
	lo := slices.Concat(l.prefix, prefix)
	return l.store.EachDerived(lo, tablecodec.PrefixEnd(lo), func(key, value []byte) error { return f(key[len(lo):], value) })
}

// Apply is Store.Apply for records that went through Commit and Resolve. It adds the changes that
// these have made to stored lists. Only the applier calls it.
func (v *Indexes) Apply(store *storage.Store, pos storage.Position, effects []storage.Effect) error {
	if orders := v.Orders.storeNotes(&v.derived, pos); !orders && len(v.touched) == 0 {
		return store.Apply(pos, effects...)
	}
	defer v.stored()
	defer v.Orders.applied()
	effects[0] = effects[0].WithDerived(&v.derived)
	return store.Apply(pos, effects...)
}

// stored tells the indexes that the store has their buffered changes.
func (v *Indexes) stored() {
	for _, o := range v.touched {
		if l := o.lists; l.lookup != nil {
			l.lookup.Close() // its reads have reported their errors
			l.lookup = nil
		}
		o.index.Stored()
	}
	clear(v.touched)
	v.touched, v.derived = v.touched[:0], storage.Batch{}
}

// storeLists converts an index that has outgrown memory alone, in steps between the applier's records.
// A conversion that a restart interrupts begins again. The index of a branch is not converted, because
// it inherits entries that never pass the applier.
func (v *Indexes) storeLists(ctx context.Context, oid catalog.StorageID) error {
	v.mu.Lock()
	o := v.mu.open[oid]
	due := o != nil && o.isLoaded() && !o.failed() && (o.lists == nil || !o.lists.complete)
	v.mu.Unlock()
	if !due || !o.index.WorthStoring() || !v.host.MayStoreLists() {
		return nil
	}
	if _, branch := v.host.Store().OverlayOf(tablecodec.IndexPrefix(oid)); branch {
		return nil
	}
	for ctx.Err() == nil {
		if done, err := v.storeSomeLists(o); done || err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func (v *Indexes) storeSomeLists(o *openIndex) (done bool, err error) {
	done = true // for an index that is gone
	err = v.changeLists(o, func() (err error) {
		if done, err = o.index.StoreLists(o.lists); done {
			v.derived.Put(headerKey(o.oid), encodeHeader(o.index.Shape()))
		}
		o.lists.complete = done
		return err
	})
	return done, err
}

// changeLists runs change between two records and stores what it has buffered, unless the index has
// been evicted or has failed. An error marks the index as broken.
func (v *Indexes) changeLists(o *openIndex, change func() error) error {
	defer v.host.PauseApply()()
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.open[o.oid] != o || o.failed() {
		return nil
	}
	if o.lists == nil {
		o.lists = v.newListStore(o.oid)
		v.derived.DeleteRange(o.lists.prefix, tablecodec.PrefixEnd(o.lists.prefix))
	}
	v.touch(o)
	defer v.stored()
	err := optional.Step(v.logger, "vector list storage", change)
	if err != nil { // the applier no longer maintains the lists, so a restart must not open them
		v.derived.Delete(headerKey(o.oid))
	}
	if err = errors.Join(err, o.lists.store.WriteDerived(&v.derived)); err != nil {
		o.broken.Store(true)
	}
	return err
}

// packStepsPerPass bounds the packing of one index in a pass, since a step may read thousands of rows.
var packStepsPerPass = threshold.Of("vecstore.packStepsPerPass", 16, 1, 4)

// packLists packs the stored lists of a ready index that have changed much.
func (v *Indexes) packLists(ctx context.Context, t *tablecodec.Table, x *tablecodec.Index) error {
	v.mu.Lock()
	o := v.mu.open[x.StorageID()]
	due := o != nil && o.lists != nil && o.lists.complete
	v.mu.Unlock()
	if !due || !o.index.View().State().Ready || o.failed() {
		return nil
	}
	codes, scanning, err := v.presorter.prepare(v.host, o, t, x)
	if scanning {
		v.Wake()
	}
	if scanning || err != nil {
		return err
	}
	next := func(load vecindex.Load) (*vecindex.Packing, error) { return o.index.NextBlockPacking(codes, load) }
	for steps := 0; !o.failed() && ctx.Err() == nil; steps++ {
		if steps == packStepsPerPass || (steps > 0 || v.pace.rests) && v.pace.worker.MustWait() {
			v.Wake()
			break
		}
		began, reads := time.Now(), v.PackingReads.Load()
		packing, err := v.nextPacking(o, t, x, next)
		if errors.Is(err, vecindex.ErrMany) { // it was evicted meanwhile
			return nil
		}
		if err != nil {
			return err
		}
		if packing == nil {
			v.presorter.release(o)
			break
		}
		if err := v.changeLists(o, packing.Store); err != nil {
			return err
		}
		v.pace.charge(began, x, int(v.PackingReads.Load()-reads))
	}
	return nil
}

func (v *Indexes) nextPacking(o *openIndex, t *tablecodec.Table, x *tablecodec.Index, next func(vecindex.Load) (*vecindex.Packing, error)) (*vecindex.Packing, error) {
	var versions *storage.Lookup // opened after the lists are read, so that it has all their rows
	var buf []float32
	defer func() {
		if versions != nil {
			versions.Close() // its reads have reported their errors
		}
	}()
	return next(func(key string, at uint64) (_ []float32, ok bool, err error) {
		if versions == nil {
			if versions, err = o.lists.store.Lookup(); err != nil {
				return nil, false, err
			}
			buf = make([]float32, x.Shape.Dims)
		}
		v.PackingReads.Add(1)
		return vectorAt(versions, t, x, buf, key, at)
	})
}

// openStored opens the indexes whose lists are stored. The applier must not be running.
func (v *Indexes) openStored() error {
	store := v.host.Store()
	return store.EachDerived([]byte{headerTag}, []byte{headerTag + 1}, func(key, value []byte) error {
		if len(key) != len(headerKey(0)) || len(value) != headerBytes {
			return vecindex.ErrCorrupt
		}
		o := v.add(catalog.StorageID(binary.BigEndian.Uint32(key[1:])), decodeHeader(value))
		o.lists, o.loading = v.newListStore(o.oid), false
		o.lists.complete = true
		close(o.centroids)
		close(o.loaded)
		if err := optional.Step(v.logger, "vector list directory", func() error { return v.loadDirectory(o) }); err != nil {
			v.logger.Warn("could not open the stored lists of a vector index, which is loaded from its entries instead", "index", o.oid, "err", err)
			return v.discardLocked(o)
		}
		return nil
	})
}

// loadDirectory loads an index with stored lists, and reads none of its entries.
func (v *Indexes) loadDirectory(o *openIndex) error {
	store := o.lists.store
	sn := store.Snapshot(store.Visible(), skipIntents)
	defer sn.Close()
	if err := errors.Join(o.index.OpenLists(o.lists), v.loadPrepared(o, store)); err != nil {
		return err
	}
	o.index.Since(uint64(sn.Time()))
	return o.loadMeta(v.ctx, sn)
}

// discardLocked evicts an index and deletes its stored lists. The header goes while the applier still
// maintains them, and the lists only when searches can tell that the index is closed.
func (v *Indexes) discardLocked(o *openIndex) error {
	l := o.lists
	if l == nil {
		v.evictLocked(o)
		return nil
	}
	var header, lists storage.Batch
	header.Delete(headerKey(o.oid))
	if err := l.store.WriteDerived(&header); err != nil {
		return err
	}
	v.evictLocked(o)
	lists.DeleteRange(l.prefix, tablecodec.PrefixEnd(l.prefix))
	return l.store.WriteDerived(&lists)
}

// dropLocked is discardLocked for callers that can only report a failure. The index then stays open.
func (v *Indexes) dropLocked(o *openIndex) {
	if err := v.discardLocked(o); err != nil && v.ctx.Err() == nil {
		v.logger.Warn("could not delete the stored lists of a vector index", "index", o.oid, "err", err)
	}
}
