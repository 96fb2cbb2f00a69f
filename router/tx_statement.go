package router

import (
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// statement is one attempt to run a statement; it is the plan's exec.Source.
//
// Its snapshot is one of four kinds. With at 0 each shard shows what is visible there:
// right when one shard has everything, or nothing is read. Otherwise all shards are read
// at at: the greatest timestamp heard (a shard that meets a newer version asks for a
// restart), or one gathered from all primaries (pinned, nothing newer can matter), or the
// transaction's own (REPEATABLE READ).
type statement struct {
	t   *Tx
	r   *Router
	q   *plan.Query
	env *exec.Env
	m   *cluster.Map

	attempt attemptState
	trying  bool // its flights are a trial of a rowLocker

	explain string // the options of EXPLAIN ANALYZE, if it explains this statement

	settings   settings
	schema     uint64      // catalog version of the plan, 0 while the transaction has its own
	replanned  bool        // DDL after schema is concurrent with the statement: see refusal
	uses       []types.OID // shardproto.Context.Uses
	at         hlc.Timestamp
	mode       shardproto.SnapshotMode
	covered    covered
	committed  *link      // a write was sent over it that commits by itself
	autocommit bool       // nothing but this statement is in its transaction
	staged     int64      // rows that it has committed by a staged commit
	commit     commitKind // chosen for its latest requests
	flowing    bool       // the client may have rows of it
	own        map[types.OID]*ownRows
	cancel     context.CancelCauseFunc

	claimsBefore uint64 // claims.settled when it began

	defining *definition // set once it has locked its footprint

	known []target // of the only Gather, when choose has found them
	node  string   // address of the node that answers a statement which any node may; else ""
	floor hlc.Timestamp

	balanced *balancedRead // nil unless standbys may answer

	mu struct { // gathers of one statement may start at the same time
		syncutil.Mutex
		streams []*stream
		fresh   []*link // bound by this statement
		used    []*link // bound before and used without a mark
		touched fanout
		asked   bool // some shard has checked the plan's catalog version
	}

	zones residency
}

// fanout counts what a statement asked, for EXPLAIN.
type fanout struct {
	gathers map[*plan.Gather]*gatherStats
}

// gatherStats is how much of a table's places one Gather asked.
type gatherStats struct {
	shards, shardsAll int
	cells, cellsAll   int
	reason            string
	plan              string // of the shard that took longest
	took              int64  // microseconds
}

// runWatched runs the plan; while a statement that writes or locks, or checks deferred keys, holds
// locks, the router looks for deadlocks that it may be part of.
func (s *statement) runWatched(ctx context.Context) (*exec.Result, error) {
	watch := s.watched
	if s.q.Brief() && (!s.q.ReadOnly || s.mayBeDirect() != nil) { // nothing of it goes on afterwards
		l := s.t.s.lasting(ctx)
		defer s.t.s.keep(l)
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

// watched has the router look for deadlocks while the statement holds locks, until done is
// called. The context of a victim is cancelled; it outlives done, since rows may still come.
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

// run runs the plan. A reading statement whose shards may still ask for a restart is held
// back until all have answered.
func (s *statement) run(ctx context.Context) (*exec.Result, error) {
	var err error
	if s.m, err = s.r.clusterMap(); err != nil {
		return nil, err
	}
	s.settings, s.claimsBefore = s.t.settings(), s.r.claims.settled.Load()
	if s.t.draft == nil && !(s.t.then != nil && s.env.Follows >= exec.FollowsNewest) {
		s.schema = s.q.CatalogVersion // but for what reads the newest rows by the snapshot's catalog
		s.uses = s.r.o.dependencies(s.q)
	}
	// What the router checks afterwards cannot have committed by then.
	s.autocommit = s.t.o.Alone && len(s.t.links) == 0 && !(s.q.Watched && s.q.Spread())
	s.balance(ctx)
	if d := s.mayBeDirect(); d != nil {
		if s.readsAnywhere() {
			if err := s.chooseNode(ctx, true, false); err != nil {
				return nil, err
			}
		}
		if res, done, err := s.runDirect(ctx, d); done || err != nil {
			return res, err
		}
	}
	if err := s.choose(ctx); err != nil {
		return nil, err
	}
	env := *s.env
	if env.Source = s; !s.t.o.Alone {
		env.Tap = s.t.open.tap(s.q, env.Memory)
	}
	if !s.q.Spread() {
		env.Log = nil // the shards look after the keys that they change
	}
	res, err := exec.Run(ctx, s.q, &env)
	if err != nil {
		return nil, err
	}
	if l := s.committed; l != nil && l.bound { // its last flight had the COMMIT
		s.t.s.committed(l.hear())
		s.t.dropLinks(ctx)
	}
	if s.q.Kind != "SELECT" {
		return res, nil
	}
	if !s.q.ReadOnly || env.Relay != nil && env.Relay.Held {
		if res.Rows, err = keepRows(ctx, res.Rows, s.env.Memory); err != nil {
			return nil, err
		}
		return res, nil
	}
	limit := 0 // rows are let through once the first have come
	if s.at != 0 && s.mode == shardproto.Fresh {
		limit = s.r.o.Limits.BufferBytes
	}
	held, err := holdRows(ctx, res.Rows, limit)
	if err != nil {
		return nil, errors.Join(err, res.Rows.Close())
	}
	if res.Rows, s.flowing = held, true; !held.ended && !s.t.o.Alone {
		res.Rows = s.t.open.add(s.q, held, s.env.Memory)
	}
	return res, nil
}

// choose finds the statement's snapshot.
func (s *statement) choose(ctx context.Context) error {
	if s.balanced != nil {
		return nil
	}
	if w := s.q.PointWrite(); (w != nil && w.New != nil || !s.attempt.pinSnapshot && upsertsValues(s.q.Root)) && s.t.o.Isolation == session.ReadCommitted {
		return nil // reads no shard
	}
	gather, several, changes := shape(s.q.Root)
	if s.readsAnywhere() {
		return s.chooseNode(ctx, gather != nil, several)
	}
	if s.t.o.Isolation == session.RepeatableRead && s.env.Follows < exec.FollowsNewest {
		return s.chooseFixed(ctx, gather, several)
	}
	if !changes && !several {
		if gather == nil {
			return nil // reads no shard: an INSERT of values, pg_catalog
		}
		one, err := s.oneShard(ctx, gather)
		if err != nil {
			return err
		}
		if one {
			if s.attempt.pinSnapshot { // the shard has told above what it has to be
				s.at = s.r.Heard()
			}
			return nil
		}
	}
	if s.at = max(s.r.Heard(), s.t.s.lastCommit()); s.at != 0 && !s.attempt.pinSnapshot && !(changes && skipsLocked(s.q.Root)) && !(several && searchesInPages(s.q.Root)) {
		return nil
	}
	var err error
	if s.at, s.covered, err = s.r.snapshot(ctx); err != nil {
		return err
	}
	s.mode = shardproto.Pinned
	return nil
}

// searchesInPages reports whether a plan is a cursor over a vector index. It needs a snapshot that cannot
// restart: holding its rows back for a restart would run past the last page, and so read the whole table.
func searchesInPages(root plan.Node) (found bool) {
	plan.EachNode(root, func(n plan.Node) bool {
		pages, ok := n.(*plan.Pages)
		found = found || ok && pages.Approximate
		_, limited := n.(*plan.Limit) // it ends the pages below it
		return !found && !limited
	})
	return found
}

// chooseFixed is the snapshot of a REPEATABLE READ transaction, gathered once.
func (s *statement) chooseFixed(ctx context.Context, gather *plan.Gather, several bool) (err error) {
	t := s.t
	if t.fixed == 0 {
		if scope, _ := t.o.Info.Setting("helios.tx_scope"); scope == "single" && gather != nil && !several && !mayWiden(gather) {
			if err := s.chooseSingle(ctx, gather); err != nil {
				return err
			}
		}
		if t.fixed == 0 {
			if t.fixed, t.covered, err = s.r.snapshot(ctx); err != nil {
				return err
			}
		}
		t.fixed = max(t.fixed, t.s.lastCommit())
		s.r.snapshots.add(t, t.fixed)
	}
	s.at, s.mode, s.covered = t.fixed, shardproto.Fixed, t.covered
	return nil
}

// chooseSingle takes the snapshot of a REPEATABLE READ transaction from the one shard that its first
// statement needs, if there is one alone and nothing is prepared there that others decide: it may be
// acknowledged already, above what is visible there.
func (s *statement) chooseSingle(ctx context.Context, g *plan.Gather) error {
	targets, err := s.targets(ctx, s.env, g)
	if err != nil || len(targets) != 1 {
		return err
	}
	v, err := s.r.view(ctx, targets[0].shard, s.r.Heard())
	if err == nil && len(v.Coordinators) == 0 {
		s.t.scope, s.t.fixed = targets[0].shard, max(v.Visible, s.r.Heard())
	}
	return err
}

// shape looks what a plan asks of shards: its Gather if there is one alone, whether there
// are several, or one that each round of a recursion runs, and whether rows are changed or locked
// by the router itself.
func shape(root plan.Node) (gather *plan.Gather, several, changes bool) {
	plan.EachNode(root, func(n plan.Node) bool {
		switch n := n.(type) {
		case *plan.Gather:
			several = several || gather != nil
			gather = n
			return false
		case *plan.Update, *plan.Delete, *plan.Lock:
			changes = true
		case *plan.With:
			several = several || slices.ContainsFunc(n.CTEs, func(c *plan.CTE) bool { return c.Recursive != nil && asksShards(c.Recursive) })
		case *plan.InitPlans: // they are read first, and may decide which shards are asked next
			several = true
		case *plan.Insert:
			changes = changes || n.OnConflict != nil && n.OnConflict.DoUpdate
		}
		return true
	})
	return gather, several, changes
}

// skipsLocked reports whether the router runs a SKIP LOCKED. Such a statement expects concurrent
// writers of its rows, which would restart it unless its snapshot is gathered.
func skipsLocked(root plan.Node) (found bool) {
	plan.EachNode(root, func(n plan.Node) bool {
		lock, ok := n.(*plan.Lock)
		found = found || ok && lock.Wait == "skip locked"
		return !found
	})
	return found
}

func asksShards(n plan.Node) bool {
	found := false
	plan.EachNode(n, func(n plan.Node) bool {
		_, is := n.(*plan.Gather)
		found = found || is
		return !found
	})
	return found
}

// oneShard tells whether a statement's only Gather leads to one shard, which then may
// choose the snapshot.
func (s *statement) oneShard(ctx context.Context, g *plan.Gather) (bool, error) {
	if _, args := g.SQL(); readsOuter(args) || g.Everywhere || g.KNN != nil || readsVectorPlaced(g) {
		return false, nil
	}
	if _, ok := uniqueLookupOf(s, g); ok { // both of its reads need one snapshot
		return false, nil
	}
	targets, err := s.targets(ctx, s.env, g)
	if err != nil {
		return false, err
	}
	s.known = targets
	if len(targets) == 1 {
		s.r.stats.oneShard.Add(1)
	}
	return len(targets) <= 1, nil
}

// readsVectorPlaced tells whether a Gather has to look a cell up first, which must be at
// the same snapshot.
func readsVectorPlaced(g *plan.Gather) bool {
	return slices.ContainsFunc(g.Rels, func(r plan.Route) bool { return r.Rel.Placement.Strategy == catalog.Vector })
}

func readsOuter(list []plan.Expr) bool {
	found := false
	for _, e := range list {
		plan.Walk(e, func(x plan.Expr) bool {
			_, outer := x.(*plan.Outer)
			found = found || outer
			return true
		})
	}
	return found
}

// contextFor returns the statement context that precedes each of the statement's requests to a shard.
func (s *statement) contextFor(l *link, cells shardproto.Cells) shardproto.Context {
	c := shardproto.Context{Versions: shardproto.Versions{Ownership: s.m.Ownership, Schema: s.schema}, Snapshot: s.at, Cells: cells}
	c.RouterChecksKeys = s.q == nil || s.q.Spread() // what the router does of itself breaks none
	c.Balanced = l.balanced != nil
	c.AnyNode, c.Floor = s.node != "" || c.Balanced, s.floor
	c.ChecksDeferred = s.env != nil && s.env.Follows == exec.FollowsSettled
	if s.mode != shardproto.Fixed { // a fixed snapshot needs its own catalog
		c.Replanned, c.Uses = s.replanned, s.uses
	}
	c.Explain, c.ShortLockWait = s.explain, s.attempt.optimistic() && (!l.bound || s.partOn(l)) // else a refusal could not be undone
	if c.Base = s.base(); s.defining != nil {
		c.FirstOID, c.Groups = s.defining.change.Edit.Drawn()[0], s.defining.groups
	}
	if s.t.serial != nil {
		s.t.serial.describe(&c, s)
	}
	c.Mode, c.Silent = s.covered.reading(l.shard, s.mode)
	if s.q == nil || !s.q.ReadOnly {
		c.Above = max(s.r.ahead(), l.lacks(s.t.s.lastCommit()))
	}
	if l.bound && !l.named {
		c.GID, c.Above = s.t.gid(), s.r.Heard()
	}
	return c
}

// partOn tells whether the statement may have written on a shard already: its mark there,
// or the transaction's begin, is where the shard has to look back to.
func (s *statement) partOn(l *link) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return (s.q == nil || !s.q.ReadOnly) && l.bound && (l.mark || l.marked || slices.Contains(s.mu.fresh, l))
}

// part says what a flight of the statement does on its shard.
type part uint8

const (
	readsOnly      part = iota
	writesPart          // other flights or orders write, too
	writesAll           // the only order: if the shard refuses it, nothing was done
	writesByItself      // and it commits by itself
)

// writing classes a flight that writes; only says that there is no other order.
func (s *statement) writing(only bool) part {
	switch {
	case chooseCommit(s.commitFacts(1, only)) == commitOnePhasePipelined:
		return writesByItself
	case only:
		return writesAll
	}
	return writesPart
}

// link gives the connection for a part of the statement: the transaction's own when it
// has one or the part writes, else one borrowed until the part's rows are read.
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
		s.reuse(own, p)
		return own, nil
	}
	l, err := s.connect(ctx, id)
	if err != nil {
		return nil, err
	}
	if err := s.t.s.survived(l); err != nil {
		l.release()
		return nil, err
	}
	s.r.routed(ctx, s.m, p == readsOnly, l.conn.Addr())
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
		s.t.number()
		s.t.s.named(s.t.gid(), false)
	}
	if s.t.enlist(l); p != readsOnly {
		s.t.serial.noteWrite(s.t.order, id)
	}
	s.mu.fresh = append(s.mu.fresh, l)
	s.watch()
	return l, nil
}

