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
	// trickleShare is the part of a region's garbage by which it may grow in a round and still count as stable.
	trickleShare = 32
	// A key range is compacted if its garbage is 1/wasteShare of it, or 1/scarceWasteShare while the disk is full.
	wasteShare, scarceWasteShare = 3, 20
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
	seen   uint64      // its amount at the last call of CompactGarbage
	kept   bool        // it was found too little to compact, and has not grown since
}

// amount orders states of one region's garbage.
func (g *garbage) amount() uint64 { return g.bytes + g.ranges*entryBytes }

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
	g.kept, l.dirty = false, true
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

// takeStable removes and returns, in key order, the regions whose garbage has hardly grown since the previous call. A
// region whose garbage grows faster is being written, so Pebble compacts it anyway. Unless all is set, it leaves those
// that were already found too small to compact.
func (l *garbageLedger) takeStable(all bool) (stable []*garbage) {
	l.Lock()
	defer l.Unlock()
	for _, name := range slices.Sorted(maps.Keys(l.regions)) {
		g := l.regions[name]
		growth := g.amount() - g.seen
		if g.seen = g.amount(); growth <= g.seen/trickleShare && (all || !g.kept) {
			stable, l.taken = append(stable, g), append(l.taken, *g)
			delete(l.regions, name)
		}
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
	now.seen, now.kept = g.amount(), g.kept && !grown
}

// CompactGarbage compacts, in each table or index, the key range that holds deleted data, if that data has hardly
// grown since the last call and is estimated at a third or more of the range's size. It thus rewrites at most about
// twice as much as it frees. It stops after compactTime, and leaves the rest to the next call. Calls must not
// overlap.
func (s *Store) CompactGarbage(ctx context.Context) error { return s.compactGarbage(ctx, false) }

// ReclaimGarbage is CompactGarbage for a disk that is nearly full. It compacts for a twentieth of garbage, and one table
// file at a time, so that it needs little space itself.
func (s *Store) ReclaimGarbage(ctx context.Context) error { return s.compactGarbage(ctx, true) }

func (s *Store) compactGarbage(ctx context.Context, scarce bool) (err error) {
	if err := s.acquireCurrent(); err != nil {
		return err
	}
	defer s.release()
	limited, cancel := context.WithTimeout(ctx, compactTime)
	defer cancel()
	for _, g := range s.garbage.takeStable(scarce) {
		done := false
		if err == nil {
			done, err = s.compactIfWorthwhile(limited, g, scarce)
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
func (s *Store) compactIfWorthwhile(ctx context.Context, g *garbage, scarce bool) (done bool, err error) {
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
	least := size / wasteShare
	if scarce {
		least = size / scarceWasteShare
	}
	if g.kept = waste < least; g.kept {
		return false, nil
	}
	for _, space := range []byte{spaceData, spaceValues} {
		bounds := [][]byte{prefixOf(space, g.lo), prefixOf(space, end)}
		if scarce {
			bounds = s.splitAtTables(bounds[0], bounds[1])
		}
		for i := range len(bounds) - 1 {
			if err := s.compact(ctx, bounds[i], bounds[i+1], !scarce); err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// splitAtTables returns two physical keys, and between them the last key of each table in the lowest level.
func (s *Store) splitAtTables(lo, hi []byte) [][]byte {
	levels, _ := s.db.SSTables() // only its options can make it fail
	bounds := [][]byte{lo}
	for _, t := range levels[len(levels)-1] {
		if key := t.Largest.UserKey; compare(key, bounds[len(bounds)-1]) > 0 && compare(key, hi) < 0 {
			bounds = append(bounds, key)
		}
	}
	return append(bounds, hi)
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
