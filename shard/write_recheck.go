package shard

import (
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
)

// holdingRun is a run of an UPDATE or DELETE that does not end at a changed row: see package recheck.
type holdingRun struct {
	at      hlc.Timestamp // its snapshot
	since   hlc.Timestamp // recheck.Held.Since
	onlyNew bool          // it passes over only rows that did not exist then
	stale   recheck.Stale

	passed hlc.Timestamp // the newest change of a row that it has passed over
	took   bool          // it has taken a row

	plan plan.Node // until a changed row makes it worth asking whether recheck applies; nil if it does
}

// reruns is what a transaction keeps for holding runs.
type reruns struct {
	routed holdingRun    // the last that a router has asked for, which may span several requests
	newest hlc.Timestamp // of all changed rows that it has held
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
			t.reruns.routed = holdingRun{at: at}
		}
		t.reruns.routed.since = t.reruns.permit(m.HeldSince, at) // the next statement may have the same snapshot
		t.reruns.routed.onlyNew = m.OnlyNew
		return &t.reruns.routed
	case m.Snapshot != 0 || q.Kind == "SELECT" || q.PointWrite() != nil || t.e.o.protocol() < protocol.Rechecks:
		return nil
	}
	run := &holdingRun{at: at, plan: q.Root}
	if held.At != 0 {
		passing := recheck.PassingOf(q.Root)
		run.since, run.onlyNew = t.reruns.permit(held.Since(at, passing), at), passing == recheck.PassNew
	}
	return run
}

// outdated reports whether the run has met a changed row, and so only locks from now on. h may be nil.
func (h *holdingRun) outdated() bool { return h != nil && h.stale.Newest != 0 }

// retractIfEmpty makes a run outdated that has passed over all its rows, if recheck.MayShift. It then holds those.
func (h *holdingRun) retractIfEmpty(root plan.Node, r *reruns) {
	if h != nil && h.passed != 0 && !h.took && recheck.MayShift(root) {
		h.stale.Add(recheck.Stale{Newest: h.passed, Departed: true})
		r.newest = max(r.newest, h.passed)
	}
}

// end returns the result of a run that the shard itself repeats. If that is outdated, it is the error that asks for
// another, and held is set unless the run has failed midway.
func (h *holdingRun) end(res *exec.Result, err error) (_ *exec.Result, held recheck.Held, _ error) {
	if err == nil {
		held, err = recheck.Held{At: h.at, Departed: h.stale.Departed}, res.Rows.Close()
	}
	if err != nil && !recheck.MayBeSpurious(err) {
		return nil, held, err
	}
	return nil, held, &txn.NewerError{Time: h.stale.Newest}
}

// LocksFirst implements recheck.Source. A router repeats a statement on all its shards, so their writes would be wasted.
func (s *source) LocksFirst() bool { return s.m.Holds && s.m.HeldSince == 0 && s.m.Whole }

// Outdated implements recheck.Source.
func (s *source) Outdated() (bool, error) { return s.holding.outdated(), nil }

// takes handles the outcome of locking a row to change it, and reports whether the statement is to do that.
func (s *source) takes(t *table, key []byte, locked error) (bool, error) {
	h := s.holding
	if h == nil || t.Rel.Hidden {
		return locked == nil, locked
	}
	newer, changed := errors.AsType[*txn.NewerError](locked)
	if !changed {
		h.took = true
		return locked == nil && !h.outdated(), locked
	}
	if h.plan != nil && !recheck.Applies(h.plan) {
		return false, locked
	}
	h.plan = nil
	trail := rowTrail{s.e.store(), t.Rel, key}
	if h.since != 0 && t.Placer.Spread() { // the shards of a reference table might pass over different rows
		if arrived, err := trail.arrivedAfter(h.since); err != nil || !arrived && !(h.onlyNew && trail.existedAt(h.since)) {
			h.passed = max(h.passed, newer.Time)
			return false, err
		}
	}
	departed, err := trail.departedAfter(h.at)
	before := h.stale
	s.t.reruns.newest = max(s.t.reruns.newest, newer.Time)
	if h.stale.Add(recheck.Stale{Newest: newer.Time, Departed: departed}); s.m.Holds && h.stale != before {
		s.t.o.Info.ParameterStatus(recheck.Parameter, h.stale.Report(h.at))
	}
	return false, err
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
	if t.Rel.Hidden || !s.m.MovesRows && s.e.o.protocol() < protocol.Rechecks {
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
	sn := r.store.Snapshot(ts, refusePrepared)
	defer sn.Close()
	_, ok, err := txn.View{Snapshot: sn}.Summaries(storage.AnyLayout).Get(r.key)
	return ok || err != nil
}

func (r rowTrail) marked(mark uint32, after hlc.Timestamp) (bool, error) {
	v, ok, err := r.store.NewestTimes(markKey(r.rel, r.key, mark))
	return ok && v.Time > after || after < r.store.Horizon(), err
}
