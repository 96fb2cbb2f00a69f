package vecstore

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// backfill adds the existing rows of a table to a new index, without blocking writers. It first
// waits for the transactions that started writing before the index existed; later ones write their
// own entries. Each backfilled entry has the commit time of its row, so a concurrent change of the
// row supersedes it.
type backfill struct {
	*Progress
	v     *Indexes
	t     *tablecodec.Table
	x     *tablecodec.Index
	ix    *vecindex.Index
	since hlc.Timestamp // all rows are read at or after this time

	ops      []vecindex.Op // entries that are not logged yet
	vectors  [][]float32   // their vectors
	payloads [][]byte      // and other columns

	excluded int64 // rows so far that a partial index leaves out

	from    []byte        // the key at which its scans begin, without the table's prefix
	state   hlc.Timestamp // see position
	batches int

	batchBegan time.Time
}

// BackfillBatch is the number of entries that a backfill writes per log record.
var BackfillBatch = threshold.Of("vecstore.BackfillBatch", 2000, 64, 512)

// errIndexDropped ends the backfill of an index that has been dropped.
var errIndexDropped = errors.New("the index was dropped")

// startBackfill starts the backfill of an index in the background, unless it is running already.
// After a failure the maintenance worker starts it again.
func (v *Indexes) startBackfill(t *tablecodec.Table, x *tablecodec.Index, ix *vecindex.Index) {
	b := &backfill{Progress: &Progress{Table: t.Rel.OID, Index: x.OID}, v: v, t: t, x: x, ix: ix}
	b.setPhase("waiting for writers before build")
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.mu.backfills[x.StorageID()] != nil {
		return
	}
	v.mu.backfills[x.StorageID()] = b.Progress
	v.host.Go(func() {
		err := optional.Step(v.logger, "vector index backfill", func() error { return b.run(v.ctx) })
		if errors.Is(err, errIndexDropped) { // DROP INDEX did not remove the entries logged after it
			prefix := tablecodec.IndexPrefix(x.StorageID())
			err = v.host.LogDrop(v.ctx, prefix, tablecodec.PrefixEnd(prefix))
		}
		if err == nil {
			err = b.dropPositions(v.ctx)
		}
		v.mu.Lock()
		delete(v.mu.backfills, x.StorageID())
		v.mu.Unlock()
		if err == nil {
			v.Wake() // the new lists may need maintenance
		} else if v.ctx.Err() == nil && v.host.Serving() == nil {
			v.logger.Warn("vector index backfill failed", "index", x.Name, "err", err)
		}
	})
}

// run backfills the index and marks it ready. Backfills run one at a time, but each waits for its
// writers before it queues, so that an idle transaction delays only its own table.
func (b *backfill) run(ctx context.Context) error {
	if err := b.waitWriters(ctx); err != nil {
		return err
	}
	select {
	case <-b.v.turn:
		defer func() { b.v.turn <- struct{}{} }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	b.since = b.v.host.Store().Visible()
	if err := b.prepare(ctx); err != nil {
		return err
	}
	b.setPhase("building index: loading tuples")
	b.batchBegan = time.Now()
	err := b.eachRow(ctx, func() bool { return true }, func(v storage.Version) error { return b.add(ctx, v) })
	if err == nil {
		err = b.flush(ctx)
	}
	if err != nil {
		return err
	}
	state := b.ix.View().State()
	state.Ready = true
	if err := b.log(ctx, []vecindex.Op{{Key: vecindex.StateKey(), Value: state.Append(nil)}}); err != nil {
		return err
	}
	return b.checkDropped() // a drop may have preceded the last record
}

// prepare takes over the stored position, or else counts the rows and trains the lists.
func (b *backfill) prepare(ctx context.Context) error {
	p, err := b.storedPosition()
	if err != nil {
		return err
	}
	if p.last != nil {
		b.Total.Store(p.total)
		b.Done.Store(p.done)
		b.from, b.state, b.excluded = append(p.last, 0), p.state, p.excluded
		return nil
	}
	b.setPhase("building index: counting rows")
	if err := b.eachRow(ctx, func() bool { b.Total.Add(1); return false }, nil); err != nil {
		return err
	}
	if rows := int(b.Total.Load()); b.ix.View().Lists() == 0 && rows >= vecindex.TrainRows {
		b.setPhase("building index: performing k-means")
		if err := b.train(ctx, rows); err != nil {
			return err
		}
	}
	p, err = b.storedPosition()
	b.state = p.state
	return err
}

// checkDropped returns errIndexDropped if the index is not in the catalog.
func (b *backfill) checkDropped() error {
	if rel, ok := b.v.host.Catalog().ByStorage(b.t.Rel.StorageID()); ok {
		if slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool { return x.StorageID() == b.x.StorageID() }) {
			return nil
		}
	}
	return errIndexDropped
}

