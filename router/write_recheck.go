package router

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/session"
)

// holding is the state of an attempt that does not end at a changed row, but locks all its rows: see package recheck.
// A statement's first attempt is usually optimistic and cannot keep locks, so the second holds and the third ends.
type holding struct {
	recheck.Run // with the sum of the shards' reports, as of gatherReports

	on        bool
	passing   recheck.Passing
	ownership uint64 // of the cluster map under which Earlier holds its rows
	unseen    bool   // an upsert has met a conflicting row that is newer than the snapshot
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
	h.on, h.Earlier, h.ownership = s.mayHold(earlier), earlier.held.Held, earlier.held.ownership
	earlier.held = heldAttempt{}
	if h.on {
		s.attempt.locking, t.holds, h.passing = lockOrdered, true, recheck.PassingOf(s.q.Root)
		s.yields = earlier.order.begin(s)
	}
	res, err := s.runWatched(ctx)
	if h.on {
		t.holds = false
	}
	if h.Earlier.At != 0 {
		t.r.snapshots.remove(t)
	}
	earlier.slow = err != nil && time.Since(began) >= slowAttempt
	return res, err
}

// mayHold reports whether the attempt, which has not begun, holds its rows. One that runs inside a holding attempt does
// not, since a connection keeps only the last report.
func (s *statement) mayHold(earlier *attempts) bool {
	due := s.attempt.pinSnapshot && (s.q.Nests || earlier.slow || earlier.restarts > 1)
	if !due || s.t.holds || s.env.Follows != exec.FollowsNone || s.env.Relay != nil {
		return false
	}
	if s.q.Nests && earlier.restarts == 0 && recheck.RunsRoutinesMeanwhile(s.q.Root) { // their statements may hold instead
		return false
	}
	return s.t.o.Isolation == session.ReadCommitted && s.q.Direct() == nil && recheck.Applies(s.q.Root)
}

// rerunsWithLocks reports whether an attempt that has failed with err keeps its locks when the session undoes its routines.
func (s *statement) rerunsWithLocks(err error) bool {
	return classify(err) == newerVersion
}

// causeOfReplan returns the reason for the session to repeat an attempt that has failed with err.
func (a *attempts) causeOfReplan(s *statement, err error) error {
	if !s.rerunsWithLocks(err) {
		return clientError(err)
	}
	return &recheck.Rerun{Cause: clientError(err), Held: a.held.Held, Ownership: a.held.ownership, Restarts: a.restarts}
}

// resume continues the attempts of a statement that the session repeats. n may be nil.
func (a *attempts) resume(n *exec.Nesting) {
	if n != nil && n.Earlier != nil {
		a.held, a.restarts = heldAttempt{n.Earlier.Held, n.Earlier.Ownership}, n.Earlier.Restarts
	}
}

// describe adds the attempt's holding to a request's context.
func (h *holding) describe(c *shardproto.Context, s *statement) {
	if c.Holds = h.active(s); c.Holds && h.ownership == s.m.Ownership {
		rule := h.Earlier.Rule(s.at, h.passing)
		c.HeldSince, c.OnlyNew = rule.Since, rule.OnlyNew
	}
}

// LocksFirst implements recheck.Source.
func (s *statement) LocksFirst() bool {
	h := &s.holding
	return h.on && (h.Earlier.At == 0 || h.passing != recheck.PassAll)
}

// Outdated implements recheck.Source. It returns the error that restarts the statement.
func (s *statement) Outdated() (bool, error) {
	err := s.endHolding(nil)
	return err != nil, err
}

// active reports whether the shards hold the attempt's rows.
func (h *holding) active(s *statement) bool { return h.on && s.mode == shardproto.Pinned }

// gatherReports reads what the shards have met so far, and reports whether the attempt must be repeated.
func (h *holding) gatherReports(s *statement) (outdated bool, err error) {
	if !h.active(s) {
		return false, nil
	}
	if h.At, h.Report = s.at, (recheck.Report{}); h.unseen {
		h.Report.Newest = s.at
	}
	for _, l := range s.t.links {
		err = cmp.Or(err, l.drain())
		h.Report.Add(recheck.ParseReport(l.conn.Parameter(recheck.Parameter), s.at))
	}
	return h.Outdated(), err
}

// endHolding returns a restart error if a shard has met a changed row, and otherwise err, with which the attempt's work
// so far has ended.
func (s *statement) endHolding(err error) error {
	h := &s.holding
	if !h.active(s) || err != nil && !recheck.MayBeSpurious(err) {
		return err
	}
	if _, failed := h.gatherReports(s); failed != nil && err == nil {
		return failed
	}
	if !h.End(err) {
		return err
	}
	if s.env.Nested != nil {
		s.env.Nested.Failed = false // a routine may have failed on an outdated row
	}
	return shardproto.RestartAt(h.Report.Newest)
}

// unlessOutdated returns the result of the attempt's plan, or the error of endHolding.
func (s *statement) unlessOutdated(res *exec.Result, err error) (*exec.Result, error) {
	ended := s.endHolding(err)
	switch {
	case ended == nil:
		return res, nil
	case err == nil:
		return nil, errors.Join(ended, res.Rows.Close())
	}
	return nil, ended
}

// heldAfterUndo returns what the failed attempt holds for the next. links is how many the transaction had before the
// attempt was undone, which releases the locks of any that it drops.
func (s *statement) heldAfterUndo(links int) heldAttempt {
	held := s.holding.Next(recheck.ShapeOf(s.q.Root))
	if held.At == 0 || len(s.t.links) != links {
		return heldAttempt{}
	}
	s.t.hasHeld = true
	s.r.snapshots.add(s.t, s.at) // the marks of rows that have moved since must not be collected
	held.Stays = held.Stays && s.covered.isComplete(s.m)
	return heldAttempt{held, s.m.Ownership}
}

// keepSnapshot gives the attempt the snapshot of the one before, if that is due and all shards have refreshed their changed
// rows. It reports whether it did.
func (h *holding) keepSnapshot(ctx context.Context, s *statement) (kept bool, err error) {
	if h.Earlier.Stays = h.Earlier.Stays && h.on && h.ownership == s.m.Ownership; !h.Earlier.Stays {
		return false, nil
	}
	for _, id := range s.t.order {
		if h.Earlier.Stays, err = s.t.links[id].refreshHeld(ctx, h.Earlier.At); !h.Earlier.Stays {
			return false, err
		}
	}
	s.at, s.mode = h.Earlier.At, shardproto.Pinned
	return true, nil
}

// refreshHeld has the shard prepare another run at a snapshot, and reports whether it could. After a statement's
// savepoint it cannot, since the statement would take the refreshed rows for ones that it has changed.
func (l *link) refreshHeld(ctx context.Context, at hlc.Timestamp) (bool, error) {
	if err := l.drain(); err != nil || l.marked {
		return false, err
	}
	tag, err := l.conn.Run(ctx, remote.Statement{SQL: shardproto.RefreshHeld, Params: []remote.Param{bigParam(int64(at))}})
	l.observe()
	return err == nil && tag == "SELECT 1", l.noteError(err)
}