// linksPerShard bounds the connections of one transaction, since pools grow on demand.
const linksPerShard = 256

// connect gives another connection. The transaction may have some: its own, and those from
// which a cursor or another part of the statement still reads.
func (s *statement) connect(ctx context.Context, id cluster.ShardID) (l *link, err error) {
	connect := s.r.connect
	if s.node != "" {
		connect = s.connectNode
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
	return l, nil
}

// mayRestart tells whether a shard may ask to run the statement again above a version that
// it has met.
func (s *statement) mayRestart() bool { return s.at != 0 && s.mode != shardproto.Fixed }

// reuse notes how the statement can be undone on a shard where the transaction has worked
// before: by a savepoint of its own, if it may succeed there and fail elsewhere. A shard
// that asks for another run has undone its part by itself.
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

// undo takes back what the attempt did; false when it cannot, because a shard's earlier
// work would be lost. With keepLocks the rows stay locked where the attempt has made a savepoint,
// so that nobody else can come first to them again.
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
		l.told().settings = settings{} // those made since are undone, too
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

// releaseMarks forgets the savepoints that the statement made for itself.
func (t *Tx) releaseMarks() {
	for _, l := range t.links {
		if l.marked {
			l.marked = false
			l.queued = append(l.queued, "RELEASE SAVEPOINT "+twophase.StatementMark)
		}
	}
}

// closeStreams ends what is still being read.
func (s *statement) closeStreams() {
	s.mu.Lock()
	streams := s.mu.streams
	s.mu.streams = nil
	s.mu.Unlock()
	for _, x := range streams {
		x.close()
	}
}
