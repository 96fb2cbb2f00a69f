package vecstore

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// startLoader loads an index in the background. Waiters are released even if loading fails.
func (v *Indexes) startLoader(o *openIndex) {
	v.host.Go(func() {
		defer close(o.loaded)
		haveCentroids := sync.OnceFunc(func() { close(o.centroids) })
		defer haveCentroids()
		if err := optional.Step(v.logger, "vector index load", func() error { return v.load(o, haveCentroids) }); err != nil {
			resume := v.host.PauseApply()
			o.err, o.loading, o.queue = err, false, nil
			resume()
			if v.ctx.Err() == nil {
				v.logger.Warn("could not load a vector index", "index", o.oid, "err", err)
			}
		}
	})
}

// load reads an index from a snapshot, centroids first, and then replays the changes that the
// applier queued meanwhile. The applier is paused only for the snapshot and for the replay.
func (v *Indexes) load(o *openIndex, haveCentroids func()) error {
	resume := sync.OnceFunc(v.host.PauseApply())
	defer resume()
	store := v.host.Store()
	at := store.Visible()
	sn := store.Snapshot(at, skipIntents)
	defer sn.Close()
	o.queue = nil
	err := v.loadPrepared(o, store)
	resume()
	if err != nil {
		return err
	}
	o.index.Since(uint64(at))
	if err := o.loadMeta(v.ctx, sn); err != nil {
		return err
	}
	haveCentroids()
	if err := o.loadRange(v.ctx, sn, tablecodec.IndexPrefix(o.oid), o.metaPrefix()); err != nil {
		return err
	}
	defer v.host.PauseApply()()
	for _, ops := range o.queue {
		if err := o.index.Apply(ops); err != nil {
			return err
		}
	}
	o.loading, o.queue = false, nil
	return nil
}

func (o *openIndex) metaPrefix() []byte {
	return binary.BigEndian.AppendUint32(tablecodec.IndexPrefix(o.oid), vecindex.Meta)
}

// loadMeta loads the centroids and the state.
func (o *openIndex) loadMeta(ctx context.Context, sn *storage.Snapshot) error {
	return o.loadRange(ctx, sn, o.metaPrefix(), tablecodec.PrefixEnd(tablecodec.IndexPrefix(o.oid)))
}

// skipIntents makes a snapshot ignore the writes of prepared transactions.
func skipIntents(storage.Intent) (hlc.Timestamp, error) { return 0, nil }

// loadBatch is the number of entries that the loader passes to the index at once.
var loadBatch = threshold.Of("vecstore.loadBatch", 1<<14, 8, 256)

// loadRange adds the stored entries in a key range to the index.
func (o *openIndex) loadRange(ctx context.Context, sn *storage.Snapshot, lo, hi []byte) error {
	it := sn.Scan(lo, hi, false)
	defer it.Close()
	var ops []vecindex.Op
	var buf []byte // backs the keys and values of ops; reusable because the index retains neither
	for it.Next() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		v := it.Version()
		key := len(buf)
		buf = append(buf, v.Key[tablecodec.IndexPrefixBytes:]...)
		value := len(buf)
		buf = append(buf, v.Value...)
		ops = append(ops, vecindex.Op{Key: buf[key:value:value], Value: buf[value:], Time: uint64(v.Time), Loaded: true})
		if len(ops) == loadBatch {
			if err := o.index.Apply(ops); err != nil {
				return err
			}
			ops, buf = ops[:0], buf[:0]
		}
	}
	if err := it.Close(); err != nil {
		return err
	}
	return o.index.Apply(ops)
}

// loadPrepared registers the entries that prepared transactions have written. The applier must be
// paused.
func (v *Indexes) loadPrepared(o *openIndex, store *storage.Store) error {
	return store.Prepared(func(p storage.Prepared) error {
		v.hold(o, p.GID, o.entryKeys(p))
		return nil
	})
}

// storedEntries lets an index read back entries whose codes did not fit in the cache, and forgotten deletions.
type storedEntries struct {
	*storage.Lookup
	key []byte // buffer that starts with the index prefix
}

func (v *Indexes) storedEntries(oid catalog.StorageID) (vecindex.Entries, error) {
	l, err := v.host.Store().Lookup()
	if err != nil {
		return nil, err
	}
	return &storedEntries{l, tablecodec.IndexPrefix(oid)}, nil
}

// Entry is vecindex.ListStore.Entry for an index without stored lists.
func (e *storedEntries) Entry(key []byte, at uint64) (vecindex.Op, bool, error) {
	e.key = append(e.key[:tablecodec.IndexPrefixBytes], key...)
	return appliedEntry(e.Lookup, e.key, at)
}

// appliedEntry returns the newest version of an entry at or below a time. The result points into key.
func appliedEntry(l *storage.Lookup, key []byte, at uint64) (vecindex.Op, bool, error) {
	l.IgnoreMarked() // the index learns of those when they are resolved
	v, ok, err := l.At(key, hlc.Timestamp(min(at, uint64(hlc.Max))))
	return vecindex.Op{Key: key[tablecodec.IndexPrefixBytes:], Value: v.Value, Time: uint64(v.Time), Delete: v.Tombstone}, ok, err
}

// At implements vecindex.Entries.
func (e *storedEntries) At(key string, time uint64) (value []byte, ok bool, err error) {
	e.key = append(e.key[:tablecodec.IndexPrefixBytes], key...)
	v, ok, err := e.Lookup.At(e.key, hlc.Timestamp(time))
	return v.Value, ok && uint64(v.Time) == time && !v.Tombstone, err
}
