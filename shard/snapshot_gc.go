package shard

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/purge"
)

// collector is the state of garbage collection and row counting. Both read only what was written
// since their last round, so an idle shard reads nothing.
type collector struct {
	wake chan struct{} // starts a round at once
	// orphanFree is the term in which the store was found without orphans; a bulk record resets it.
	orphanFree atomic.Uint32

	// turn has a token during a round, and guards the fields below. It is taken after Shard.upkeep. A round waits for
	// compactions, so a statement must be able to give up its wait for the turn.
	turn        chan struct{}
	recountFrom time.Time // the earliest time at which changed units are counted again
	purger      purge.Purger
}

func newCollector() collector {
	return collector{wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
}

// takeTurn waits until no round runs. It fails only if ctx ends.
func (c *collector) takeTurn(ctx context.Context) error {
	select {
	case c.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *collector) endTurn() { <-c.turn }

// round runs one pass of maintenance: it counts rows, collects garbage and releases log. With exact, it
// recounts changed units even if that is not yet due. A base backup cannot replace the store meanwhile.
// ctx bounds only the wait for another round, and the error is that of ctx.
func (c *collector) round(ctx context.Context, s *Shard, exact bool) error {
	s.upkeep.RLock()
	defer s.upkeep.RUnlock()
	if err := c.takeTurn(ctx); err != nil {
		return err
	}
	defer c.endTurn()
	step := func(name string, f func() error) {
		if err := optional.Step(s.logger, name, f); err != nil && s.ctx.Err() == nil {
			s.logger.Warn(name, "err", err)
		}
	}
	if s.Stores.derivedDamaged.Swap(false) {
		step("drop damaged derived data", s.vectors.DropStoredLists)
	}
	step("count the rows of units", func() error { return c.count(s, exact) })
	step("garbage collection", func() error { _, err := s.store().Collect(s.ctx, s.garbageHorizon()); return err })
	step("release dropped branches", func() error { return releaseBranches(s) })
	if cat := s.Catalog(); cat != nil {
		step("purge dropped tables and indexes", func() error { return c.purger.Run(s.ctx, s.store(), cat.Version(), releasedIn(cat)) })
	}
	step("drop the entries of an abandoned index", func() error { return collectOrphans(s) })
	step("vacuum indexes", func() error { return (&vacuumRound{s: s}).run(s.ctx) })
	compact := s.store().CompactGarbage
	if s.space.scarce() {
		compact = s.store().ReclaimGarbage
	}
	step("compact deleted data", func() error { return compact(s.ctx) })
	s.releaseLog()
	return nil
}

// count updates the row counts of new units and, when a recount is due or exact is set, of changed units.
func (c *collector) count(s *Shard, exact bool) error {
	began := time.Now()
	recount := exact || !began.Before(c.recountFrom)
	next := s.newUnitCounter()
	err := next.fill(s.ctx, s.store(), s.counted.Load(), recount)
	if err != nil {
		next = nil // the changes are consumed, so the next round must count all units
	} else if recount {
		c.recountFrom = s.opts.Scheduler.Worker("row counts", throttle.Check).NextRun(began)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counted.Store(next)
	s.pipeline.AnnounceLocked()
	return err
}
