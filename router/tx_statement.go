package router

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// statement is one attempt to run a statement. It is the exec.Source through which the plan reaches the
// shards.
//
// The field at is its snapshot. If that is 0, each shard reads its own newest state, which is correct when at most one
// shard is read. Otherwise all shards read at the same timestamp: the greatest that the router has observed, where a
// shard that meets a newer version asks for a restart; one gathered from all primaries (pinned), where nothing newer
// can matter; or the transaction's fixed one (REPEATABLE READ).
type statement struct {
	t   *Tx
	r   *Router
	q   *plan.Query
	env *exec.Env
	m   *cluster.Map

	attempt attemptState
	holding holding
	trying  bool // its requests are a trial of a rowLocker
	yields  bool // it waits only briefly for locks: see lockOrder

	changesPartition bool // the rows that it deletes or inserts just now move between partitions

	explain    string // the options of EXPLAIN ANALYZE, if it explains this statement
	background bool   // no client waits for it, although it has a session

	settings   settings
	schema     uint64      // catalog version of the plan, 0 while the transaction has its own
	replanned  bool        // DDL after schema is concurrent with the statement: see refusal
	uses       []types.OID // shardproto.Context.Uses
	at         hlc.Timestamp
	mode       shardproto.SnapshotMode
	covered    covered
	command    uint32     // see commandCounter.begin
	committed  *link      // the link of a write that carries its own commit, once sent
	alone      bool       // nothing but this statement is in its transaction
	autocommit bool       // the same, and no checks of foreign keys follow it
	staged     int64      // rows that it has committed by a parallel commit
	commit     commitKind // chosen for its latest requests
	streaming  bool       // the client may have received some of its rows
	own        map[types.OID]*ownRows
	cancel     context.CancelCauseFunc

	claimsBefore uint64 // claims.answered when it began

	steps *eventSteps // the transaction's, if the statement may write a published table

	defining *definition // the DDL statement, once it has locked its footprint

	known []target // the targets of the only Gather, if chooseSnapshot has computed them
	node  string   // in a proxy, the address of the node that answers; else ""
	floor hlc.Timestamp

	balanced *balancedRead // nil unless standbys may answer

	mu struct { // gathers of one statement may start at the same time
		syncutil.Mutex
		streams []*stream
		fresh   []*link // links that this statement has bound to the transaction
		used    []*link // links bound earlier, which it has used without a savepoint
		touched fanout
		asked   bool // some shard has checked the plan's catalog version
	}

	zones residency
}

// fanout records what each Gather of a statement has asked, for EXPLAIN.
type fanout struct {
	gathers  map[*ir.Gather]*gatherStats
	searches searchWork
}

// gatherStats counts the shards and cells that one Gather has asked, and how many exist, for EXPLAIN.
type gatherStats struct {
	shards, shardsAll int
	cells, cellsAll   int
	reason            string
	plan              string // of the shard that took longest
	took              int64  // microseconds
}

// runWatched calls statement.run. A statement that writes, locks or checks deferred keys runs under the
// deadlock detector.
func (s *statement) runWatched(ctx context.Context) (*exec.Result, error) {
	watch := s.watched
	if s.q.Brief() && (!s.q.ReadOnly || s.directPlan() != nil) { // nothing uses the context after it returns
		l := s.t.s.takeContext(ctx)
		defer s.t.s.keepContext(l)
		ctx, watch = l.ctx, func(ctx context.Context) (context.Context, func()) { return ctx, s.watchedBy(l.cancel) }
	}
	if s.q.ReadOnly && s.env.Follows != exec.FollowsSettled {
		return s.run(ctx)
	}
	ctx, done := watch(ctx)
	defer done()
	res, err := s.run(ctx)
	return res, deadlocked(ctx, err)
}

// watched puts the statement under the deadlock detector, from its first lock until done is called. The
// returned context is cancelled if it becomes a victim. It outlives done, since rows may still be read.
func (s *statement) watched(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(s.t.s.weighed(ctx))
	return ctx, s.watchedBy(cancel)
}

