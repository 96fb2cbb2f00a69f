package storage

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/threshold"
)

// A collection works in steps, each with iterators of its own, so that it pins no files for long.
// After a step it pauses as long as the step took, up to collectPauseMax.
var collectStepKeys = threshold.Of("storage.collectStepKeys", 16<<10, 16, 256)

const collectPauseMax = 20 * time.Millisecond

// Collect is GC of the whole store at a cost that follows the writes. A key has new garbage only when
// the horizon passes one of its versions, so Collect visits the keys with a version that no earlier
// call has seen at or below its horizon, and reads only blocks that hold such versions. The first
// call after Open that has a horizon reads everything.
func (s *Store) Collect(ctx context.Context, horizon hlc.Timestamp) (removed int, err error) {
	if err := s.raiseHorizon(horizon); err != nil {
		return 0, err
	}
	s.apply.Lock()
	c := collection{store: s, above: s.apply.uncollected.above, horizon: horizon, left: noChanges, from: prefixOf(spaceData, nil)}
	if c.above >= horizon {
		s.apply.Unlock()
		return 0, nil
	}
	s.apply.uncollected = noChanges
	s.apply.Unlock()

	defer func() {
		if err != nil || c.from != nil { // also after a panic
			c.left.above = c.above
		}
		s.apply.Lock()
		defer s.apply.Unlock()
		s.apply.uncollected.merge(c.left)
	}()
	for err == nil && c.from != nil {
		began := time.Now()
		if err = c.step(ctx); err == nil && c.from != nil {
			time.Sleep(min(time.Since(began), collectPauseMax))
		}
	}
	return c.removed, err
}

// collection is one call of Collect.
type collection struct {
	store          *Store
	above, horizon hlc.Timestamp // keys with a version above the one and at or below the other are swept
	from           []byte        // physical key at which the next step begins; nil at the end
	left           Changes       // versions above the horizon, for a later call
	removed        int
}

// step sweeps the next keys and commits their deletions.
func (c *collection) step(ctx context.Context) (err error) {
	s, end := c.store, endOf(spaceData, nil)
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
	if err := recent.Error(); err != nil {
		return err
	}
	return s.commitGC(ctx, b)
}

// sweepKey adds the deletions of one key's garbage to b.
func (c *collection) sweepKey(it *cursor, prefix []byte, b *pebble.Batch) error {
	w := sweep{b: b, overlays: c.store.overlays.Load()}
	ok := it.Valid() && samePrefix(it.Key(), prefix) || it.SeekGE(prefix) // the last sweep may have ended here
	for ; ok && bytes.Equal(it.Key()[:split(it.Key())], prefix); ok = it.Next() {
		doomed, err := w.next(it, c.horizon)
		if err == nil {
			err = c.remove(b, doomed...)
		}
		if err != nil {
			return err
		}
	}
	if grave := w.finish(); grave != nil && it.Error() == nil {
		return c.remove(b, grave)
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
