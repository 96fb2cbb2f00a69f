package shard

import (
	"context"
	"time"
)

// autocommitGrace is the extra time that Drain gives autocommit statements after it has terminated the
// transaction blocks whose locks they may be waiting for.
const autocommitGrace = time.Second

// Drain prepares a primary for a switchover. It blocks new transactions until Resume, and returns once none
// can commit any more and all commits are acknowledged. Transactions still open after grace are terminated,
// explicit blocks first. Reads continue. If ctx ends first, the remaining transactions continue too.
func (e *Engine) Drain(ctx context.Context, grace time.Duration) error {
	e.mu.Lock()
	e.mu.draining, e.mu.drained = true, false
	e.mu.Unlock()
	e.notified.Broadcast() // a router's long poll counts as a transaction
	defer e.returnReserves()
	for _, phase := range []struct {
		grace     time.Duration
		terminate func(*Tx) bool // selects the transactions to terminate
	}{
		{grace, func(t *Tx) bool { return !t.o.Implicit }},
		{autocommitGrace, func(*Tx) bool { return true }},
	} {
		if e.awaitQuiet(ctx, phase.grace) {
			return nil
		}
		if ctx.Err() != nil { // the switchover is off, so the transactions continue
			return context.Cause(ctx)
		}
		e.terminate(phase.terminate)
	}
	return e.pipeline.Wait(ctx, e.isQuiet)
}

// isQuiet reports whether no transaction is open and no client waits for a commit, and records the result.
// Once it is true, sequences, which log outside transactions, also stop issuing values. mu must be held.
func (e *Engine) isQuiet() (bool, error) {
	e.mu.drained = e.mu.active == 0 && e.pipeline.IdleLocked()
	return e.mu.drained, nil
}

// awaitQuiet waits up to timeout for isQuiet, and reports whether it became true.
func (e *Engine) awaitQuiet(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return e.pipeline.Wait(ctx, e.isQuiet) == nil
}

// terminate prevents the open transactions that which selects from committing, and releases their locks unless
// their record is already logged. Their clients get an error at their next statement.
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
			if !t.sent { // and it can no longer be logged
				e.locks.Release(id)
			}
		}
	}
	if ended > 0 {
		e.logger.Info("terminated open transactions for the switchover", "shard", e.opts.ID, "transactions", ended)
	}
}

// Resume admits new transactions again after Drain.
func (s *Shard) Resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.draining = false
	s.pipeline.AnnounceLocked()
}

// admitTx counts a new transaction as active. It blocks while the primary drains, unless awaited says that an
// open transaction is waiting for this one.
func (s *Shard) admitTx(ctx context.Context, awaited bool) error {
	return s.pipeline.Wait(ctx, func() (bool, error) {
		if s.mu.draining && s.pipeline.LeadingLocked() && !awaited {
			return false, nil
		}
		s.mu.active++
		return true, nil
	})
}

// uncountTx removes a transaction from the count of active ones, and returns false if it was already removed.
// With ended, the transaction can no longer commit.
func (s *Shard) uncountTx(t *Tx, ended bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.left {
		return false
	}
	t.left = true
	t.ended.Store(ended)
	if s.mu.active--; s.mu.active == 0 && s.mu.draining { // Drain waits for this
		s.pipeline.AnnounceLocked()
	}
	return true
}