func (s *statement) watchedBy(cancel context.CancelCauseFunc) (done func()) {
	s.cancel = cancel
	around := s.t.s.writes.Swap(s)
	if len(s.t.links) > 0 {
		s.watch()
	}
	return func() {
		s.t.s.writes.Store(around)
		if s.t.seq != 0 {
			s.r.watched.remove(s.t.gid())
			if around != nil {
				around.watch()
			}
		}
	}
}

func (s *statement) watch() {
	if s.cancel != nil {
		s.r.watched.add(s.t.gid(), s.cancel)
	}
}

// run chooses the snapshot and executes the plan once. It buffers the rows of a query while a shard may still
// ask for a restart, and spools those of one that writes or locks.
func (s *statement) run(ctx context.Context) (*exec.Result, error) {
	var err error
	if s.m, err = s.r.clusterMap(); err != nil {
		return nil, err
	}
	s.settings, s.claimsBefore = s.t.settings(), s.r.claims.answered.Load()
	if s.t.draft == nil && !(s.t.snapshotCatalog != nil && s.env.Follows >= exec.FollowsNewest) {
		s.schema = s.q.CatalogVersion // except for reads of the newest rows by the snapshot's catalog
		s.uses = dependencies(s.q)
	}
	// A statement whose foreign keys the router checks afterwards must not commit by itself.
	s.alone = s.t.o.Alone && len(s.t.links) == 0
	s.autocommit = s.alone && !(s.q.Watched && s.q.Spread())
	if s.holding.on { // its locks must outlast it
		s.autocommit = false
	}
	if s.mayPublish() {
		s.steps = s.t.steps()
	}
	s.command = s.t.commands.begin(s.q, s.env, s.t.o.Alone)
	s.balance(ctx)
	if d := s.directPlan(); d != nil {
		if s.readsAnywhere() {
			if err := s.chooseNode(ctx, true, false); err != nil {
				return nil, err
			}
		}
		if res, done, err := s.runDirect(ctx, d); done || err != nil {
			return res, err
		}
	}
	if err := s.chooseSnapshot(ctx); err != nil {
		return nil, err
	}
	env := *s.env
	if env.Source = s; !s.t.o.Alone {
		env.Tap = s.t.open.tap(s.q, env.Memory)
	}
	if !s.q.Spread() {
		env.Log = nil // the shards enforce the foreign keys themselves
	}
	res, err := exec.Run(ctx, s.q, &env)
	if s.q.Kind != "SELECT" || err != nil { // a query runs its writing CTEs at once
		res, err = s.unlessOutdated(res, err)
	}
	if err != nil {
		return nil, err
	}
	if l := s.committed; l != nil && l.bound { // its last pipeline carried the COMMIT
		s.t.s.committed(l.observe())
		s.t.dropLinks(ctx)
	}
	if s.q.Kind != "SELECT" {
		return res, nil
	}
	return s.secureRows(ctx, res)
}

// secureRows reads as many of a query's rows as the client must not see before the attempt is known to succeed.
func (s *statement) secureRows(ctx context.Context, res *exec.Result) (_ *exec.Result, err error) {
	if !s.q.ReadOnly { // it locks or writes as its rows are read
		res.Rows, err = spoolRows(ctx, res.Rows, s.env.Memory)
		return s.unlessOutdated(res, err)
	}
	if s.env.Relay != nil && s.env.Relay.IsHeld() {
		if res.Rows, err = holdRelayed(ctx, res.Rows); err != nil {
			return nil, err
		}
		return res, nil
	}
	limit := 0 // buffer only the first batch
	if s.at != 0 && s.mode == shardproto.Fresh {
		limit = s.r.o.Limits.BufferBytes
	}
	held, err := holdRows(ctx, res.Rows, limit)
	if err != nil {
		return nil, errors.Join(err, res.Rows.Close())
	}
	if res.Rows, s.streaming = held, true; !held.ended && !s.t.o.Alone {
		res.Rows = s.t.open.add(s.q, held, s.env.Memory)
	}
	return res, nil
}

