package shard

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/wal"
)

// Permit allows this node to become primary in a term, until StepDown revokes it.
func (s *Shard) Permit(term uint32) { s.pipeline.Permit(term) }

// Lead makes this node the shard's primary. The term must be permitted, and its TERM_START record logged and
// committed. Lead returns when (1) the whole log is applied, (2) the locks of prepared transactions are
// reacquired, and (3) the clock is above every timestamp that a predecessor can have issued or promised.
// Statements are served after the first two steps. If only the third fails, Lead must be called again, which
// does not disturb the transactions opened meanwhile.
//
// StepDown may be called at any time. It revokes the permission, so a Lead in progress does not take effect.
func (s *Shard) Lead(ctx context.Context, term uint32) error {
	if now, leading := s.Leading(); leading && now == term {
		return s.pipeline.RaiseCeiling(ctx)
	}
	if err := s.pipeline.WaitApplied(ctx, s.log.End()); err != nil {
		return err
	}
	// Nobody appends between the end above and here: the log belongs to this term.
	if !seeded("T2 a primary begins above the ceiling") {
		s.clock.Observe(commit.Ceiling(s.store().Visible()).Next())
	}
	s.clock.SetCeiling(commit.Ceiling(s.clock.Last()))
	s.locks.Reset(nil)
	if err := s.relock(ctx); err != nil {
		s.locks.Reset(commit.NotPrimary())
		return err
	}
	if err := s.beginServing(term); err != nil {
		return err
	}
	s.logger.Info("promoted to primary", "shard", s.opts.ID, "term", term, "visible", s.store().Visible())
	// The clock may now be above the ceiling that the old log allows.
	return s.pipeline.RaiseCeiling(ctx)
}

// WaitLeading waits until a node that was permitted to lead serves statements. It returns 57P03 if the node
// steps down first.
func (s *Shard) WaitLeading(ctx context.Context) error { return s.pipeline.WaitLeading(ctx) }

// beginServing completes a promotion: it reloads sequences and ownership, and makes the node serve statements
// as primary of the term. It fails if the term is no longer permitted.
func (s *Shard) beginServing(term uint32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.sequences.LoadLocked(s.store())
	if !s.pipeline.PermittedLocked(term) {
		err = commit.NotPrimary()
	}
	if err == nil {
		err = s.reloadUnits(term)
	}
	if err != nil {
		s.resetLocks()
		return err
	}
	s.pipeline.LeadLocked(term)
	s.mu.led = time.Now()
	s.mu.draining = false // left over from a switchover away from this node in an earlier term
	return nil
}

// Start makes a standalone shard primary, by logging the start of the next term itself.
func (s *Shard) Start(ctx context.Context) error {
	term := s.log.LastTerm() + 1
	end, err := s.log.Append(term, wal.TypeTermStart, 0, 0, func(wal.LSN) (uint64, []byte, error) { return 0, nil, nil })
	if err != nil {
		return err
	}
	if err := s.log.WaitFlushed(ctx, end); err != nil {
		return err
	}
	s.Permit(term)
	return s.Lead(ctx, term)
}

// StepDown demotes this node from primary. Open transactions fail, waiting commits get an unknown outcome,
// and only committed records will be applied.
func (s *Shard) StepDown() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.pipeline.StepDownLocked() {
		return
	}
	clear(s.mu.labels)
	s.resetLocks()
	s.logger.Info("stepped down", "shard", s.opts.ID, "term", s.pipeline.TermLocked())
}

// resetLocks releases all locks and refuses new ones, when the node ceases to be primary. mu must be held.
func (s *Shard) resetLocks() {
	s.locks.Reset(commit.NotPrimary())
	s.txns.StepDownLocked()
}

// Closed returns the closed timestamp: the primary will issue no timestamp at or below it, so a standby may
// serve it after applying everything sent before. On a standby, it returns what the primary has promised.
func (s *Shard) Closed() hlc.Timestamp { return s.pipeline.Closed() }

// SetClosed records the primary's closed timestamp on a standby, provided that the log is applied up to sent.
// It records the primary's garbage horizon in any case.
func (s *Shard) SetClosed(closed hlc.Timestamp, sent wal.LSN, horizon hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pipeline.LeadingLocked() {
		return
	}
	s.mu.horizon = max(s.mu.horizon, horizon)
	if s.Applied() < sent {
		return
	}
	s.pipeline.NoteClosedLocked(closed)
	s.pipeline.AnnounceLocked()
}

