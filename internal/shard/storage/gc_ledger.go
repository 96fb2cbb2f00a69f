package storage

import (
	"bytes"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// garbageFile, in the store's directory, holds the regions of the garbageLedger that may be worth a compaction. It
// is only a hint: without it, earlier deletions are left to Pebble's own compactions.
const garbageFile = "GARBAGE"

// savedGarbage is a region in garbageFile; see garbage for the fields.
type savedGarbage struct {
	Lo     []byte      `json:"lo"`
	Hi     []byte      `json:"hi"`
	Bytes  uint64      `json:"bytes,omitempty"`
	Ranges uint64      `json:"ranges,omitempty"`
	Sample [][2][]byte `json:"sample,omitempty"`
}

// saveGarbage writes the ledger if it has changed.
func (s *Store) saveGarbage() {
	l := &s.garbage
	l.saving.Lock()
	defer l.saving.Unlock()
	regions, changed := l.unsaved()
	if !changed || len(regions)+l.saved == 0 {
		return
	}
	l.saved = len(regions)
	if err := integrity.WriteNote(s.fs, s.fs.PathJoin(s.dir, garbageFile), regions); err != nil {
		s.logger.Warn("could not record which deleted data awaits compaction", "err", err)
	}
}

// unsaved returns the regions to save, if the ledger has changed since the last call.
func (l *garbageLedger) unsaved() (regions []savedGarbage, changed bool) {
	l.Lock()
	defer l.Unlock()
	if !l.dirty {
		return nil, false
	}
	l.dirty = false
	add := func(g garbage) {
		if g.ranges > 0 || g.bytes >= reclaimBytesMin {
			regions = append(regions, savedGarbage{bytes.Clone(g.lo), bytes.Clone(g.hi), g.bytes, g.ranges, g.sample})
		}
	}
	for _, g := range l.regions {
		add(*g)
	}
	for _, g := range l.taken {
		add(g)
	}
	return regions, true
}

// loadGarbage fills the ledger from its file.
func (s *Store) loadGarbage() {
	l := &s.garbage
	l.saving.Lock()
	defer l.saving.Unlock()
	regions, _ := integrity.ReadNote[[]savedGarbage](s.fs, s.fs.PathJoin(s.dir, garbageFile)) // it is only a hint
	l.saved = len(regions)
	for _, r := range regions {
		l.putBack(&garbage{lo: r.Lo, hi: r.Hi, bytes: r.Bytes, ranges: r.Ranges, sample: r.Sample})
	}
}
