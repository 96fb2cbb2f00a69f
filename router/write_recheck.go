package router

import (
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
)

// holding is the state of an attempt that does not end at a changed row, but locks all its rows: see package recheck.
// A statement's first attempt is usually optimistic and cannot keep locks, so the second holds and the third ends.
type holding struct {
	on      bool
	passing recheck.Passing
	held    heldAttempt // of the attempt before
	whole   bool        // the attempt has met a changed row, and has locked all others
	stale   recheck.Stale
}

// heldAttempt is what a complete holding attempt passes to the next.
type heldAttempt struct {
	recheck.Held
	ownership uint64 // of its cluster map; the locks are void under another
}

// slowAttempt is the duration from which an attempt is too dear to be repeated on the chance that it meets no changed
// row. A quicker one is, once, since holding costs round trips.
var slowAttempt = threshold.Of("router.slowAttempt", 10*time.Millisecond, time.Microsecond, time.Millisecond)

// runAttempt calls runWatched, and has the attempt hold its rows if that is due.
func (s *statement) runAttempt(ctx context.Context, earlier *attempts) (*exec.Result, error) {
	if s.q.ReadOnly {
		return s.runWatched(ctx)
	}
	t, h, began := s.t, &s.holding, time.Now()
	if h.on, h.held, earlier.held = s.mayHold(earlier), earlier.held, (heldAttempt{}); h.on {
		s.attempt.locking, t.holds, h.passing = lockOrdered, true, recheck.PassingOf(s.q.Root)
	}
	res, err := s.runWatched(ctx)
	if h.on {
		t.holds = false
	}
	if h.held.At != 0 {
		t.r.snapshots.remove(t)
	}
	earlier.slow = err != nil && time.Since(began) >= slowAttempt
	return res, err
}

// mayHold reports whether the attempt, which has not begun, holds its rows. One that runs inside a holding attempt does
// not, since a connection keeps only the last report.
func (s *statement) mayHold(earlier *attempts) bool {
	due := s.attempt.pinSnapshot && (s.q.Nests || earlier.slow || earlier.restarts > 1)
	if !due || s.t.holds || s.q.Kind == "SELECT" || s.env.Follows != exec.FollowsNone || s.env.Relay != nil {
		return false
	}
	return s.t.o.Isolation == session.ReadCommitted && s.q.Direct() == nil && s.r.o.reached(protocol.Rechecks) && recheck.Applies(s.q.Root)
}

// describe adds the attempt's holding to a request's context.
func (h *holding) describe(c *shardproto.Context, s *statement) {
	if c.Holds = h.on && s.mode == shardproto.Pinned; c.Holds && h.held.ownership == s.m.Ownership {
		c.HeldSince, c.OnlyNew = h.held.Since(s.at, h.passing), h.passing == recheck.PassNew
	}
}

// LocksFirst implements recheck.Source.
func (s *statement) LocksFirst() bool { return s.holding.on && s.holding.held.At == 0 }

// Outdated implements recheck.Source. It returns the error that restarts the statement.
func (s *statement) Outdated() (bool, error) {
	err := s.endHolding(nil)
	return err != nil, err
}

// endHolding returns a restart error if a shard has met a changed row, and otherwise err, with which the attempt's work
// so far has ended.
func (s *statement) endHolding(err error) error {
	h := &s.holding
	if !h.on || s.mode != shardproto.Pinned || err != nil && !recheck.MayBeSpurious(err) || !s.env.Nested.Repeatable() && err != nil {
		return err
	}
	for _, l := range s.t.links {
		if failed := l.drain(); failed != nil && err == nil {
			return failed
		}
		h.stale.Add(recheck.ParseReport(l.conn.Parameter(recheck.Parameter), s.at))
	}
	if h.stale.Newest == 0 {
		return err
	}
	h.whole = err == nil
	return shardproto.RestartAt(h.stale.Newest)
}

// unlessOutdated returns the result of the attempt's plan, or the error of endHolding.
func (s *statement) unlessOutdated(res *exec.Result, err error) (*exec.Result, error) {
	ended := s.endHolding(err)
	if ended == nil && s.holding.mayHaveMissed(s.q, res) && s.env.Nested.Repeatable() {
		ended = shardproto.RestartAt(s.at)
	}
	if ended != nil && err == nil {
		return nil, errors.Join(ended, res.Rows.Close())
	}
	return res, ended
}

// mayHaveMissed reports whether the attempt may have passed over all its rows, and must not: see recheck.MayShift.
func (h *holding) mayHaveMissed(q *plan.Query, res *exec.Result) bool {
	return h.on && h.held.At != 0 && q.Kind != "INSERT" && res.Count() == 0 && recheck.MayShift(q.Root)
}

// heldAfterUndo returns what the failed attempt holds for the next. links is how many the transaction had before the
// attempt was undone, which releases the locks of any that it drops.
func (s *statement) heldAfterUndo(links int) heldAttempt {
	if !s.holding.whole || s.holding.passing == recheck.PassNone || len(s.t.links) != links {
		return heldAttempt{}
	}
	s.r.snapshots.add(s.t, s.at) // the marks of rows that have moved since must not be collected
	return heldAttempt{recheck.Held{At: s.at, Departed: s.holding.stale.Departed}, s.m.Ownership}
}
