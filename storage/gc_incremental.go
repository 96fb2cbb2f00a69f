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
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/internal/throttle"
)

// collectStepKeys is the number of keys in one step of a collection. Each step opens its own iterators, so
// that no file stays pinned for long, and the scheduler may pause between two steps.
var collectStepKeys = threshold.Of("storage.collectStepKeys", 16<<10, 16, 256)

// Collect runs garbage collection on the whole store, at a cost proportional to recent writes, and returns the
// number of versions removed. A key gains garbage only when the horizon passes one of its versions. So Collect
// visits only keys with a version that no earlier call has seen at or below its horizon, and reads only the blocks
// with such versions. The first call with a horizon after Open reads everything. Versions written by
// Batch.PutVersion, whose commit times may be old, cost only an extra pass over their key range. Calls must not
// overlap.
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
		passes = append(passes, &collection{store: s, above: old.above, horizon: horizon, from: prefixOf(spaceData, old.first), end: endOf(spaceData, append(old.last, 0))})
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

// backdated holds bounds on the keys and commit times of the versions written by Batch.PutVersion, as in the
// backfill or reorganization of a vector index, or a move between shards. Those versions may be as old as the
// oldest row, so by their times alone Collect would have to read the whole store. The zero value means that there
// are none.
type backdated struct {
	exist       bool
	above       hlc.Timestamp // as in Changes
	first, last []byte        // keys
}

// note widens the bounds to include a version. It does not retain key.
func (b *backdated) note(key []byte, ts hlc.Timestamp) {
	if above := max(ts, 1) - 1; !b.exist || above < b.above {
		b.above = above
	}
	if !b.exist || bytes.Compare(key, b.first) < 0 {
		b.first = append(b.first[:0], key...)
	}
	if !b.exist || bytes.Compare(key, b.last) > 0 {
		b.last = append(b.last[:0], key...)
	}
	b.exist = true
}

// mayPrecede reports whether a backdated version may be an older version of the row at physical key k.
func (b *backdated) mayPrecede(k []byte) bool {
	n := split(k)
	ts, _ := suffixTime(k[n:])
	key := userKey(k[:n])
	return b.exist && b.above < ts && bytes.Compare(b.first, key) <= 0 && bytes.Compare(key, b.last) <= 0
}

// collection is one pass of Collect over a range of keys.
type collection struct {
	store          *Store
	above, horizon hlc.Timestamp // the pass sweeps keys with a version in (above, horizon]
	from, end      []byte        // physical keys; the next step begins at from, which is nil after the last
	left           Changes       // versions above the horizon, for a later call
	tombstones     [][]byte      // physical keys that the step removes after what they hide
	overwritten    [][]byte      // as in sweep, for the step
	done           bool
	removed        int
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
		if c.store.collector.Charge(throttle.Cost{Time: time.Since(began)}); c.from == nil {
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
	s, end := c.store, c.end
	recent, err := s.newIter(&pebble.IterOptions{LowerBound: c.from, UpperBound: end, PointKeyFilters: committedAbove(c.above)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.closeIter(recent)) }()
	// The filter skips blocks of intents, which a large commit leaves behind until their compaction.
	all, err := s.newIter(&pebble.IterOptions{LowerBound: c.from, UpperBound: end, PointKeyFilters: committedAbove(0)})
	if err != nil {
		return err
	}
	b := s.db.NewBatch()
	defer func() { err = errors.Join(err, b.Close(), s.closeIter(all)) }()

	c.from, c.tombstones, c.overwritten = nil, c.tombstones[:0], c.overwritten[:0]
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
	if err := recent.Error(); err != nil {
		return err
	}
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
	ok := it.Valid() && samePrefix(it.Key(), prefix) || it.SeekGE(prefix) // the last sweep may have ended here
	for ; ok && bytes.Equal(it.Key()[:split(it.Key())], prefix); ok = it.Next() {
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
