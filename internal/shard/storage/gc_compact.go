package storage

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/syncutil"
)

const (
	// regionBytes is the length of the key prefix by which garbage is counted. It names a table or an index.
	regionBytes = 5
	// rangesSampled is the number of a region's deleted ranges whose sizes stand for all.
	rangesSampled = 32
	// entryBytes is about the size of a deletion together with a small entry that it hides.
	entryBytes = 64
	// compactTime bounds a call of CompactGarbage, so that its caller's other work does not wait for a large table.
	compactTime = 10 * time.Second
)

// garbageLedger counts, for each region (a table or an index), the deleted data that no compaction is known to have
// removed. Pebble compacts only as new writes push data down its levels, so in an idle store the last deletions
// would slow reads and occupy the disk indefinitely. gc_ledger.go carries the ledger across a restart.
type garbageLedger struct {
	syncutil.Mutex
	regions map[string]*garbage
	taken   []garbage // as takeStable has returned them, until CompactGarbage ends
	dirty   bool      // the file lacks a change

	saving syncutil.Mutex // held while the file is written; taken before the ledger's own lock
	saved  int            // the regions in the file; guarded by saving
}

// garbage is the deleted data of one region. Keys are user keys.
type garbage struct {
	lo, hi []byte      // all of it lies from lo to hi, inclusive
	bytes  uint64      // of single versions, before compression
	ranges uint64      // the number of deleted ranges
	sample [][2][]byte // the first of them
	fresh  bool        // it has grown since the last call of CompactGarbage
	kept   bool        // it was found too little to compact, and has not grown since
}

// region returns the entry for the keys from lo to hi, widened to include them. The ledger must be locked.
func (l *garbageLedger) region(lo, hi []byte) *garbage {
	name := lo[:min(len(lo), regionBytes)]
	g := l.regions[string(name)]
	if g == nil {
		if l.regions == nil {
			l.regions = map[string]*garbage{}
		}
		g = &garbage{lo: bytes.Clone(lo)}
		l.regions[string(name)] = g
	}
	if bytes.Compare(lo, g.lo) < 0 {
		g.lo = append(g.lo[:0], lo...)
	}
	if bytes.Compare(hi, g.hi) > 0 {
		g.hi = append(g.hi[:0], hi...)
	}
	g.fresh, g.kept, l.dirty = true, false, true
	return g
}

// noteVersions counts removed versions of a key.
func (l *garbageLedger) noteVersions(key []byte, bytes int) { l.noteBytes(key, key, bytes) }

// noteBytes counts removed versions of the keys from lo to hi.
func (l *garbageLedger) noteBytes(lo, hi []byte, bytes int) {
	l.Lock()
	defer l.Unlock()
	l.region(lo, hi).bytes += uint64(bytes)
}

// noteRange counts a deletion of the keys from lo to before hi.
func (l *garbageLedger) noteRange(lo, hi []byte) {
	if bytes.Compare(lo, hi) >= 0 {
		return
	}
	l.Lock()
	defer l.Unlock()
	g := l.region(lo, hi)
	if g.ranges++; len(g.sample) < rangesSampled {
		g.sample = append(g.sample, [2][]byte{bytes.Clone(lo), bytes.Clone(hi)})
	}
}

// notePurge counts the deletion of a whole region, which includes all its earlier garbage.
func (l *garbageLedger) notePurge(lo, hi []byte) {
	l.Lock()
	delete(l.regions, string(lo))
	l.Unlock()
	l.noteRange(lo, hi)
}

// takeStable removes and returns, in key order, the regions whose garbage has not grown since the previous call,
// except those already found too small to compact. A region whose garbage keeps growing is being written, so Pebble
// compacts it anyway.
func (l *garbageLedger) takeStable() (stable []*garbage) {
	l.Lock()
	defer l.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.regions)) {
		g := l.regions[name]
		if !g.fresh && !g.kept {
			stable, l.taken = append(stable, g), append(l.taken, *g)
			delete(l.regions, name)
		}
		g.fresh = false
	}
	return stable
}

