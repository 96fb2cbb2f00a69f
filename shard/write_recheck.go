package shard

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/recheck"
)

// holdingRun is a run of a statement that does not end at a changed row: see package recheck.
type holdingRun struct {
	at      hlc.Timestamp // its snapshot
	since   hlc.Timestamp // recheck.Held.Since
	onlyNew bool          // it passes over only rows that did not exist then
	held    recheck.Held  // by the run before, unless a router repeats the statement

	changed changedRows // with those of earlier runs at the snapshot
	stays   bool        // those have been refreshed for it

	report recheck.Report
	locks  bool // it has locked rows without changing them; the report counts no row again when it is changed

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

// permit returns since, or 0 for a run at a snapshot that lacks the last change of a held row: it would pass that over.
func (r *reruns) permit(since, at hlc.Timestamp) hlc.Timestamp {
	if at < r.newest {
		return 0
	}
	return since
}

// holdingRunOf returns the state for a statement's run at a snapshot, or nil if it is to end at a changed row. held is
// that of the statement's last run here.
func (t *Tx) holdingRunOf(q *plan.Query, env *exec.Env, m *statementContext, at hlc.Timestamp, held recheck.Held) *holdingRun {
	switch {
	case q.ReadOnly || env.Follows != exec.FollowsNone || t.repeatable(*m) || m.fixed():
		return nil
	case m.Holds:
		if t.reruns.routed.at != at {
			t.reruns.routed.changed.forget(&t.reruns.memory)
			t.reruns.routed = holdingRun{at: at}
		}
		t.reruns.routed.since = t.reruns.permit(m.HeldSince, at) // the next statement may have the same snapshot
		t.reruns.routed.onlyNew = m.OnlyNew
		return &t.reruns.routed
	case m.Snapshot != 0 || q.PointWrite() != nil:
		return nil
	case q.Kind == "SELECT" && !recheck.Applies(q.Root):
		return nil
	}
	run := &holdingRun{at: at, held: held, query: q, changed: t.reruns.takeChanged(), stays: held.Stays}
	if held.Stays {
		return run
	}
	if run.changed.forget(&t.reruns.memory); held.At != 0 {
		passing := recheck.PassingOf(q.Root)
		run.since, run.onlyNew = t.reruns.permit(held.Since(at, passing), at), passing == recheck.PassNew
	}
	return run
}

// outdated reports whether the run has met a changed row, and so only locks from now on. h may be nil.
func (h *holdingRun) outdated() bool { return h != nil && h.report.Newest != 0 }

// retractIfLost makes a run outdated by recheck.Report.Lost. All its rows must be locked. h may be nil.
func (h *holdingRun) retractIfLost() {
	if h != nil && h.report.Lost(h.held) {
		h.report.Retract()
	}
}

// end completes a run that the shard itself repeats, and returns its result. If the run is outdated, that is the error that
// asks for another, and held is set unless the run has failed midway. h may be nil.
func (h *holdingRun) end(ctx context.Context, q *plan.Query, res *exec.Result, err error) (_ *exec.Result, held recheck.Held, _ error) {
	if h != nil && err == nil && q.Kind == "SELECT" && !res.Whole() { // it locks its rows as they are read
		if err = prefetch(ctx, res, math.MaxInt, math.MaxInt64); err != nil {
			res.Rows.Close() //nolint:errcheck // why it ends says more
		}
	}
	if err == nil {
		h.retractIfLost()
	}
	if !h.outdated() {
		return res, held, err
	}
	if err == nil {
		held, err = h.report.Held(q.Root, h.at, h.held), res.Rows.Close()
	}
	if err != nil && !recheck.MayBeSpurious(err) {
		return nil, held, err
	}
	return nil, held, &txn.NewerError{Time: h.report.Newest}
}

// LocksFirst implements recheck.Source. A router repeats a statement on all its shards, so their writes would be wasted.
func (s *source) LocksFirst() bool {
	return s.m.Holds && s.m.Whole && (s.m.HeldSince == 0 || s.m.OnlyNew)
}

// Outdated implements recheck.Source.
func (s *source) Outdated() (bool, error) {
	s.holding.retractIfLost()
	return s.holding.outdated(), nil
}

// rowFate is what a statement does with a row that it has locked.
type rowFate uint8

const (
	rowTaken  rowFate = iota // it changes or returns the row
	rowHeld                  // it will run again, and only keeps the lock
	rowPassed                // it leaves the row out
)

// fateOf handles the outcome of locking a row. changes says that the statement is about to change it.
func (s *source) fateOf(t *table, key []byte, changes bool, locked error) (rowFate, error) {
	h := s.holding
	if locked == nil && s.t.reruns.refreshed != nil {
		locked = s.t.reruns.conflictOfRefreshed(h, key, s.r.at)
	}
	if h == nil || t.Rel.Hidden {
		return rowTaken, locked
	}
	counts := !changes || !h.locks
	h.locks = h.locks || !changes
	if newer, changed := errors.AsType[*txn.NewerError](locked); changed {
		return s.fateOfChanged(t, key, counts, newer)
	}
	if locked == nil && counts {
		h.countUnchanged(rowTrail{s.e.store(), t.Rel, key})
	}
	if h.outdated() {
		return rowHeld, locked
	}
	return rowTaken, locked
}

// countUnchanged adds a locked row that has not changed since the run's snapshot to its report.
func (h *holdingRun) countUnchanged(row rowTrail) {
	r, digest := &h.report, recheck.Digest(row.key)
	r.Unchanged, r.Keys.Unchanged = r.Unchanged+1, r.Keys.Unchanged+digest
	if !h.onlyNew || h.since == 0 {
		return
	}
	if v, ok, err := row.store.NewestTimes(row.key); err == nil && (!ok || v.Time <= h.since) { // also one of the transaction's own
		r.Kept, r.Keys.Stable = r.Kept+1, r.Keys.Stable+digest
	} else if row.existedAt(h.since) {
		r.Kept, r.Keys.Revised = r.Kept+1, r.Keys.Revised+digest
	}
}

// fateOfChanged is fateOf for a row that has changed since the snapshot of a holding run. counts says that the report
// lacks it.
func (s *source) fateOfChanged(t *table, key []byte, counts bool, newer *txn.NewerError) (rowFate, error) {
	h, trail := s.holding, rowTrail{s.e.store(), t.Rel, key}
	if h.query != nil && !recheck.Applies(h.query.Root) {
		return rowHeld, newer
	}
	h.query = nil
	h.changed.add(&s.t.reruns.memory, t, key)
	if v, ok, err := trail.store.NewestTimes(key); err != nil {
		return rowHeld, err
	} else if ok && !v.Tombstone && counts {
		h.report.Add(recheck.Report{Changed: 1, Keys: recheck.Digests{Changed: recheck.Digest(key)}})
	}
	if h.since != 0 && t.Placer.Spread() { // the shards of a reference table might pass over different rows
		if arrived, err := trail.arrivedAfter(h.since); err != nil || !arrived && !(h.onlyNew && trail.existedAt(h.since)) {
			h.report.Passed = max(h.report.Passed, newer.Time)
			return rowPassed, err
		}
	}
	departed, err := trail.departedAfter(h.at)
	s.t.reruns.newest = max(s.t.reruns.newest, newer.Time)
	h.report.Add(recheck.Report{Newest: newer.Time, Departed: departed})
	return rowHeld, err
}

// sendReport tells the router what a holding run has met so far. It must follow each batch of rows.
func (s *source) sendReport() {
	if h := s.holding; h != nil && s.m.Holds {
		s.t.o.Info.ParameterStatus(recheck.Parameter, h.report.Text(h.at))
	}
}

// rowTrail tells whether rows have moved to or from a key. When in doubt, it says that they have.
type rowTrail struct {
	store *storage.Store
	rel   *catalog.Relation
	key   []byte
}

// The two marks of a key. They are events that belong to no transaction, and which the change stream therefore omits.
const (
	departure = iota
	arrival
)

func markKey(rel *catalog.Relation, rowKey []byte, mark uint32) []byte {
	key := tablecodec.EventHead(placement.Unit{Space: spaceOf(rel), N: tablecodec.UnitOfRowKey(rowKey)}, rel.StorageID())
	return history.Order{Position: mark}.Append(append(key, rowKey[tablecodec.UnitPrefixBytes:]...))
}

// mark records that an update takes a locked row from a key, or brings it there.
func (s *source) mark(t *table, key []byte, mark uint32) error {
	if t.Rel.Hidden {
		return nil
	}
	return s.t.tx.Put(markKey(t.Rel, key, mark), []byte{history.EventUpdate})
}

// markMoved is mark for the deletions and insertions of a request, if its router says that they move rows.
func (s *source) markMoved(t *table, key []byte, mark uint32) error {
	if !s.m.MovesRows {
		return nil
	}
	return s.mark(t, key, mark)
}

// departedAfter reports whether a row has left the key after a time. Moves between partitions, and those between cells
// that no update causes, leave no mark, so any deletion counts where they happen.
func (r rowTrail) departedAfter(ts hlc.Timestamp) (bool, error) {
	marked, err := r.marked(departure, ts)
	return marked || r.rel.Partition != nil || r.rel.Placement.Strategy == catalog.Vector, err
}

// arrivedAfter reports whether a row has come to the key after a time. A move between cells that no update causes keeps
// the row's write time instead of leaving a mark, and a partition's row may have come from another if it is new or back.
func (r rowTrail) arrivedAfter(ts hlc.Timestamp) (arrived bool, err error) {
	if arrived, err = r.marked(arrival, ts); arrived || err != nil || r.rel.Partition == nil && r.rel.Placement.Strategy != catalog.Vector {
		return arrived, err
	}
	versions := r.store.Versions(storage.Export{Lo: r.key, Hi: append(slices.Clone(r.key), 0), Above: ts, Base: true})
	defer versions.Close()
	absent, live := true, false // just before the last version seen, and at some time after it; they come newest first
	for versions.Next() {
		v := versions.Version()
		if v.Time > ts && !v.Tombstone && v.WriteTime != v.Time || v.Tombstone && live && r.rel.Partition != nil {
			return true, nil
		}
		absent, live = v.Time > ts || v.Tombstone, live || !v.Tombstone
	}
	if errors.Is(versions.Err(), storage.ErrTooOld) {
		return true, nil
	}
	return absent && r.rel.Partition != nil, versions.Err()
}

// existedAt reports whether the key may have had a row at a time.
func (r rowTrail) existedAt(ts hlc.Timestamp) bool {
	if v, ok, err := r.store.NewestTimes(r.key); err == nil && ok && v.Time <= ts && !v.Tombstone {
		return true
	}
	sn := r.store.Snapshot(ts, refusePrepared)
	defer sn.Close()
	_, ok, err := txn.View{Snapshot: sn}.Summaries(storage.AnyLayout).Get(r.key)
	return ok || err != nil
}

func (r rowTrail) marked(mark uint32, after hlc.Timestamp) (bool, error) {
	v, ok, err := r.store.NewestTimes(markKey(r.rel, r.key, mark))
	return ok && v.Time > after || after < r.store.Horizon(), err
}
