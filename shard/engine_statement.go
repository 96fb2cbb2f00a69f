package shard

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// conflictAt is the timestamp that a row to be written must not be younger than.
func (t *Tx) conflictAt(r *readSnapshot) hlc.Timestamp { return r.at }

// openSnapshot opens the snapshot of a statement, not below the floor if nobody has chosen it yet.
// A router that reads rows takes this node for the primary: by an old map it may be a
// standby by now, or one that has just been started and is behind.
func (t *Tx) openSnapshot(ctx context.Context, m statementContext, from *restartState, rows bool) (*readSnapshot, error) {
	at, fixed := m.Snapshot, m.Mode != shardproto.Fresh
	if t.repeatable(m) {
		if t.fixed != 0 {
			at = t.fixed
		}
		fixed = true
	}
	if _, leading := t.e.Leading(); !leading {
		if rows && t.c.info.Login == RouterRole && !m.AnyNode {
			return nil, commit.NotPrimary()
		}
		floor := m.Floor
		if rows {
			floor = max(floor, t.c.token())
		}
		r, err := t.e.openStandbySnapshot(ctx, at, floor, fixed)
		if err == nil && rows {
			if err = t.e.checkNotLost(t.c); err == nil && m.Balanced {
				err = t.e.checkAppliedOwnership(m.Ownership)
			}
			if err != nil {
				r.close()
				return nil, err
			}
		}
		if err == nil && t.repeatable(m) {
			t.e.fixSnapshot(t, r.at)
		}
		return r, err
	}
	if rows {
		if err := t.e.checkNotLost(t.c); err != nil {
			return nil, err
		}
	}
	from.floor = max(from.floor, m.Floor)
	r, err := t.e.openPrimarySnapshot(ctx, at, from, fixed)
	if at != 0 && types.CodeOf(err) == "72000" && !m.fixed() && !t.repeatable(m) {
		return nil, shardproto.RestartAt(t.e.Visible()) // a router that has heard nothing for long
	}
	if lossy, ok := errors.AsType[*lossyError](err); ok {
		if !m.fixed() && !t.repeatable(m) {
			return nil, shardproto.RestartAt(lossy.floor)
		}
		return nil, types.Errorf("40001", "could not serialize access: writes were lost in a failover since the transaction's snapshot").
			WithHint("Run the transaction again.")
	}
	if err != nil {
		return nil, err
	}
	if r.silent = m.Silent; t.repeatable(m) {
		t.e.fixSnapshot(t, r.at)
	}
	return r, nil
}

// Query runs a statement. What it did is taken back when the router has to run it again;
// the locks stay.
func (t *Tx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	t.tx.SetLockTimeout(t.o.Info.LockTimeout())
	mark, worked := t.tx.Mark(), t.tx.Dirty() || t.serial != nil
	res, err := t.query(ctx, q, env)
	if t.ended.Load() && t.tx.Dirty() && err == nil {
		if res.Rows != nil {
			res.Rows.Close() //nolint:errcheck // why it ends says more
		}
		err = commit.NotPrimary()
	}
	if err != nil && types.CodeOf(err) == "57P03" {
		if err = t.failoverError(err, !worked); t.o.Alone && !worked && types.CodeOf(err) == "40001" {
			err = session.Anew(err)
		}
		return nil, err
	}
	if err != nil && strings.HasPrefix(types.CodeOf(err), "ZH") {
		t.tx.Undo(mark)
	}
	if err == nil && !q.ReadOnly && env.Follows == exec.FollowsNone {
		t.changes++
		t.changed = res
	}
	return res, err
}

// optimisticLockWait is how long a statement waits for a lock that its router would rather send again in
// another order: long enough for a transaction that is decided to end.
const optimisticLockWait = 10 * time.Millisecond

