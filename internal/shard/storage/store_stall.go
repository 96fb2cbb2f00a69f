package storage

import (
	"sync/atomic"

	"github.com/heliosdb/helios/internal/base/threshold"
)

// stallSublevels is the number of overlapping flushes at which writes wait for compactions.
var stallSublevels = threshold.Of("storage.stallSublevels", 5*flushesMerged, 3*flushesMerged, 4*flushesMerged)

// writeStall makes writes wait while compactions lag. It replaces Pebble's own stall, which would never end once a
// damaged table keeps the compactions from succeeding.
type writeStall struct {
	due     atomic.Bool                   // a flush or an ingestion has ended since the level was last found shallow
	changed atomic.Pointer[chan struct{}] // closed by wake
}

func newWriteStall() *writeStall {
	w := &writeStall{}
	w.changed.Store(new(make(chan struct{})))
	return w
}

// wake makes waiting writers look again.
func (w *writeStall) wake() { close(*w.changed.Swap(new(make(chan struct{})))) }

// admit waits until flushes and compactions have room for a write of the given size. It returns the error of a
// failed flush.
func (s *Store) admit(bytes int) error {
	if s.stall.due.Load() && s.stall.due.Swap(false) {
		s.awaitCompactions()
	}
	return s.flushes.admit(bytes)
}

func (s *Store) awaitCompactions() {
	for {
		changed := *s.stall.changed.Load()
		if s.watch.seen.Load() || int(s.db.Metrics().Levels[0].Sublevels) < stallSublevels {
			return
		}
		s.stall.due.Store(true) // other writers wait too
		select {
		case <-changed:
		case <-s.flushes.failed:
			return
		}
	}
}
