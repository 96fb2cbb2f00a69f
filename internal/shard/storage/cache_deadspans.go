package storage

import (
	"bytes"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// deadSpans caches key ranges that hold only deleted keys, so that scans seek past them. Garbage collection
// cannot do that job: it runs a minute behind, and not at all while a snapshot is pinned.
//
// A scan that has walked over many tombstones registers their range as unverified and then reads it again. Apply
// cuts each written key out of the span that contains it, after Pebble has the write and before any snapshot can
// need that write. So either the second read sees a concurrent write, or Apply removes its key from the span.
type deadSpans struct {
	count atomic.Int64  // len(mu.list), so that a store without spans takes no lock
	epoch atomic.Uint64 // counts range deletions, which remove keys that open iterators still see
	tick  atomic.Uint64 // advances with each verified range; orders uses for eviction
	read  atomic.Int64  // deleted keys that scans have walked over

	mu struct {
		syncutil.RWMutex
		list []*deadSpan // disjoint, ascending
	}
}

// deadSpan is a range from lo to before hi in which no key has an intent, or a row that is visible at or
// above since. The bounds are physical prefixes, and immutable.
type deadSpan struct {
	lo, hi  []byte
	since   hlc.Timestamp
	samples []deadSample
	check   *deadCheck // not nil while the span is unverified
	used    atomic.Uint64
}

// deadSample is a deleted key that represents about weight deleted keys around it. When a write splits a span, a
// part without a sample is dropped: it has so few deleted keys that a seek past them would cost more than it saves.
type deadSample struct {
	prefix []byte
	weight int
}

// deadCheck identifies one verification of a range, and counts the writes that have cut it.
type deadCheck struct{ cuts int }

var (
	deadRunMin     = threshold.Of("storage.deadRunMin", 32, 2, 8) // consecutive deleted keys that are worth a seek
	deadSpansMax   = threshold.Of("storage.deadSpansMax", 16<<10, 2, 64)
	deadSamplesMax = threshold.Of("storage.deadSamplesMax", 16, 2, 8)
	deadKeyMax     = threshold.Of("storage.deadKeyMax", 512, 16, 64) // bytes of a bound or sample
	deadCutsMax    = threshold.Of("storage.deadCutsMax", 64, 1, 8)   // cuts after which a verification gives up
)

func (s *deadSpan) usableAt(at hlc.Timestamp) bool { return s.check == nil && s.since <= at }

// searchLocked returns the index of the first span that ends above prefix.
func (d *deadSpans) searchLocked(prefix []byte) int {
	return sort.Search(len(d.mu.list), func(i int) bool { return bytes.Compare(d.mu.list[i].hi, prefix) > 0 })
}

func (d *deadSpans) replaceLocked(from, to int, with ...*deadSpan) {
	d.mu.list = slices.Replace(d.mu.list, from, to, with...)
	d.count.Store(int64(len(d.mu.list)))
}

// segment returns the first part of the range from lo to before hi that a snapshot has to read, or
// the last part with reverse. It is empty if the spans cover the whole range.
func (d *deadSpans) segment(lo, hi []byte, reverse bool, at hlc.Timestamp) (from, to []byte) {
	if d.count.Load() == 0 {
		return lo, hi
	}
	d.mu.RLock()
	defer d.mu.RUnlock()
	i, step, tick := d.searchLocked(lo), 1, d.tick.Load()
	if reverse {
		i, step = sort.Search(len(d.mu.list), func(i int) bool { return bytes.Compare(d.mu.list[i].lo, hi) >= 0 })-1, -1
	}
	for ; i >= 0 && i < len(d.mu.list); i += step {
		s := d.mu.list[i]
		if bytes.Compare(s.lo, hi) >= 0 || bytes.Compare(s.hi, lo) <= 0 {
			break
		}
		if !s.usableAt(at) {
			continue
		}
		s.used.Store(tick)
		atStart, atEnd := bytes.Compare(s.lo, lo) <= 0, bytes.Compare(s.hi, hi) >= 0
		switch {
		case atStart && atEnd:
			return lo, lo
		case !reverse && atStart:
			lo = s.hi
		case !reverse:
			return lo, s.lo
		case atEnd:
			hi = s.lo
		default:
			return s.hi, hi
		}
	}
	return lo, hi
}

// noteWrites cuts the keys that effects have written out of the spans. Keys that had intents
// need no cut when they are resolved.
func (d *deadSpans) noteWrites(effects []Effect) {
	if d.count.Load() == 0 {
		return
	}
	var buf [128]byte
	prefix := buf[:0]
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, eff := range effects {
		if eff.batch == nil {
			continue
		}
		for op := range eff.batch.Ops() {
			switch op.Kind {
			case OpPut, OpDelete, OpPutMoved, OpDeleteMoved, OpVersion, OpPatch:
				prefix = appendPrefix(prefix[:0], spaceData, op.Key)
				d.cutLocked(prefix)
			}
		}
	}
}

// cutLocked removes one key from the span that contains it, which may split that span.
func (d *deadSpans) cutLocked(prefix []byte) {
	i := d.searchLocked(prefix)
	if i == len(d.mu.list) || bytes.Compare(d.mu.list[i].lo, prefix) > 0 {
		return
	}
	s, after := d.mu.list[i], successor(prefix)
	if s.check != nil {
		s.check.cuts++
	}
	var parts []*deadSpan
	for _, bounds := range [][2][]byte{{s.lo, bytes.Clone(prefix)}, {after, s.hi}} {
		part := &deadSpan{lo: bounds[0], hi: bounds[1], since: s.since, check: s.check}
		part.samples = samplesIn(s.samples, part.lo, part.hi)
		part.used.Store(s.used.Load())
		worthIt := len(part.samples) > 0 || s.check != nil && s.check.cuts <= deadCutsMax
		if worthIt && bytes.Compare(part.lo, part.hi) < 0 && len(prefix) <= deadKeyMax {
			parts = append(parts, part)
		}
	}
	d.replaceLocked(i, i+1, parts...)
}

func samplesIn(all []deadSample, lo, hi []byte) (in []deadSample) {
	for _, s := range all {
		if bytes.Compare(lo, s.prefix) <= 0 && bytes.Compare(s.prefix, hi) < 0 {
			in = append(in, s)
		}
	}
	return in
}

// successor returns the least byte string that sorts after prefix: a copy with a zero byte appended.
func successor(prefix []byte) []byte { return append(slices.Clip(prefix), 0) }

// thinSamples merges the adjacent samples of least weight until at most deadSamplesMax are left. They then
// approximate quantiles of the deleted keys.
func thinSamples(samples []deadSample) []deadSample {
	for len(samples) > deadSamplesMax {
		best := 0
		for i := range len(samples) - 1 {
			if samples[i].weight+samples[i+1].weight < samples[best].weight+samples[best+1].weight {
				best = i
			}
		}
		samples[best].weight += samples[best+1].weight
		samples = slices.Delete(samples, best+1, best+2)
	}
	return samples
}

// register adds unverified spans for the parts of a range that no span covers, and returns their bounds.
func (d *deadSpans) register(lo, hi []byte, check *deadCheck) (gaps [][2][]byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.mu.list) >= deadSpansMax {
		d.evictLocked()
	}
	for i := d.searchLocked(lo); bytes.Compare(lo, hi) < 0; i++ {
		end := hi
		if i < len(d.mu.list) && bytes.Compare(d.mu.list[i].lo, hi) < 0 {
			end = d.mu.list[i].lo
		}
		if bytes.Compare(lo, end) < 0 {
			d.replaceLocked(i, i, &deadSpan{lo: lo, hi: end, check: check})
			gaps = append(gaps, [2][]byte{lo, end})
		}
		lo = d.mu.list[i].hi
	}
	return gaps
}