// query runs a statement. A writing one that meets a row which somebody else has changed
// since its snapshot runs again above it, keeping its locks, unless the snapshot is the
// transaction's or the router's.
func (t *Tx) query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	m, rows := t.contextOf(q, env), slices.ContainsFunc(q.Relations, stored)
	if err := t.admit(ctx, m, q, env, rows); err != nil {
		return nil, err
	}
	if m.reads != nil {
		readDefinitions(m.reads, q.Relations)
	}
	mark, first := t.tx.Mark(), t.fixed == 0
	from := restartState{reads: readSetOf(q)}
	for {
		if !env.Nested.Repeatable() { // the session undoes what its routines did
			return nil, session.Replan(types.Errorf("40001", "could not serialize access due to concurrent update"))
		}
		defining := t.e.catalogs.Pending.Prepared() // it may be resolved just above the snapshot
		r, err := t.openSnapshot(ctx, m, &from, rows)
		if err != nil {
			return nil, err
		}
		if rows && (defining || r.mayMissDefinitions()) {
			err = r.resolveDefinitions(q, env.Params, m.Schema)
		}
		if err == nil {
			err = t.checkSchema(q, env.Params, m, r)
		}
		var res *exec.Result
		if err == nil {
			res, err = t.execute(ctx, q, env, source{e: t.e, t: t, r: r, m: m}, mark)
		}
		if err == nil && res.Whole() {
			err = r.checkRestart()
		} else if err == nil {
			if err = r.checkBeforeFirstRow(ctx, res); err == nil {
				res.Rows = t.readRows(q, m, r, t.explained(res.Rows, q, env, m.Explain), mark)
				return res, nil
			}
			res.Rows.Close() //nolint:errcheck // why it ends says more
		}
		if r.close(); err == nil {
			return res, nil
		}
		if session.WantsReplan(err) {
			t.tx.Undo(mark)
		}
		if decided := r.decidedAbove(); decided > 0 && m.Snapshot == 0 && (first || m.newest) && types.CodeOf(err) == shardproto.Restart {
			if from.floor = max(from.floor, decided); first {
				t.e.fixSnapshot(t, 0)
			}
			t.tx.Undo(mark)
			continue
		}
		var newer *txn.NewerError
		if !errors.As(err, &newer) {
			return nil, sqlError(err)
		}
		switch {
		case t.repeatable(m) || m.fixed():
			return nil, types.Errorf("40001", "could not serialize access due to concurrent update")
		case m.Snapshot != 0:
			return nil, shardproto.RestartAt(newer.Time)
		}
		from.floor = max(from.floor, newer.Time) // after an early release it is not visible yet
		t.e.counters.restarts.Add(1)
		t.tx.Undo(mark)
	}
}

// admit applies a statement's context, and waits until the shard can run the statement. rows is
// true if it touches stored rows.
func (t *Tx) admit(ctx context.Context, m statementContext, q *plan.Query, env *exec.Env, rows bool) error {
	if m.ShortLockWait {
		t.tx.SetLockTimeout(optimisticLockWait)
	}
	if m.Explain != "" {
		env.Actuals, t.searches = make(plan.Actuals), new([]string)
	}
	if m.Refusals > 0 {
		t.reportRejected(shardproto.RefusedUnknown)
	}
	if m.GID != "" {
		t.e.enlist(t, m.GID)
	}
	if q.Watched && q.Spread() && !t.e.seesWholeCluster(t.o.Info) {
		return errNeedsRouter("writing a table with cross-shard foreign keys")
	}
	if rows { // only rows have owners: a setting may come ahead of the map's version
		if err := t.e.syncOwnership(ctx, m); err != nil {
			return err
		}
		if err := t.awaitDeferrableKeys(ctx, m, q); err != nil {
			return err
		}
	}
	if t.tx.Dirty() && t.lostLocks() {
		return errLostLocks()
	}
	return nil
}

// statementStart is where the client's statement began, of which a router sends this one as a part.
func (t *Tx) statementStart(m statementContext, here txn.Mark) txn.Mark {
	if !m.Continues {
		return here
	}
	mark, _ := t.tx.MarkOf(twophase.StatementMark) // without one the transaction began with it
	return mark
}

// execute runs the plan at a snapshot; here is where the statement began.
func (t *Tx) execute(ctx context.Context, q *plan.Query, env *exec.Env, s source, here txn.Mark) (*exec.Result, error) {
	p := q.Point()
	if env.Actuals != nil { // a point query has no operators to look at
		p = nil
	}
	if p == nil || t.tx.Writes() > 0 {
		s.before = t.tx.Before(t.statementStart(s.m, here))
	}
	if p == nil && (q.PointWrite() == nil || env.Actuals != nil) { // its rows may be read beside the next statement's
		src := s // the parameter shall not escape
		env.Source = &src
		return exec.Run(ctx, q, env)
	}
	if t.src = s; p == nil {
		env.Source = &t.src
		return exec.Run(ctx, q, env)
	}
	row, err := t.src.point(ctx, env, p)
	if err != nil {
		return nil, err
	}
	return exec.Point(q, row), nil
}