// forgetTaken drops the regions that takeStable has removed and putBack has not reinserted.
func (l *garbageLedger) forgetTaken() {
	l.Lock()
	defer l.Unlock()
	l.taken, l.dirty = nil, l.dirty || len(l.taken) > 0
}

// putBack reinserts a region that takeStable has removed, and merges it with any garbage counted there since.
func (l *garbageLedger) putBack(g *garbage) {
	l.Lock()
	defer l.Unlock()
	_, grown := l.regions[string(g.lo[:min(len(g.lo), regionBytes)])]
	now := l.region(g.lo, g.hi)
	now.bytes, now.ranges, now.sample = now.bytes+g.bytes, now.ranges+g.ranges, g.sample
	now.fresh, now.kept = grown, g.kept && !grown
}

// CompactGarbage compacts, in each table or index, the key range that holds deleted data, if that data has not
// grown since the last call and is estimated at a third or more of the range's size. It thus rewrites at most about
// twice as much as it frees. It stops after compactTime, and leaves the rest to the next call. Calls must not
// overlap.
func (s *Store) CompactGarbage(ctx context.Context) (err error) {
	if err := s.acquireCurrent(); err != nil {
		return err
	}
	defer s.release()
	limited, cancel := context.WithTimeout(ctx, compactTime)
	defer cancel()
	for _, g := range s.garbage.takeStable() {
		done := false
		if err == nil {
			done, err = s.compactIfWorthwhile(limited, g)
		}
		if !done {
			s.garbage.putBack(g)
		}
	}
	s.garbage.forgetTaken()
	s.saveGarbage()
	if errors.Is(err, context.DeadlineExceeded) {
		return ctx.Err()
	}
	return err
}

// compactIfWorthwhile compacts a region's key range if it has enough garbage, and otherwise sets g.kept. It reports
// whether the ledger can forget the region.
func (s *Store) compactIfWorthwhile(ctx context.Context, g *garbage) (done bool, err error) {
	end := append(bytes.Clone(g.hi), 0)
	waste, err := s.weigh(g)
	if err != nil {
		return false, err
	}
	if g.kept = waste < reclaimBytesMin; g.kept {
		return g.bytes == 0, nil // or each dropped table would stay in the ledger
	}
	size, err := s.Size(g.lo, end)
	if err != nil {
		return false, err
	}
	if g.kept = waste < size/3; g.kept {
		return false, nil
	}
	for _, space := range []byte{spaceData, spaceValues} {
		if err := s.compact(ctx, prefixOf(space, g.lo), prefixOf(space, end), true); err != nil {
			return false, err
		}
	}
	return true, nil
}

// compact compacts a range of physical keys. It does nothing in a damaged store, where it would wait behind
// compactions that keep failing.
func (s *Store) compact(ctx context.Context, lo, hi []byte, parallel bool) error {
	if s.watch.seen.Load() {
		return nil
	}
	s.separation.reclaiming.Add(1) // or the deleted values would stay in their value files
	defer s.separation.reclaiming.Add(-1)
	return s.watch.classify(s.db.Compact(ctx, lo, hi, parallel))
}

// weigh estimates the bytes of a region's garbage.
func (s *Store) weigh(g *garbage) (uint64, error) {
	var sampled uint64
	for _, r := range g.sample {
		size, err := s.sizeWith(r[0], r[1], func(lo, hi []byte) (uint64, error) { // deleted values cannot be counted
			bytes, _, err := s.estimateSpace(spaceValues, lo, hi)
			return bytes, err
		})
		if err != nil {
			return 0, err
		}
		sampled += entryBytes + size - min(size, uint64(blockBytes)) // Pebble counts a whole block for a single key
	}
	return g.bytes + sampled*g.ranges/uint64(max(1, len(g.sample))), nil
}
