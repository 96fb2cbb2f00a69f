package shard

import (
	"context"
	"errors"
	"math"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/recheck"
)

// holdingRun is a run of a statement that does not end at a changed row: see package recheck.
type holdingRun struct {
	recheck.Run // Earlier is unknown if a router repeats the statement

	changed changedRows // with those of earlier runs at the snapshot
	stays   bool        // those have been refreshed for it

	locks bool // it has locked rows without changing them; the report counts no row again when it is changed

	query *plan.Query // until a changed row makes it worth asking whether recheck applies; nil if it does
}

// reruns is what a transaction keeps for holding runs.
type reruns struct {
	routed holdingRun    // the last that a router has asked for, which may span several requests
	newest hlc.Timestamp // of all changed rows that it has held

	last      *holdingRun              // the last outdated one that the shard itself is to repeat
	refreshed map[string]hlc.Timestamp // the write times of the rows that it has refreshed, by key
	memory    keyMemory                // of those keys, and of the changed rows of all runs
}

// takeChanged drops the last run, and returns its changed rows. The caller must forget them, or pass them to a run.
func (r *reruns) takeChanged() (changed changedRows) {
	if r.last != nil {
		changed, r.last = r.last.changed, nil
	}
	return changed
}

// endRun makes a run of the shard itself the last one if it is outdated, and otherwise forgets its changed rows. h may be nil.
func (r *reruns) endRun(h *holdingRun) {
	if h.outdated() {
		earlier := r.takeChanged() // of a statement in one of its routines
		earlier.forget(&r.memory)
		r.last = h
	} else if h != nil {
		h.changed.forget(&r.memory)
	}
}

// release gives back all memory at the end of the transaction. It may be repeated.
func (r *reruns) release() {
	r.memory.add(-r.memory.bytes)
	r.routed.changed, r.last, r.refreshed = changedRows{}, nil, nil
}

// permit returns a rule, or the zero one for a run at a snapshot that lacks the last change of a held row: it would pass
// that over.
func (r *reruns) permit(rule recheck.Rule, at hlc.Timestamp) recheck.Rule {
	if at < r.newest {
		return recheck.Rule{}
	}
	return rule
}

// holdingRunOf returns the state for a statement's run at a snapshot, or nil if it is to end at a changed row. held is
// that of the statement's last run here.
func (t *Tx) holdingRunOf(q *plan.Query, env *exec.Env, m *statementContext, at hlc.Timestamp, held recheck.Held) *holdingRun {
	switch {
	case q.ReadOnly || env.Follows != exec.FollowsNone || t.repeatable(*m) || m.fixed():
		return nil
	case m.Holds:
		if t.reruns.routed.At != at {
			t.reruns.routed.changed.forget(&t.reruns.memory)
			t.reruns.routed = holdingRun{Run: recheck.Run{At: at}}
		}
		rule := recheck.Rule{Since: m.HeldSince, OnlyNew: m.OnlyNew}
		t.reruns.routed.Rule = t.reruns.permit(rule, at) // the next statement may have the same snapshot
		return &t.reruns.routed
	case m.Snapshot != 0 || q.PointWrite() != nil:
		return nil
	case q.Kind == "SELECT" && !recheck.Applies(q.Root):
		return nil
	}
	run := &holdingRun{Run: recheck.Run{At: at, Earlier: held}, query: q, changed: t.reruns.takeChanged(), stays: held.Stays}
	if held.Stays {
		return run
	}
	if run.changed.forget(&t.reruns.memory); held.At != 0 {
		run.Rule = t.reruns.permit(held.Rule(at, recheck.PassingOf(q.Root)), at)
	}
	return run
}

// outdated reports whether the run has met a changed row, and so only locks from now on. h may be nil.
func (h *holdingRun) outdated() bool { return h != nil && h.Outdated() }

// end completes a run that the shard itself repeats, and returns its result. If the run is outdated, that is the error that
// asks for another, and held is set unless the run has failed midway. h may be nil.
func (h *holdingRun) end(ctx context.Context, q *plan.Query, res *exec.Result, err error) (_ *exec.Result, held recheck.Held, _ error) {
	if h == nil {
		return res, held, err
	}
	if err == nil && q.Kind == "SELECT" && !res.Whole() { // it locks its rows as they are read
		if err = prefetch(ctx, res, math.MaxInt, math.MaxInt64); err != nil {
			res.Rows.Close() //nolint:errcheck // why it ends says more
		}
	}
	if !h.End(err) {
		return res, held, err
	}
	if err == nil {
		if err := res.Rows.Close(); err != nil && !recheck.MayBeSpurious(err) {
			return nil, held, err
		}
	}
	return nil, h.Next(recheck.ShapeOf(q.Root)), &txn.NewerError{Time: h.Report.Newest}
}

// LocksFirst implements recheck.Source. A router repeats a statement on all its shards, so their writes would be wasted.
func (s *source) LocksFirst() bool {
	return s.m.Holds && s.m.Whole && (s.m.HeldSince == 0 || s.m.OnlyNew)
}

// Outdated implements recheck.Source.
func (s *source) Outdated() (bool, error) {
	return s.holding != nil && s.holding.End(nil), nil
}

// fateOf handles the outcome of locking a row. changes says that the statement is about to change it.
func (s *source) fateOf(t *table, key []byte, changes bool, locked error) (recheck.Fate, error) {
	h := s.holding
	if locked == nil && s.t.reruns.refreshed != nil {
		locked = s.t.reruns.conflictOfRefreshed(h, key, s.r.at)
	}
	if h == nil || t.Rel.Hidden {
		return recheck.Take, locked
	}
	row := recheck.Row{Digest: recheck.Digest(key), Counted: changes && h.locks}
	h.locks = h.locks || !changes
	trail := rowTrail{s.e.store(), t.Rel, key}
	if h.NeedsAge() && (locked != nil || !row.Counted) {
		row.Age = trail.ageAt(h.Since)
	}
	if locked == nil {
		return h.Lock(row), nil
	}
	newer, changed := errors.AsType[*txn.NewerError](locked)
	if !changed || h.query != nil && !recheck.Applies(h.query.Root) {
		return recheck.Hold, locked
	}
	h.query = nil
	h.changed.add(&s.t.reruns.memory, t, key)
	row.Changed, row.Copied = newer.Time, !t.Placer.Spread()
	if err := trail.describe(&row, h.At, h.Since); err != nil {
		return recheck.Hold, err
	}
	fate := h.Lock(row)
	s.t.reruns.newest = max(s.t.reruns.newest, h.Report.Newest)
	return fate, nil
}

// sendReport tells the router what a holding run has met so far. It must follow each batch of rows.
func (s *source) sendReport() {
	if h := s.holding; h != nil && s.m.Holds {
		s.t.o.Info.ParameterStatus(recheck.Parameter, h.Report.Text(h.At))
	}
}