// waitWriters waits for the transactions that have written to the table so far.
func (b *backfill) waitWriters(ctx context.Context) error {
	host := b.v.host
	before := host.Writers(b.t.Rel.StorageID())
	for {
		now := host.Writers(b.t.Rel.StorageID())
		before = slices.DeleteFunc(before, func(id txn.ID) bool { return !slices.Contains(now, id) })
		b.Lockers.Store(int64(len(before)))
		if len(before) == 0 {
			return nil
		}
		if err := errors.Join(host.Serving(), b.checkDropped()); err != nil {
			return err
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// eachRow calls f with the newest version of each chosen row, and stops early if the index is dropped.
func (b *backfill) eachRow(ctx context.Context, choose func() bool, f func(storage.Version) error) error {
	rows := 0
	return eachChosen(ctx, b.v.host, b.t.Rel.StorageID(), b.from, func() (bool, error) {
		if rows++; rows%BackfillBatch == 0 {
			if err := b.checkDropped(); err != nil {
				return false, err
			}
		}
		return choose(), nil
	}, f)
}

// sampleBytesMin is the memory that training may take however small the cache is.
const sampleBytesMin = 64 << 20

// entryBytes is what training may take for each row beyond the cache, up to as much again.
const entryBytes = 150

// usualSample is the sample of a million rows. A larger one is drawn only if it fits well in the cache.
var usualSample = int64(vecindex.SampleSize(1_000_000))

// train creates the first lists by k-means over a sample of the table's rows.
func (b *backfill) train(ctx context.Context, rows int) error {
	in := vecindex.Sample(rows, uint64(b.Index))
	// Training holds the sample twice, mostly in memory that it borrows from the cache.
	// With too small a sample, most lists would be split right after the backfill.
	wanted, each, cache := int64(vecindex.SampleSize(rows)), 2*4*int64(b.x.Shape.Dims), b.v.Cache.Limit()
	size := min(max(cache+min(entryBytes*int64(rows), cache), sampleBytesMin)/each, usualSample)
	size = min(max(size, cache*2/3/each), wanted)
	defer b.v.Cache.Reserve(size * each)()
	share := float64(size) / float64(wanted)
	random := rand.New(rand.NewPCG(uint64(b.Index), 2))
	var sample [][]float32
	err := b.eachRow(ctx, func() bool { return in() && random.Float64() < share }, func(v storage.Version) error {
		if vector, _, _ := b.t.StoredVector(b.x, nil, v.Value); vector != nil { // add reports a failure
			sample = append(sample, vector)
		}
		return nil
	})
	if err != nil {
		return err
	}
	ops, err := b.ix.View().NewLists(sample, rows)
	if err != nil {
		return err
	}
	return b.log(ctx, ops)
}

// add buffers the entry of a row, and flushes a full batch.
func (b *backfill) add(ctx context.Context, v storage.Version) error {
	vector, in, err := b.t.StoredVector(b.x, nil, v.Value)
	if errors.Is(err, tablecodec.ErrExpression) { // the row was committed after CREATE INDEX validated the table
		b.v.logger.Warn("vector index expression failed for a row, which is indexed as NULL", "index", b.x.Name, "key", v.Key, "err", err)
		vector, in, err = nil, true, nil
	}
	if !in || err != nil {
		b.excluded++
		return err
	}
	key := slices.Clone(v.Key[tablecodec.IndexPrefixBytes:])
	b.ops = append(b.ops, vecindex.Op{Key: key, Time: uint64(v.Time)})
	b.payloads = append(b.payloads, Payload(b.t, b.x, txn.Row{Value: v.Value, Written: v.WriteTime}))
	if b.vectors = append(b.vectors, vector); len(b.ops) < BackfillBatch {
		return nil
	}
	if err := b.flush(ctx); err != nil {
		return err
	}
	return b.logPosition(ctx, key)
}

// encode computes the buffered entries in parallel.
func (b *backfill) encode() {
	view, count := b.ix.View(), throttle.Workers(len(b.ops))
	optional.Parallel(count, func(first int) {
		for i := first; i < len(b.ops); i += count {
			b.ops[i].Value = view.Entry(b.vectors[i])
		}
	})
}

// flush logs the buffered entries and caches their vectors.
func (b *backfill) flush(ctx context.Context) error {
	b.encode()
	if err := b.log(ctx, b.ops); err != nil {
		return err
	}
	b.Done.Add(int64(len(b.ops)))
	b.cache()
	// Other workers leave room for a backfill, but it never waits: until it ends, each search scans the table.
	b.v.Scheduler.Worker("vector index builds", throttle.Bulk).Charge(costOf(b.batchBegan, b.x, len(b.ops)))
	b.batchBegan = time.Now()
	b.ops, b.vectors, b.payloads = nil, nil, nil
	return nil
}

// cache keeps the buffered rows in memory, or only their fine codes if the index will exceed the cache.
func (b *backfill) cache() {
	included := float64(b.Done.Load()) / float64(max(1, b.Done.Load()+b.excluded))
	if b.v.exceedsCache(b.x, int64(included*float64(b.Total.Load()))) {
		b.ix.KeepFineCodes(b.ops, b.vectors)
		return
	}
	b.ix.Keep(b.ops, b.vectors)
	if rel, _ := b.v.host.Catalog().ByStorage(b.t.Rel.StorageID()); rel != nil && sameTypes(rel, b.t.Rel) {
		b.ix.KeepPayloads(b.ops, b.payloads)
	}
}

func (b *backfill) log(ctx context.Context, ops []vecindex.Op) error {
	if err := b.checkDropped(); err != nil {
		return err
	}
	return b.v.host.LogOps(ctx, b.t, b.x, ops, b.since)
}
