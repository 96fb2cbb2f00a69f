package storage

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// compactionScheduler limits concurrent compactions as Pebble's default does, but without its timer, which wakes an idle
// process ten times a second. A waiting compaction starts when another ends, or when a flush has raised the limit.
type compactionScheduler struct {
	*pebble.ConcurrencyLimitScheduler
	changed chan struct{} // the limit may have risen
	quit    chan struct{}
	granter sync.WaitGroup
}

func newCompactionScheduler() *compactionScheduler {
	return &compactionScheduler{
		ConcurrencyLimitScheduler: pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest(), // the only one that is exported
		changed:                   make(chan struct{}, 1),
		quit:                      make(chan struct{}),
	}
}

// Register starts the goroutine that follows the limit.
func (s *compactionScheduler) Register(goroutines int, db pebble.DBForCompaction) {
	s.ConcurrencyLimitScheduler.Register(goroutines, db)
	s.granter.Go(func() {
		for {
			select {
			case <-s.changed:
				s.grant()
			case <-s.quit:
				return
			}
		}
	})
}

// grant starts the waiting compactions that the limit allows. Returning a permit does that.
func (s *compactionScheduler) grant() {
	if ok, permit := s.TrySchedule(); ok {
		permit.Done()
	}
}

// UpdateGetAllowedWithoutPermission wakes the goroutine, because Pebble calls it with a lock that grant needs.
func (s *compactionScheduler) UpdateGetAllowedWithoutPermission() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Unregister waits for the goroutine.
func (s *compactionScheduler) Unregister() {
	close(s.quit)
	s.granter.Wait()
	s.ConcurrencyLimitScheduler.Unregister()
}
