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
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/internal/sql/workmem"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// conflictAt returns the timestamp above which a committed version of a row conflicts with the statement's
// write to it.
func (t *Tx) conflictAt(r *readSnapshot) hlc.Timestamp { return r.at }

// openSnapshot opens a statement's snapshot, on a primary or a standby. If neither the router nor the
// transaction has chosen it, it is not below from.floor. If the statement touches stored rows, a standby
// refuses a router that expects a primary: the router's map may be old, and a node that has just started may
// lag.
func (t *Tx) openSnapshot(ctx context.Context, m statementContext, from *restartState, rows bool) (*readSnapshot, error) {
	at, fixed := m.Snapshot, m.Mode != shardproto.Fresh
	if t.repeatable(m) {
		if t.fixed != 0 {
			at = t.fixed
		}
		fixed = true
	}
	if rows && m.fixed() && at != 0 {
		if err := (CopiedHistory{t.e.Shard}).checkSnapshot(at); err != nil {
			return nil, err
		}
	}
	if _, leading := t.e.Leading(); !leading {
		if rows && t.c.info.Login == RouterRole && !m.AnyNode {
			return nil, commit.NotPrimary()
		}
		floor := m.Floor
		if rows {
			floor = max(floor, t.c.token())
		}
		if choosesForRows := at == 0 && (rows || t.repeatable(m) && !t.o.Alone); choosesForRows {
			current, err := t.catchUpWithPrimary(ctx)
			if err != nil {
				return nil, err
			}
			floor = max(floor, current)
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
		return nil, shardproto.RestartAt(t.e.Visible()) // the router's timestamp is very old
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

// catchUpWithPrimary returns the least snapshot that a standby may give to the transaction's session. That is 0
// unless the session was told at its start that this node is a primary: its client then expects current rows.
func (t *Tx) catchUpWithPrimary(ctx context.Context) (hlc.Timestamp, error) {
	if t.e.o.CatchUp == nil || t.c.info.Login == RouterRole {
		return 0, nil
	}
	if standby, _ := t.c.info.Setting("in_hot_standby"); standby == "on" {
		return 0, nil
	}
	return t.e.o.CatchUp(ctx)
}

// Query runs a planned statement. If it fails with an error on which the router retries, its writes are
// undone but its locks stay.
func (t *Tx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	t.tx.SetLockTimeout(t.o.Info.LockTimeout())
	defer t.e.latency.add(t, 1, time.Now())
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

// optimisticLockWait bounds a lock wait during a router's optimistic attempt, which on a timeout is repeated
// as an ordered attempt. It is long enough for an already decided transaction to release its locks.
const optimisticLockWait = 10 * time.Millisecond

// query runs a statement, retrying where possible. A write that meets a row changed since its snapshot runs
// again above that change, keeping its locks, unless the snapshot belongs to the transaction or the router.
func (t *Tx) query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	m, rows := t.contextOf(q, env), slices.ContainsFunc(q.Relations, stored)
	shares := env.Snapshot != nil && !env.Inherits // its routines may read any table
	rows = rows || shares
	if err := t.admit(ctx, m, q, env, rows); err != nil {
		return nil, err
	}
	var err error
	if m.confined, err = t.confine(ctx, q, env); err != nil {
		return nil, err
	}
	if m.reads != nil {
		readDefinitions(m.reads, q.Relations)
	}
	run := func() (*exec.Result, error) { return t.runAdmitted(ctx, &m, q, env, rows, shares) }
	if !slices.ContainsFunc(q.Relations, stored) { // the statements of its routines have their own tenants
		return run()
	}
	return runForTenant(ctx, t, &m, q, env, run)
}

// runAdmitted is the loop of Tx.query. rows says that the statement touches stored rows, and shares that its routines
// read at its snapshot.
func (t *Tx) runAdmitted(ctx context.Context, m *statementContext, q *plan.Query, env *exec.Env, rows, shares bool) (*exec.Result, error) {
	runs := statementRuns{t: t, q: q, env: env, m: *m, rows: rows, mark: t.tx.Mark(), first: t.fixed == 0}
	if runs.from.reads = readSetOf(q); env.Nested != nil && env.Nested.Earlier != nil {
		runs.held, runs.from.floor = env.Nested.Earlier.Held, env.Nested.Earlier.Floor
	}
	if shares {
		runs.from.reads = nil
	}
	for {
		if !env.Nested.Repeatable() { // the session undoes what its routines did
			return nil, session.Replan(&recheck.Rerun{Cause: errConcurrentUpdate(), Held: runs.held, Floor: runs.from.floor})
		}
		defining := t.e.catalogs.Pending.Prepared() // it may be resolved just above the snapshot
		r, err := runs.open(ctx)
		if err != nil {
			return nil, err
		}
		if shares {
			env.Snapshot.Store(share(r, t.statementStart(*m, runs.mark)))
		}
		res, outdated, err := runs.execute(ctx, r, defining)
		if outdated { // the marks of the rows that have moved since must not be collected before the next run ends
			defer t.e.store().Snapshot(r.at, skipIntents).Close()
		}
		if err == nil {
			if err = runs.deliver(ctx, r, res); err == nil {
				return res, nil
			}
		}
		r.close()
		if err := runs.prepareNext(r, err); err != nil {
			return nil, err
		}
	}
}

func errConcurrentUpdate() error {
	return types.Errorf("40001", "could not serialize access due to concurrent update")
}

// statementRuns is what Tx.query keeps from one run of a statement to the next.
type statementRuns struct {
	t     *Tx
	q     *plan.Query
	env   *exec.Env
	m     statementContext
	rows  bool     // it touches stored rows
	mark  txn.Mark // where its writes begin
	first bool     // the transaction had no snapshot before it

	from restartState
	held recheck.Held
}

// open opens the snapshot of the next run.
func (s *statementRuns) open(ctx context.Context) (*readSnapshot, error) {
	if caller, ok := s.env.Snapshot.Taken().(*sharedSnapshot); ok && s.env.Inherits {
		return caller.open(ctx)
	}
	if r, err := s.openKept(ctx); r != nil || err != nil {
		return r, err
	}
	return s.t.openSnapshot(ctx, s.m, &s.from, s.rows)
}

// execute checks the plan against the catalog of a snapshot, and runs it. defining says that a definition was prepared
// before the snapshot was opened. outdated reports a holding run that the shard itself is to repeat.
func (s *statementRuns) execute(ctx context.Context, r *readSnapshot, defining bool) (res *exec.Result, outdated bool, err error) {
	t, q, env := s.t, s.q, s.env
	if t.rowless = nil; !s.rows {
		t.rowless = r
	}
	if s.rows && (defining || r.mayMissDefinitions()) {
		err = r.resolveDefinitions(q, env.Params, &s.m, t.o.Info.DatabaseOID)
	}
	if err == nil {
		err = t.checkSchema(q, env.Params, s.m, r)
	}
	if err != nil {
		return nil, false, err
	}
	run := t.holdingRunOf(q, env, &s.m, r.at, s.held)
	if res, err = t.execute(ctx, q, env, source{e: t.e, t: t, r: r, m: s.m, holding: run}, s.mark); s.m.Holds {
		return res, false, err
	}
	res, s.held, err = run.end(ctx, q, res, err)
	t.reruns.endRun(run)
	if run.outdated() && r.checkRestart() != nil { // it has missed acknowledged rows
		s.held, s.from.floor = recheck.Held{}, max(s.from.floor, r.decidedAbove())
	}
	return res, run.outdated(), err
}

// deliver makes a result ready for its reader, unless the snapshot was too old. If it succeeds, the snapshot is closed, or
// will be with the rows.
func (s *statementRuns) deliver(ctx context.Context, r *readSnapshot, res *exec.Result) (err error) {
	if res.Whole() {
		if err = r.checkRestart(); err == nil {
			r.close()
		}
		return err
	}
	if err := r.checkBeforeFirstRow(ctx, res); err != nil {
		res.Rows.Close() //nolint:errcheck // why it ends says more
		return err
	}
	res.Rows = s.t.readRows(s.q, s.m, r, s.t.explained(res.Rows, s.q, s.env, s.m.Explain), s.mark)
	return nil
}

// prepareNext undoes a run that has failed with err, if another may succeed. Otherwise it returns the statement's error.
func (s *statementRuns) prepareNext(r *readSnapshot, err error) error {
	t, m := s.t, &s.m
	if session.WantsReplan(err) {
		t.tx.Undo(s.mark)
	}
	if decided := r.decidedAbove(); decided > 0 && m.Snapshot == 0 && (s.first || m.newest) && types.CodeOf(err) == shardproto.Restart {
		if s.from.floor = max(s.from.floor, decided); s.first {
			t.e.fixSnapshot(t, 0)
		}
		t.tx.Undo(s.mark)
		return nil
	}
	newer, changed := errors.AsType[*txn.NewerError](err)
	switch {
	case !changed:
		return sqlError(err)
	case t.repeatable(*m) || m.fixed():
		return errConcurrentUpdate()
	case m.Snapshot != 0:
		return shardproto.RestartAt(newer.Time)
	}
	s.from.floor = max(s.from.floor, newer.Time) // after an early release it is not visible yet
	t.e.counters.restarts.Add(1)
	t.tx.Undo(s.mark)
	return nil
}

// admit applies a statement's context, and waits until the shard can run the statement. rows is true if it
// touches stored rows.
func (t *Tx) admit(ctx context.Context, m statementContext, q *plan.Query, env *exec.Env, rows bool) error {
	if m.ShortLockWait {
		t.tx.SetLockTimeout(optimisticLockWait)
	}
	if m.Explain != "" {
		env.Actuals, t.searches = make(ir.Actuals), new([]string)
	}
	if m.Refusals > 0 {
		t.reportRejected(shardproto.RefusedUnknown)
	}
	if m.Rivals != nil { // the connection keeps the last report until another replaces it
		t.o.Info.ParameterStatus(shardproto.DeferredParameter, "")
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

// statementStart returns the point in the transaction's writes at which the client's statement began. That is the
// mark here, unless m says that the router's statement continues an earlier one for the same client statement. It
// is then the router's savepoint twophase.StatementMark, or the start of the transaction. A router may also name the
// statement by its number.
func (t *Tx) statementStart(m statementContext, here txn.Mark) txn.Mark {
	if m.AsOf != 0 {
		return t.commands.startOf(m.AsOf, here)
	}
	if !m.Continues {
		return here
	}
	mark, _ := t.tx.MarkOf(twophase.StatementMark) // without a mark, the statement began the transaction
	return mark
}

// execute runs the plan at the snapshot of s, with a fast path for point queries. The argument here is the position
// in the transaction's writes at the start of the statement.
func (t *Tx) execute(ctx context.Context, q *plan.Query, env *exec.Env, s source, here txn.Mark) (*exec.Result, error) {
	p := q.Point()
	if env.Actuals != nil { // a point query has no operators for EXPLAIN ANALYZE to measure
		p = nil
	}
	if s.r.shared != nil {
		s.before = t.tx.Before(s.r.shared.start)
	} else if p == nil || t.tx.Writes() > 0 {
		s.before = t.tx.Before(t.statementStart(s.m, here))
	}
	if p == nil {
		src := &t.src
		if q.PointWrite() == nil || env.Actuals != nil { // its rows may still be read while the next statement runs
			src = new(source)
		}
		*src, env.Source = s, src
		src.update = summaryUpdateOf(q, env)
		res, err := exec.Run(ctx, q, env)
		if !src.update.showsRow(err) {
			return res, err
		}
		t.tx.Undo(here)
		*src = s
		return exec.Run(ctx, q, env)
	}
	t.src = s
	row, err := t.src.point(ctx, env, p)
	if err != nil {
		return nil, err
	}
	return exec.Point(q, row), nil
}

// checkBeforeFirstRow returns a restart error if a statement must run again, before any of its rows are sent.
// If the shard chose the snapshot, it first prefetches the result's first rows.
func (r *readSnapshot) checkBeforeFirstRow(ctx context.Context, res *exec.Result) error {
	if r.chosen {
		if err := prefetch(ctx, res, aheadRows, aheadBytes); err != nil {
			return err
		}
	}
	return r.checkRestart()
}

// A statement whose snapshot the shard chose prefetches up to about this many rows and bytes before it returns the
// first row. If reading them calls for a later snapshot, the statement restarts without the client noticing.
var (
	aheadRows  = threshold.Of("shard.aheadRows", 4096, 8, 128)
	aheadBytes = threshold.Of[int64]("shard.aheadBytes", 16<<20, 4<<10, 64<<10)
)

// prefetchPool pools the slices that hold prefetched rows.
var prefetchPool = sync.Pool{New: func() any { return new([]types.Row) }}

// prefetch reads about the given number of a result's rows or bytes, and replaces res.Rows by an iterator that returns
// them and then the rest.
func prefetch(ctx context.Context, res *exec.Result, rows int, bytes int64) error {
	read := &prefetchedRows{Rows: res.Rows, first: prefetchPool.Get().(*[]types.Row)}
	res.Rows = read
	for count, size := 0, int64(0); count < rows && size < bytes; {
		batch, err := read.Rows.Next(ctx)
		if err == io.EOF {
			read.ended = true
			return nil
		}
		if err != nil {
			return err
		}
		if count += len(batch); size <= workmem.FreeBytes {
			*read.first = append(*read.first, batch...)
		} else if err := read.further.Add(ctx, batch); err != nil {
			return err
		}
		for _, row := range batch {
			size += exec.RowSize(row)
		}
	}
	return nil
}

// prefetchedRows returns a result's prefetched rows, and then the rest.
type prefetchedRows struct {
	exec.Rows
	first    *[]types.Row // nil once closed
	further  workmem.Overflow
	returned bool
	ended    bool
}

func (a *prefetchedRows) Next(ctx context.Context) ([]types.Row, error) {
	if !a.returned && a.first != nil && len(*a.first) > 0 {
		a.returned = true
		return *a.first, nil
	}
	if a.first != nil && !a.ended {
		clear(*a.first) // a slow client may take long over the rest
		*a.first = (*a.first)[:0]
	}
	if batch, err := a.further.Next(ctx); len(batch) > 0 || err != nil {
		return batch, err
	}
	if a.ended {
		return nil, io.EOF
	}
	return a.Rows.Next(ctx)
}

func (a *prefetchedRows) Close() error {
	a.further.Close()
	if a.first != nil {
		clear(*a.first) // keeps no row alive
		*a.first = (*a.first)[:0]
		prefetchPool.Put(a.first)
		a.first = nil
	}
	return a.Rows.Close()
}

// readRows wraps a statement's rows. It closes the snapshot with them, and ends with a restart error, or
// 40001 for a direct client, if the snapshot turns out to be too old.
type readRows struct {
	exec.Rows
	r      *readSnapshot
	router bool     // the reader is a router, which handles restart errors
	fixed  bool     // the snapshot is the transaction's, so a restart would not help
	tx     *txn.Tx  // set for a writing statement, which is read to its end before another begins
	mark   txn.Mark // where the statement's writes began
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
	if newer, ok := errors.AsType[*txn.NewerError](err); ok { // a row to be locked has changed since the snapshot
		if r.router && !r.fixed {
			return nil, r.undoForRetry(shardproto.RestartAt(newer.Time))
		}
		return nil, errConcurrentUpdate()
	}
	return rows, sqlError(err)
}

// undoForRetry undoes the statement's writes, because the router will run it again, and returns err.
func (r *readRows) undoForRetry(err error) error {
	if r.tx != nil {
		r.tx.Undo(r.mark)
	}
	return err
}

func (r *readRows) Close() error {
	defer r.r.close() // after its iterators are closed
	return r.Rows.Close()
}

// Explain fills in the explanation of a plan. For EXPLAIN ANALYZE it runs the plan and discards the rows.
func (t *Tx) Explain(ctx context.Context, q *plan.Query, env *exec.Env, out *explain.Explanation) error {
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
