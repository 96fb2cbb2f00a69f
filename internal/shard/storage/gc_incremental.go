package storage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// collectStepKeys is the number of keys in one step of a collection. Each step opens its own iterators, so
// that no file stays pinned for long, and the scheduler may pause between two steps.
var collectStepKeys = threshold.Of("storage.collectStepKeys", 16<<10, 16, 256)

// Collect runs garbage collection on the whole store, at a cost proportional to recent writes, and returns the
// number of versions removed. A key gains garbage only when the horizon passes one of its versions. So Collect
// visits only keys with a version that no earlier call has seen at or below its horizon, and reads only the blocks
// with such versions. The first call with a horizon after Open reads everything. Versions written by
// Batch.PutVersion, whose commit times may be old, cost an extra pass over their keys or, if those are many, over their
// key range. Calls must not overlap.
func (s *Store) Collect(ctx context.Context, horizon hlc.Timestamp) (removed int, err error) {
	if err := s.raiseHorizon(horizon); err != nil {
		return 0, err
	}
	s.apply.Lock()
	above, old := s.apply.uncollected.above, s.apply.backdated
	s.apply.uncollected, s.apply.backdated = noChanges, backdated{}
	s.apply.Unlock()

	passes := []*collection{{store: s, above: above, horizon: horizon, from: prefixOf(spaceData, nil), end: endOf(spaceData, nil)}}
	if old.exist && old.above < above {
		passes = append(passes, &collection{
			store: s, above: old.above, horizon: horizon, listed: old.keys(),
			from: prefixOf(spaceData, old.first), end: endOf(spaceData, append(old.last, 0)),
		})
	}
	defer func() { // also after a panic
		s.apply.Lock()
		defer s.apply.Unlock()
		for _, c := range passes {
			s.apply.uncollected.merge(c.unfinished())
		}
	}()
	for _, c := range passes {
		err = c.run(ctx)
		if removed += c.removed; err != nil {
			break
		}
	}
	return removed, err
}

// collection is one pass of Collect over a range of keys.
type collection struct {
	store          *Store
	above, horizon hlc.Timestamp // the pass sweeps keys with a version in (above, horizon]
	from, end      []byte        // physical keys; the next step begins at from, which is nil after the last
	listed         [][]byte      // if not nil, the pass sweeps exactly these user keys, which each step consumes
	gaps           int           // seeks since the last key that directly followed its predecessor
	left           Changes       // versions above the horizon, for a later call
	tombstones     [][]byte      // physical keys that the step removes after what they hide
	overwritten    [][]byte      // as in sweep, for the step
	done           bool
	removed        int
	diskBytes      int64 // that the step has read from files, or written
}

func (c *collection) run(ctx context.Context) error {
	if c.above >= c.horizon {
		return nil
	}
	for c.left = noChanges; c.from != nil; {
		began := time.Now()
		if err := c.step(ctx); err != nil {
			return err
		}
		if c.store.collector.Charge(throttle.Cost{Time: time.Since(began), Bytes: c.diskBytes}); c.from == nil {
			break
		}
		if err := c.store.collector.Wait(ctx); err != nil {
			return err
		}
	}
	c.done = true
	return nil
}

// unfinished returns the changes that the pass has not collected, for a later call of Collect.
func (c *collection) unfinished() Changes {
	if c.done {
		return c.left
	}
	return Changes{above: c.above}
}

// step sweeps the next keys and commits their deletions.
func (c *collection) step(ctx context.Context) (err error) {
	s := c.store
	// The filter skips blocks of intents, which a large commit leaves behind until their compaction.
	all, err := s.newIter(&pebble.IterOptions{LowerBound: c.from, UpperBound: c.end, PointKeyFilters: committedAbove(0), UseL6Filters: true})
	if err != nil {
		return err
	}
	b := s.db.NewBatch()
	defer func() { err = errors.Join(err, b.Close(), s.closeIter(all)) }()

	c.tombstones, c.overwritten, c.diskBytes = c.tombstones[:0], c.overwritten[:0], 0
	sweep := c.sweepRecent
	if c.listed != nil {
		sweep = c.sweepListed
	}
	if err := sweep(all, b); err != nil {
		return err
	}
	c.diskBytes += uncachedBytes(all.Stats()) + int64(b.Len())
	if err := s.commitGC(ctx, b); err != nil {
		return err
	}
	for some := range slices.Chunk(c.tombstones, tombstonesPerLock) {
		if err := c.removeTombstones(some); err != nil {
			return err
		}
	}
	return s.leaveRemnants(c.overwritten)
}

// sweepRecent sweeps one step's keys that have a version in (above, horizon], in the state of the store that all reads.
func (c *collection) sweepRecent(all *cursor, b *pebble.Batch) (err error) {
	recent, err := all.Clone(pebble.CloneOptions{
		IterOptions: &pebble.IterOptions{LowerBound: c.from, UpperBound: c.end, PointKeyFilters: committedAbove(c.above)},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.store.watch.classify(recent.Close())) }()
	c.from = nil
	var prefix []byte
	swept, keys := false, 0
	for ok := recent.First(); ok; ok = recent.Next() {
		k := recent.Key()
		n := split(k)
		if !bytes.Equal(k[:n], prefix) {
			prefix, swept = append(prefix[:0], k[:n]...), false
			if keys++; keys > collectStepKeys || b.Len() >= gcBatchBytes {
				c.from = prefix
				break
			}
		}
		switch ts, isVersion := suffixTime(k[n:]); {
		case !isVersion, ts <= c.above, swept:
		case ts > c.horizon:
			c.left.wrote(ts)
		default:
			if err := c.sweepKey(all, prefix, b); err != nil {
				return err
			}
			swept = true
		}
	}
	c.diskBytes += uncachedBytes(recent.Stats())
	return c.store.watch.classify(recent.Error())
}