// checkBeforeFirstRow finds out whether a statement whose first rows can be read has to begin again.
func (r *readSnapshot) checkBeforeFirstRow(ctx context.Context, res *exec.Result) error {
	if r.chosen {
		if err := prefetch(ctx, res); err != nil {
			return err
		}
	}
	return r.checkRestart()
}

// aheadRows is how many rows of a statement whose snapshot the shard chose are read before
// the first is shown: what they meet can still have it begin again. Large ones are fewer.
var (
	aheadRows  = threshold.Of("shard.aheadRows", 4096, 8, 128)
	aheadBytes = threshold.Of[int64]("shard.aheadBytes", 16<<20, 4<<10, 64<<10)
)

// prefetchPool are lists for rows read ahead, which statements use one after the other.
var prefetchPool = sync.Pool{New: func() any { return new([]types.Row) }}

// prefetch reads the first rows of a result, or all.
func prefetch(ctx context.Context, res *exec.Result) error {
	read := &prefetchedRows{Rows: res.Rows, first: prefetchPool.Get().(*[]types.Row)}
	res.Rows = read
	for size := int64(0); len(*read.first) < aheadRows && size < aheadBytes; {
		batch, err := read.Rows.Next(ctx)
		if err == io.EOF {
			read.ended = true
			return nil
		}
		if err != nil {
			return err
		}
		*read.first = append(*read.first, batch...)
		for _, row := range batch {
			size += exec.RowSize(row)
		}
	}
	return nil
}

// prefetchedRows gives the rows that were read ahead, then the rest.
type prefetchedRows struct {
	exec.Rows
	first    *[]types.Row // nil once closed
	returned bool
	ended    bool
}

func (a *prefetchedRows) Next(ctx context.Context) ([]types.Row, error) {
	switch {
	case !a.returned && a.first != nil && len(*a.first) > 0:
		a.returned = true
		return *a.first, nil
	case a.ended:
		return nil, io.EOF
	}
	return a.Rows.Next(ctx)
}

func (a *prefetchedRows) Close() error {
	if a.first != nil {
		clear(*a.first) // keeps no row alive
		*a.first = (*a.first)[:0]
		prefetchPool.Put(a.first)
		a.first = nil
	}
	return a.Rows.Close()
}

// readRows closes the statement's snapshot with its rows, and ends with RESTART when the
// snapshot turned out too old.
type readRows struct {
	exec.Rows
	r      *readSnapshot
	router bool     // who reads knows what RESTART means
	fixed  bool     // nothing would come of it: the snapshot is the transaction's
	tx     *txn.Tx  // of a writing statement, which is read to its end before another begins
	mark   txn.Mark // where it began
}

func (t *Tx) readRows(q *plan.Query, m statementContext, r *readSnapshot, rows exec.Rows, mark txn.Mark) *readRows {
	out := &readRows{Rows: rows, r: r, router: t.c.info.Login == RouterRole, fixed: t.repeatable(m) || m.fixed()}
	if !q.ReadOnly {
		out.tx, out.mark = t.tx, mark
	}
	return out
}

func (r *readRows) Next(ctx context.Context) ([]types.Row, error) {
	rows, err := r.Rows.Next(ctx)
	if err == io.EOF {
		if stale := r.r.checkRestart(); stale != nil && !r.router {
			return nil, types.Errorf("40001", "could not serialize access: a newer row version was found while the statement ran").
				WithHint("Run the transaction again.")
		} else if stale != nil {
			return nil, r.undoForRetry(stale)
		}
	}
	if newer, ok := errors.AsType[*txn.NewerError](err); ok { // of a row to be locked
		if r.router && !r.fixed {
			return nil, r.undoForRetry(shardproto.RestartAt(newer.Time))
		}
		return nil, types.Errorf("40001", "could not serialize access due to concurrent update")
	}
	return rows, sqlError(err)
}

// undoForRetry takes back what the statement did, since the router runs it again.
func (r *readRows) undoForRetry(err error) error {
	if r.tx != nil {
		r.tx.Undo(r.mark)
	}
	return err
}

func (r *readRows) Close() error {
	defer r.r.close() // its iterators come first
	return r.Rows.Close()
}

// Explain tells how a plan runs.
func (t *Tx) Explain(ctx context.Context, q *plan.Query, env *exec.Env, out *plan.Explanation) error {
	out.Root = q.Root
	if !out.Analyze {
		return nil
	}
	t.searches = &out.Searches
	defer func() { t.searches = nil }()
	res, err := t.Query(ctx, q, env)
	if err != nil {
		return err
	}
	return exec.Discard(ctx, res)
}

func stored(r *catalog.Relation) bool { return !r.Local() }