// contextFor returns the statement context that precedes each of the statement's requests to a shard.
func (s *statement) contextFor(l *link, cells shardproto.Cells) shardproto.Context {
	c := shardproto.Context{Versions: shardproto.Versions{Ownership: s.m.Ownership, Schema: s.schema}, Snapshot: s.at, Cells: cells}
	c.RouterChecksKeys = s.q == nil || s.q.Spread() // the router's internal writes violate no foreign key
	c.Balanced = l.balanced != nil
	c.Background = s.background || s.t.o.Info == nil || s.t.o.Info.Background()
	c.HoldsLocks = s.holdsLocksBeside(l)
	c.AnyNode, c.Floor = s.node != "" || c.Balanced, s.floor
	c.ChecksDeferred = s.env != nil && s.env.Follows == exec.FollowsSettled
	if s.mode != shardproto.Fixed || s.env != nil && s.sharesSnapshot() { // a transaction's snapshot needs its own catalog
		c.Replanned, c.Uses = s.replanned, s.uses
	}
	c.Explain, c.ShortLockWait = s.explain, s.attempt.optimistic() && (!l.bound || s.mayHaveWritten(l)) // else a refusal could not be undone
	if c.Base = s.base(); s.defining != nil {
		c.FirstOID, c.Groups = s.defining.change.Edit.Drawn()[0], s.defining.groups
	}
	if s.t.serial != nil {
		s.t.serial.describe(&c, s)
	}
	s.holding.describe(&c, s)
	s.t.commands.describe(&c, s)
	c.Mode, c.Silent = s.covered.modeFor(l.shard, s.mode)
	if s.q == nil || !s.q.ReadOnly {
		c.Above = max(s.r.ahead(), l.lacks(s.t.s.lastCommit()))
	}
	if l.bound && !l.named {
		c.GID, c.Above = s.t.gid(), s.r.Heard()
	}
	return c
}

// mayHaveWritten reports whether the statement may already have written on l's shard, after its own savepoint
// or the start of the transaction there. Its later parts must then read the rows as they were at that point.
func (s *statement) mayHaveWritten(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return (s.q == nil || !s.q.ReadOnly) && l.bound && (l.mark || l.marked || slices.Contains(s.mu.fresh, l))
}

// part says what a pipeline of the statement does on its shard, which decides how it can be undone.
type part uint8

const (
	readsOnly      part = iota
	writesPart          // other requests of the statement write, too
	writesAll           // the only write request: if the shard refuses it, nothing was done
	writesByItself      // writesAll, and it carries its own commit
)

// writing classifies a pipeline that writes. only says that it is the statement's only write request.
func (s *statement) writing(only bool) part {
	switch {
	case chooseCommit(s.commitFacts(1, only)) == commitOnePhasePipelined:
		return writesByItself
	case only:
		return writesAll
	}
	return writesPart
}

