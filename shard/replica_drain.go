package shard

import (
	"context"
	"time"
)

// autocommitGrace is how long statements that commit by themselves have once the blocks are ended
// whose locks they may have waited for.
const autocommitGrace = time.Second

// Drain gets a primary ready to hand its role over: it keeps new transactions out until Resume,
// and returns when none can commit any more and all that did are answered. Those that are open
// after patience are ended, blocks first. What only reads goes on, and all does if ctx ends before.
func (e *Engine) Drain(ctx context.Context, grace time.Duration) error {
	e.mu.Lock()
	e.mu.draining, e.mu.drained = true, false
	e.mu.Unlock()
	e.notified.Broadcast() // a router's long poll counts as a transaction
	defer e.returnReserves()
	for _, phase := range []struct {
		grace     time.Duration
		terminate func(*Tx) bool // what is ended
	}{
		{grace, func(t *Tx) bool { return !t.o.Implicit }},
		{autocommitGrace, func(*Tx) bool { return true }},
	} {
		if e.awaitQuiet(ctx, phase.grace) {
			return nil
		}
		if ctx.Err() != nil { // the role stays here, and so do they
			return context.Cause(ctx)
		}
		e.terminate(phase.terminate)
	}
	return e.pipeline.Wait(ctx, e.isQuiet)
}

// isQuiet tells whether no transaction is open and no client waits for its commit; mu is held.
// From then on sequences, which log outside of transactions, give no more values either.
func (e *Engine) isQuiet() (bool, error) {
	e.mu.drained = e.mu.active == 0 && e.pipeline.IdleLocked()
	return e.mu.drained, nil
}

// awaitQuiet waits for that, as long as patience lasts.
func (e *Engine) awaitQuiet(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return e.pipeline.Wait(ctx, e.isQuiet) == nil
}

// terminate takes the right to commit from open transactions, and their locks, for which others wait:
// not from those whose record is logged. Their clients hear of it at their next statement.
func (e *Engine) terminate(which func(*Tx) bool) {
	e.held.Lock()
	defer e.held.Unlock()
	ended := 0
	for _, c := range e.held.conns {
		c.mu.Lock()
		t, id := c.mu.tx, c.mu.txid
		c.mu.Unlock()
		if t != nil && which(t) && e.uncountTx(t, true) {
			ended++
			if !t.sent { // nor will it be
				e.locks.Release(id)
			}
		}
	}
	if ended > 0 {
		e.logger.Info("terminated open transactions for the switchover", "shard", e.opts.ID, "transactions", ended)
	}
}

// Resume ends Drain.
func (s *Shard) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.draining = false
	s.pipeline.AnnounceLocked()
}

// admitTx counts a transaction that may write; it waits while the node drains, unless one that is
// open waits for it.
func (s *Shard) admitTx(ctx context.Context, awaited bool) error {
	return s.pipeline.Wait(ctx, func() (bool, error) {
		if s.mu.draining && s.pipeline.LeadingLocked() && !awaited {
			return false, nil
		}
		s.mu.active++
		return true, nil
	})
}

// uncountTx counts a transaction no longer; false if it was not counted. One that is ended so
// cannot commit.
func (s *Shard) uncountTx(t *Tx, ended bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.left {
		return false
	}
	t.left = true
	t.ended.Store(ended)
	if s.mu.active--; s.mu.active == 0 && s.mu.draining { // who drains waits for it
		s.pipeline.AnnounceLocked()
	}
	return true
}
