package storage

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// deadScan is the state with which an Iterator skips the cached ranges of deleted keys (deadSpans), and finds new
// ones. The iterator reads its range in segments between the cached spans, by setting Pebble's bounds, so live rows
// cost nothing extra.
type deadScan struct {
	on       bool
	epoch    uint64 // deadSpans.epoch from before the iterator was opened
	lo, hi   []byte // the range that is left, as physical prefixes
	from, to []byte // the segment of it that is being read

	// The current run of deleted keys, in the direction of the scan.
	keys        int
	first, last []byte
	leading     bool // nothing precedes it in the segment
	afterSpan   bool // a span precedes the segment
	total       int  // deleted keys of all runs
}

// nextSegment chooses the next segment of the remaining range that no cached span covers.
func (i *Iterator) nextSegment() {
	d, spans := &i.dead, &i.snap.store.dead
	d.from, d.to = d.lo, d.hi
	if d.on && spans.epoch.Load() == d.epoch {
		d.from, d.to = spans.segment(d.lo, d.hi, i.reverse, i.snap.at)
	}
	d.keys, d.leading = 0, true
	if d.afterSpan = !bytes.Equal(d.from, d.lo); i.reverse {
		d.afterSpan = !bytes.Equal(d.to, d.hi)
	}
}

// beginRange starts a scan of a physical range and chooses its first segment. cached enables the use of
// deadSpans.
func (i *Iterator) beginRange(lo, hi []byte, cached bool) {
	d := &i.dead
	d.lo, d.hi, d.on = lo, hi, cached
	i.ranges++
	i.nextSegment()
}

// advanceSegment moves to the segment after the one that has ended, and reports whether there is one.
func (i *Iterator) advanceSegment() bool {
	d := &i.dead
	if !d.on {
		return false
	}
	more := bytes.Compare(d.from, d.to) < 0 && (!i.reverse && !bytes.Equal(d.to, d.hi) || i.reverse && !bytes.Equal(d.from, d.lo))
	if i.endRun(more); !more || i.err != nil {
		return false
	}
	if i.reverse {
		d.hi = d.from
	} else {
		d.lo = d.to
	}
	i.nextSegment()
	i.it.SetBounds(d.from, d.to)
	i.begun = false
	return true
}

// noteDeadKey adds the current key, which is deleted, to the current run of deleted keys.
func (i *Iterator) noteDeadKey() {
	d := &i.dead
	if d.total++; !d.on {
		return
	}
	if d.keys++; d.keys == 1 {
		d.first = append(d.first[:0], i.prefix...)
	}
	d.last = append(d.last[:0], i.prefix...)
}

// endRun ends the current run of consecutive deleted keys. beforeSpan means that the run reaches the end of its
// segment, where a cached span begins. The run is cached as a span if it has at least deadRunMin keys, or if it
// fills the whole segment before such a span.
func (i *Iterator) endRun(beforeSpan bool) {
	d := &i.dead
	keys, leading := d.keys, d.leading
	d.keys, d.leading = 0, false
	if keys < deadRunMin && !(leading && beforeSpan && (keys > 0 || d.afterSpan)) {
		return
	}
	lo, hi, atFrom, atTo := d.first, d.last, leading, beforeSpan
	if i.reverse {
		lo, hi, atFrom, atTo = d.last, d.first, beforeSpan, leading
	}
	if lo, hi = bytes.Clone(lo), successor(hi); atFrom {
		lo = d.from
	}
	if atTo {
		hi = d.to
	}
	if max(len(lo), len(hi)) <= deadKeyMax {
		i.err = cmp.Or(i.err, i.snap.store.cacheDeadRange(cmp.Or(i.ctx, context.Background()), lo, hi))
	}
}

// cacheDeadRange verifies that the keys between two physical prefixes are deleted, and caches them as spans.
// The spans retain lo and hi.
func (s *Store) cacheDeadRange(ctx context.Context, lo, hi []byte) (err error) {
	check := new(deadCheck)
	for _, gap := range s.dead.register(lo, hi, check) {
		var found *deadSpan
		if err == nil {
			found, err = s.verifyDead(ctx, gap[0], gap[1])
		}
		s.dead.confirm(gap, check, found, s.Visible())
	}
	return err
}

// verifyDead rereads a range that was registered as an unverified span, in the newest state of the store, and
// removes from the span each key that is not deleted. It returns a deadSpan with only since and samples set, which
// describe the deleted keys. It returns nil if more than deadCutsMax keys are not deleted.
func (s *Store) verifyDead(ctx context.Context, lo, hi []byte) (found *deadSpan, err error) {
	it, err := s.newIter(&pebble.IterOptions{LowerBound: lo, UpperBound: hi})
	if err != nil {
		return nil, err
	}
	keys, cuts := 0, 0
	defer func() {
		s.dead.read.Add(int64(keys))
		if err = errors.Join(err, it.Error(), s.closeIter(it)); err != nil {
			found = nil
		}
	}()
	found = &deadSpan{since: s.Horizon()} // older snapshots may need keys that are collected already
	for ok := it.First(); ok; ok = it.NextPrefix() {
		k := it.Key()
		prefix := k[:split(k)]
		ts, isVersion := suffixTime(k[len(prefix):])
		_, value, err := it.stub()
		if err != nil {
			return nil, err
		}
		if !isVersion || len(value) == 0 || value[0]&flagTombstone == 0 {
			s.dead.mu.Lock()
			s.dead.cutLocked(prefix)
			s.dead.mu.Unlock()
			if cuts++; cuts > deadCutsMax {
				return nil, nil
			}
			continue
		}
		found.since = max(found.since, ts)
		if keys++; keys%deadRunMin == deadRunMin/2 && len(prefix) <= deadKeyMax {
			found.samples = thinSamples(append(found.samples, deadSample{bytes.Clone(prefix), deadRunMin}))
		}
		if keys%heedEvery == 0 && ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
	}
	return found, nil
}