// runMaintenance is the maintenance goroutine's loop. Each second, a primary logs a heartbeat if needed and
// recovers abandoned distributed transactions, and every node releases log that is no longer needed.
func (s *Shard) runMaintenance() {
	var released wal.LSN // the end of the log at the last release
	for retry.Tick(s.ctx, time.Second) == nil {
		if s.pipeline.Serving() == nil {
			if s.opts.OnFlush == nil { // otherwise replication sends heartbeats
				s.heartbeat()
			}
			s.txns.Recover(s.ctx)
		}
		// Release often enough that the log retained for others stays near its bound.
		if end := s.log.End(); end-released >= wal.LSN(cmp.Or(s.opts.SegmentBytes, int64(maxReplay))) && s.upkeep.TryRLock() {
			s.releaseLog()
			s.upkeep.RUnlock()
			released = end
		}
	}
}

// runCollector is the collector goroutine's loop. It runs a round of garbage collection and row counting
// periodically, and when it is woken.
func (s *Shard) runCollector() {
	next := time.NewTimer(time.Second)
	defer next.Stop()
	for {
		select {
		case <-next.C:
		case <-s.collector.wake:
		case <-s.ctx.Done():
			return
		}
		s.discardIdleCheckpoint()
		s.forgetScans()
		if s.collector.round(s.ctx, s, false) != nil {
			return
		}
		next.Reset(collectEvery)
	}
}

// heartbeat logs a heartbeat if needed, to keep the clock ceiling of an idle primary ahead of its clock. The
// record takes the normal commit path.
func (s *Shard) heartbeat() {
	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second)
	defer cancel()
	if err := s.pipeline.RaiseCeiling(ctx); err != nil && s.ctx.Err() == nil {
		s.logger.Debug("heartbeat", "shard", s.opts.ID, "err", err)
	}
}

const horizonBehind = 60_000 // ms for which old versions are always kept

var collectEvery = threshold.Of("shard.collectEvery", 30*time.Second, 2*time.Second, 10*time.Second)

// Collect runs a collector round now: it removes versions below the garbage horizon, updates the row counts
// of units, and releases log that is no longer needed.
func (s *Shard) Collect() {
	_ = s.collector.round(s.ctx, s, true) // it fails only when the shard closes
}

// garbageHorizon returns the timestamp below which no reader needs old versions. A primary keeps it behind
// its clock, the pins, and the snapshots that routers and standbys hold; a standby uses the primary's. On
// both it stays at or below the visible timestamp, at which the next reader will read: a standby may lag, and
// a primary's visible timestamp stands still for as long as its commits wait for a standby. A primary without
// a lease cannot know the horizon, and returns 0, so that nothing is removed.
func (s *Shard) garbageHorizon() hlc.Timestamp {
	serving := s.pipeline.Serving() == nil
	horizon := s.Visible()
	if !serving || s.Applied() < s.log.End() {
		// The next record may rewrite an index entry that the last ones have deleted. However long it
		// takes to commit or arrive, their tombstones must stay to hide it.
		horizon = hlc.At(max(0, horizon.Millis()-horizonBehind), 0)
	}
	if serving {
		horizon = min(horizon, pinnedHorizon(s))
	}
	s.mu.Lock()
	switch {
	case serving:
		horizon = min(horizon, hlc.At(s.clock.Last().Millis()-horizonBehind, 0), s.heldSnapshot(time.Now()))
		if time.Since(s.mu.led) < holdSilence {
			horizon = 0 // routers have not yet reported their snapshots to this primary
		}
	case !s.pipeline.LeadingLocked():
		horizon = min(horizon, s.mu.horizon)
	default:
		horizon = 0
	}
	for t := range s.mu.fixed {
		if !seeded("T21 garbage waits for those that may still read it") {
			horizon = min(horizon, s.clampSnapshot(t.fixed))
		}
	}
	horizon = min(horizon, s.txns.OldestLocked())
	s.mu.Unlock()
	if oldest, ok := s.store().OldestSnapshot(); ok {
		horizon = min(horizon, s.clampSnapshot(oldest))
	}
	return horizon
}

// releaseLog removes the log segments that neither a restart nor, according to Options.Hold, a standby needs.
// It flushes the store if a restart would have to replay more than maxReplay.
func (s *Shard) releaseLog() {
	durable, err := s.store().DurableApplied()
	if err != nil {
		return
	}
	below := durable.LSN
	if s.opts.Hold != nil {
		below = min(below, s.opts.Hold())
	}
	if err := s.log.Release(below); err != nil && s.ctx.Err() == nil {
		s.logger.Warn("release log", "err", err)
	}
	if s.Applied()-durable.LSN > maxReplay {
		if err := s.store().Flush(); err != nil {
			s.logger.Warn("flush", "err", err)
		}
	}
}

// maxReplay is the number of bytes of log, applied but not yet durable in the store, above which releaseLog flushes
// the store to shorten the replay at a restart. It is checked only periodically, so a restart may replay more.
// Without Options.SegmentBytes, it is also the growth of the log at which runMaintenance calls releaseLog.
var maxReplay = threshold.Of[wal.LSN]("shard.maxReplay", 64<<20, 256<<10, 4<<20)