// link returns the connection for a part of the statement on a shard. That is the transaction's link if there
// is one. Otherwise it is a new link, bound to the transaction if the part writes or its reads need
// validation, and else borrowed until the part's rows are read.
func (s *statement) link(ctx context.Context, id cluster.ShardID, p part) (*link, error) {
	if s.t.scope != cluster.None && id != s.t.scope {
		return nil, types.Errorf("40001", "the transaction's snapshot covers shard %d alone, the statement needs shard %d", s.t.scope, id).
			WithHint("SET helios.tx_scope = cluster covers all shards.")
	}
	s.t.o.Info.UsedShard(uint16(id))
	s.mu.Lock()
	own := s.t.links[id]
	s.mu.asked = true
	s.mu.Unlock()
	if own != nil {
		if err := s.validateDraws(ctx, p); err != nil {
			return nil, err
		}
		s.reuse(own, p)
		return own, nil
	}
	l, err := s.connect(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(s.t.s.checkLostCommit(l), s.validateDraws(ctx, p)); err != nil { // connect may have waited out a failover
		l.release()
		return nil, err
	}
	s.r.logRouting(ctx, s.m, p == readsOnly, l.conn.Addr())
	if p == writesByItself {
		l.alone = &s.t.s.alone
		l.alone.Store(backend(id, l.conn.PID()))
	}
	if p == readsOnly && !s.recordsReads() || p == writesByItself {
		return l, nil
	}
	l.bound = true
	l.mark = s.mayRestart() && s.commit != commitTwoPhasePipelined
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.t.seq == 0 {
		s.t.assignGID()
		s.t.s.setLockName(s.t.gid(), false)
	}
	if s.t.enlist(l); p != readsOnly {
		s.t.serial.noteWrite(s.t.order, id)
	}
	s.mu.fresh = append(s.mu.fresh, l)
	s.watch()
	return l, nil
}

// linksPerShard bounds a transaction's connections, averaged over the shards, since pools grow on demand.
const linksPerShard = 256

// connect gets another connection to a shard, from the node that the statement reads on, and counts it
// against linksPerShard. The transaction may already hold some: its own, and those from which a cursor or
// another part of the statement still reads.
func (s *statement) connect(ctx context.Context, id cluster.ShardID) (l *link, err error) {
	connect := s.r.connect
	if s.node != "" {
		connect = s.connectNode
	} else if s.t.s.turns.queued.Load() {
		connect = s.connectQueued
	}
	held := s.t.held.Add(1)
	if held > linksPerShard && s.m != nil && int(held) > linksPerShard*len(s.m.Shards) {
		s.t.held.Add(-1)
		return nil, types.Errorf("53300", "the transaction uses more than %d connections to each shard", linksPerShard).
			WithHint("Close cursors that are no longer needed.")
	}
	usual := func() (*link, error) { return connect(ctx, s.t.database, id, held > 1) }
	if s.balanced != nil {
		l, err = s.balanced.connect(ctx, s.r.shardsIn(s.t.database), id, usual)
	} else {
		l, err = usual()
	}
	if err != nil {
		s.t.held.Add(-1)
		return nil, err
	}
	l.r, l.held = s.r, &s.t.held
	s.t.s.turns.begin(l)
	return l, nil
}

// mayRestart reports whether a shard that meets a newer row version may ask to run the statement again at a
// later snapshot.
func (s *statement) mayRestart() bool { return s.at != 0 && s.mode != shardproto.Fixed }

// reuse prepares to undo the statement on a link that the transaction already has. It schedules a savepoint if the
// statement may succeed there and fail elsewhere. A shard that asks for a retry has already undone its own part.
func (s *statement) reuse(l *link, p part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p != readsOnly {
		s.t.serial.noteWrite(s.t.order, l.shard)
	}
	switch {
	case l.marked || slices.Contains(s.mu.fresh, l):
	case p == writesPart:
		l.mark = true
	default:
		s.mu.used = append(s.mu.used, l)
	}
}

// undo rolls back the attempt's work on all shards. It returns false if that would lose a shard's earlier
// work in the transaction. With keepLocks the rows stay locked where the attempt has made a savepoint, so
// that no other transaction can get to them first again.
func (s *statement) undo(ctx context.Context, keepLocks bool) bool {
	for _, l := range s.mu.used {
		if l.dead || !l.marked && l.conn.TxStatus() == 'E' {
			return false
		}
	}
	ok := true
	var undone []*link
	for _, l := range s.t.links {
		bound := slices.Contains(s.mu.fresh, l)
		if !l.marked || bound && !keepLocks {
			continue
		}
		l.marked = false
		if l.dead || l.exec(ctx, "ROLLBACK TO SAVEPOINT "+twophase.StatementMark) != nil {
			ok = ok && bound
			continue
		}
		l.remoteSession().settings = settings{} // the rollback also undoes SET
		l.queued = append(l.queued, "RELEASE SAVEPOINT "+twophase.StatementMark)
		undone = append(undone, l)
	}
	for _, l := range s.mu.fresh {
		if !slices.Contains(undone, l) {
			s.t.unbind(ctx, l)
		}
	}
	s.mu.fresh = nil
	return ok
}

// releaseMarks queues the release of the last statement's own savepoints, for each link's next pipeline.
func (t *Tx) releaseMarks() {
	for _, l := range t.links {
		if l.marked {
			l.marked = false
			l.queued = append(l.queued, "RELEASE SAVEPOINT "+twophase.StatementMark)
		}
	}
}

// closeStreams closes all streams that the statement has opened, discarding their unread rows.
func (s *statement) closeStreams() {
	s.mu.Lock()
	streams := s.mu.streams
	s.mu.streams = nil
	s.mu.Unlock()
	for _, x := range streams {
		x.close()
	}
}