// sweepListed sweeps one step's keys of c.listed.
func (c *collection) sweepListed(all *cursor, b *pebble.Batch) error {
	for keys := 0; len(c.listed) > 0 && keys < collectStepKeys && b.Len() < gcBatchBytes; keys++ {
		if err := c.sweepKey(all, prefixOf(spaceData, c.listed[0]), b); err != nil {
			return err
		}
		c.listed = c.listed[1:]
	}
	if len(c.listed) == 0 {
		c.from = nil
	}
	return nil
}

// probeEvery is how often a pass over scattered keys tests whether they have become adjacent.
const probeEvery = 32

// seek positions it at the first version of a key. For scattered keys it uses the Bloom filters, which spare a block of
// each level. Such a seek cannot step to the next key, which is cheaper where a pass sweeps adjacent ones.
func (c *collection) seek(it *cursor, prefix []byte) bool {
	if it.Valid() && samePrefix(it.Key(), prefix) {
		c.gaps = 0
		return true
	}
	if c.gaps++; c.gaps%probeEvery == 1 {
		return it.SeekGE(prefix)
	}
	return it.SeekPrefixGE(prefix)
}

// uncachedBytes returns the size of the blocks that an iterator has read from files.
func uncachedBytes(stats pebble.IteratorStats) int64 {
	return int64(stats.InternalStats.BlockBytes - stats.InternalStats.BlockBytesInCache)
}

// tombstonesPerLock is the number of tombstones removed under one hold of the apply lock, which stops the
// applier.
var tombstonesPerLock = threshold.Of("storage.tombstonesPerLock", 128, 1, 8)

// removeTombstones deletes tombstones, given as ascending physical keys, whose older versions the pass has removed.
// It holds the apply lock, and keeps any tombstone below which Apply has meanwhile written a backdated version,
// because that version would become visible. The next Collect visits such keys again.
func (c *collection) removeTombstones(tombstones [][]byte) (err error) {
	s := c.store
	s.apply.Lock()
	defer s.apply.Unlock()
	if tombstones, err = c.withoutHiding(tombstones); err != nil {
		return err
	}
	b := s.db.NewBatch()
	defer b.Close()
	if err := c.remove(b, tombstones...); err != nil {
		return err
	}
	size := b.Len()
	c.diskBytes += int64(size)
	if err := s.commit(b); err != nil {
		return err
	}
	return s.apply.ramp.wrote(s.db, size)
}

// withoutHiding returns the tombstones that are safe to delete. If a backdated version may lie below any of them,
// it rereads them all, and omits those that hide an older version or are already gone. The apply lock must be held.
func (c *collection) withoutHiding(tombstones [][]byte) ([][]byte, error) {
	s := c.store
	if !slices.ContainsFunc(tombstones, s.apply.backdated.mayPrecede) {
		return tombstones, nil
	}
	it, err := s.newIter(pointRead)
	if err != nil {
		return nil, err
	}
	tombstones = slices.DeleteFunc(tombstones, func(k []byte) bool {
		gone := !it.SeekPrefixGE(k) || !bytes.Equal(it.Key(), k) // range-deleted; the rows may be moving back
		spared := gone || it.Next()
		err = cmp.Or(err, it.Error())
		return spared
	})
	return tombstones, errors.Join(err, s.closeIter(it))
}

// sweepKey adds the deletions of one key's garbage to b, except that of a last tombstone.
func (c *collection) sweepKey(it *cursor, prefix []byte, b *pebble.Batch) error {
	w := sweep{store: c.store, b: b, overlays: c.store.overlays.Load()}
	for ok := c.seek(it, prefix); ok && bytes.Equal(it.Key()[:split(it.Key())], prefix); ok = it.Next() {
		if ts, isVersion := suffixTime(it.Key()[len(prefix):]); isVersion && ts > c.horizon {
			c.left.wrote(ts)
		}
		garbage, err := w.next(it, c.horizon)
		if err == nil {
			err = c.remove(b, garbage...)
		}
		if err != nil {
			return err
		}
	}
	if c.overwritten = append(c.overwritten, w.overwritten...); w.freed > 0 {
		c.store.garbage.noteVersions(userKey(prefix), w.freed)
	}
	if tombstone := w.finish(); tombstone != nil && it.Error() == nil {
		c.tombstones = append(c.tombstones, tombstone)
	}
	return it.Error()
}

func (c *collection) remove(b *pebble.Batch, keys ...[]byte) error {
	for _, key := range keys {
		if err := b.Delete(key, nil); err != nil {
			return err
		}
		c.removed++
	}
	return nil
}