// evictLocked drops the half of the spans that was used least recently.
func (d *deadSpans) evictLocked() {
	list := d.mu.list
	sort.SliceStable(list, func(i, j int) bool { return list[i].used.Load() > list[j].used.Load() })
	d.replaceLocked(len(list)/2, len(list))
	slices.SortFunc(d.mu.list, func(a, b *deadSpan) int { return bytes.Compare(a.lo, b.lo) })
}

// confirm ends the verification of gap, a range that register returned for check. The spans that writes have left
// of it become usable by scans, with the since and samples of found; a fragment without a sample is dropped. If
// found is nil, all of them are dropped.
func (d *deadSpans) confirm(gap [2][]byte, check *deadCheck, found *deadSpan, now hlc.Timestamp) {
	d.mu.Lock()
	defer d.mu.Unlock()
	tick := d.tick.Add(1)
	first := d.searchLocked(gap[0])
	for i := first; i < len(d.mu.list) && bytes.Compare(d.mu.list[i].lo, gap[1]) < 0; i++ {
		s := d.mu.list[i]
		if s.check != check {
			continue
		}
		if found != nil {
			s.check, s.since, s.samples = nil, found.since, samplesIn(found.samples, s.lo, s.hi)
			s.used.Store(tick)
		}
		whole := bytes.Equal(s.lo, gap[0]) && bytes.Equal(s.hi, gap[1])
		if found == nil || len(s.samples) == 0 && !whole {
			d.replaceLocked(i, i+1)
			i--
		}
	}
	if first < len(d.mu.list) {
		d.mergeLocked(first, now)
	}
}

// mergeLocked merges verified neighbours in the chain of abutting spans around index i. A merged span takes the
// later of the two since timestamps, so older snapshots lose the use of the other part. Two spans therefore merge
// only if the later timestamp's age at now is at least the difference between the two. A chain then has
// logarithmically many spans, and an old snapshot can still skip most of it.
func (d *deadSpans) mergeLocked(i int, now hlc.Timestamp) {
	abuts := func(i int) bool { return i+1 < len(d.mu.list) && bytes.Equal(d.mu.list[i].hi, d.mu.list[i+1].lo) }
	for i > 0 && abuts(i-1) {
		i--
	}
	for abuts(i) {
		a, b := d.mu.list[i], d.mu.list[i+1]
		newer, older := max(a.since, b.since), min(a.since, b.since)
		if a.check != nil || b.check != nil || newer-older > max(now, newer)-newer {
			i++
			continue
		}
		a.hi, a.since, a.samples = b.hi, newer, thinSamples(append(a.samples, b.samples...))
		a.used.Store(max(a.used.Load(), b.used.Load()))
		d.replaceLocked(i+1, i+2)
	}
}
