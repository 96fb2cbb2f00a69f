package shard

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/wal"
)

// Permit lets this node lead in a term, until StepDown.
func (s *Shard) Permit(term uint32) { s.pipeline.Permit(term) }

// Lead makes this node the shard's primary in a term that it is permitted and whose
// TERM_START record is in the log and committed. It returns when everything below is
// applied, the locks of prepared transactions are taken again and the clock stands above
// what any predecessor can have given or promised. Statements are served as soon as the
// first two are done: when only the clock is missing, Lead fails and is to be called again,
// which takes nothing from the transactions that are open by then.
//
// StepDown may come at any time. It takes the permission back, so that a Lead that is
// still on its way leads no more.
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
	// The clock may have jumped over the ceiling that the old log allows.
	return s.pipeline.RaiseCeiling(ctx)
}

// WaitLeading returns when a node that was permitted to lead serves statements; 57P03 if it has
// stepped down before.
func (s *Shard) WaitLeading(ctx context.Context) error { return s.pipeline.WaitLeading(ctx) }

// beginServing is the moment from which statements are served.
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
	s.mu.draining = false // a switchover away from this node, terms ago, is over
	return nil
}

// Start makes a standalone shard primary: it claims the next term by itself.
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

// StepDown ends this node's time as primary: open transactions fail, commits that wait
// have an unknown outcome, and only what is committed will be applied.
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

// resetLocks takes all locks away; mu is held.
func (s *Shard) resetLocks() {
	s.locks.Reset(commit.NotPrimary())
	s.txns.StepDownLocked()
}

// Closed promises that this primary gives no timestamp at or below the result any more:
// what a standby may serve once it has applied everything sent before. A standby tells what
// its primary has promised.
func (s *Shard) Closed() hlc.Timestamp { return s.pipeline.Closed() }

// SetClosed notes the primary's promise on a standby; it counts once all that the
// primary had sent is applied. The primary's garbage horizon counts at once.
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

// runMaintenance is the keeper: what a primary has to see to each second, and on every node the release of
// the log.
func (s *Shard) runMaintenance() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var released wal.LSN // where the log ended when some of it was last released
	for {
		select {
		case <-tick.C:
		case <-s.ctx.Done():
			return
		}
		if s.pipeline.Serving() == nil {
			if s.opts.OnFlush == nil { // else replication sees to it
				s.heartbeat()
			}
			s.txns.Recover(s.ctx)
		}
		// What is kept for others is to stay near its bound.
		if end := s.log.End(); end-released >= wal.LSN(cmp.Or(s.opts.SegmentBytes, int64(maxReplay))) && s.upkeep.TryRLock() {
			s.releaseLog()
			s.upkeep.RUnlock()
			released = end
		}
	}
}

// runCollector is the collector: it cleans up now and then, and when somebody wakes it.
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
		s.collector.round(s, false)
		next.Reset(collectEvery)
	}
}

// heartbeat keeps the ceiling of an idle primary ahead of its clock, through the real
// commit path.
func (s *Shard) heartbeat() {
	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Second)
	defer cancel()
	if err := s.pipeline.RaiseCeiling(ctx); err != nil && s.ctx.Err() == nil {
		s.logger.Debug("heartbeat", "shard", s.opts.ID, "err", err)
	}
}

const horizonBehind = 60_000 // ms: no read at a younger timestamp is refused

var collectEvery = threshold.Of("shard.collectEvery", 30*time.Second, 2*time.Second, 10*time.Second)

// Collect removes old versions behind the garbage horizon, brings the row counts of units up to date,
// and removes log that nobody needs.
func (s *Shard) Collect() { s.collector.round(s, true) }

// garbageHorizon is below what anyone reads: the primary chooses it, behind its clock, pins and
// the snapshots that its standbys hold; a standby takes the primary's. On both it stays at or
// below what is visible, at which whoever comes next reads: a standby may be behind, and nothing
// gets visible on a primary, however long, while its commits wait for a standby. It is 0, so
// that nothing is removed, when this node does not know, being a primary without a lease.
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
			horizon = 0 // routers have not told yet what they hold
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

// releaseLog lets go of log segments that a restart no longer needs. Replication keeps
// what its standbys still need by a hold.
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

// maxReplay is how much log a restart may have to apply again.
var maxReplay = threshold.Of[wal.LSN]("shard.maxReplay", 64<<20, 256<<10, 4<<20)
