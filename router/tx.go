package router

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/retry"
	"github.com/heliosdb/helios/internal/throttle"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
)

// Tx is one transaction. It has a connection of its own to each shard where it wrote or
// locked; BEGIN and SAVEPOINT travel with the first statement that goes there. What it
// only reads comes over connections borrowed for the statement.
type Tx struct {
	r *Router
	o session.TxOptions
	s *sessionState

	links      map[cluster.ShardID]*link
	database   types.OID
	order      []cluster.ShardID  // of links, first written first: the first is the owner
	savepoints []string           // open ones, oldest first
	drafts     []*catalog.Catalog // draft at each of them
	seq        uint64             // of its gid; 0 while nothing was written
	gidText    string             // made with it
	held       atomic.Int32       // connections that it has, or is about to get

	fixed   hlc.Timestamp    // REPEATABLE READ: the snapshot, once chosen
	then    *catalog.Catalog // the catalog at that snapshot, once a statement has run with it
	covered covered          // shards that it was gathered from
	shown   bool             // a statement has succeeded at it
	scope   cluster.ShardID
	node    string // REPEATABLE READ at any node of a proxy's shard: which answered last

	// For balanced reads: a statement may have written; the client's statement calls functions that only read.
	mayWrite, nestsReads bool

	serial *serialTx // nil unless it is serializable and may write

	begun commitKind // statement.commit of its last statement
	// preparesAtCommit rules out a pipelined PREPARE: after one has failed, and if it is serializable.
	preparesAtCommit bool

	draft      *catalog.Catalog // its own DDL
	made       []types.OID      // sequences of the draft that are its own
	ddl        bool
	idempotent bool          // its DDL may have changed nothing
	concurrent bool          // its definitions run beside those of others, and need a seal
	at         hlc.Timestamp // when it has committed
	running    *statement
	explain    *analysis // the innermost EXPLAIN ANALYZE under way
	replans    int
	refused    refusals
	open       openResults
	loaded     int   // rows and global index entries that it has sent by COPY
	copying    int64 // bytes of the rows that a COPY holds

	pretrainer *pretrainer // of the COPY under way, whose sink is not told of a failure

	first statement // of a transaction that has no other
	room  directRoom
}

var _ session.Tx = (*Tx)(nil)

func (r *Router) begin(o session.TxOptions) *Tx {
	return &Tx{r: r, o: o, s: r.session(o.Info), database: o.Info.DatabaseOID}
}

// enlist makes a link the transaction's own.
func (t *Tx) enlist(l *link) {
	if t.links == nil {
		t.links = map[cluster.ShardID]*link{}
	}
	t.links[l.shard], t.order = l, append(t.order, l.shard)
}

// Catalog is the catalog of the session's database as the transaction sees it.
func (t *Tx) Catalog() *catalog.Catalog {
	switch {
	case t.draft != nil:
		if t.running == nil {
			_ = t.Rebase() // a shard refuses the outdated draft, at the latest at the seal
		}
		return t.draft
	case t.then != nil:
		return t.then
	}
	return t.r.Catalog().In(t.database)
}

// gid names the transaction to shards, without its owner. Its number is drawn with the
// first link.
func (t *Tx) gid() string { return t.gidText }

// number draws the transaction's gid.
func (t *Tx) number() {
	t.seq = t.r.seq.Add(1)
	t.gidText = twophase.GID{Incarnation: t.r.o.Incarnation, Seq: t.seq}.Transaction()
}

// name is the full gid, once the owner is known.
func (t *Tx) name() twophase.GID {
	return twophase.GID{Incarnation: t.r.o.Incarnation, Seq: t.seq, Owner: t.order[0]}
}

// Query runs a statement. What a shard answers because the router's map, catalog or
// snapshot was old is tried again, as long as the client has seen nothing of it and the
// transaction loses nothing by it.
func (t *Tx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	if env.Relay != nil {
		return relayer{env.Relay, &sequences{r: t.r, cat: t.Catalog(), s: t.s}}.run(ctx, t, q, env)
	}
	d, err := q.DistributedIn(ctx, t.Catalog())
	if err != nil {
		return nil, err
	}
	return t.run(ctx, d, env)
}

// run is Query for a plan that is the router's already.
func (t *Tx) run(ctx context.Context, d *plan.Query, env *exec.Env) (*exec.Result, error) {
	t.r.stats.statements.Add(1)
	if t.o.Info != nil { // a client's
		throttle.NoteForeground()
	}
	if t.o.Serializable {
		if err := t.beginSerial(ctx, d); err != nil {
			return nil, err
		}
	}
	if !d.ReadOnly {
		t.open.finish(ctx)
	}
	tries := attempts{wait: newPrimaryWait(t.r.o.Limits.Hold), whole: t.o.Alone && len(t.links) == 0, backoff: statementBackoff()}
	replanned := t.refused.take(d)
	for {
		s := &t.first
		if s.t != nil || !t.o.Alone { // others may still be read
			s = &statement{}
		}
		s.t, s.r, s.q, s.env, s.gather, s.patient = t, t.r, d, env, tries.pin || env.Nested != nil && !d.ReadOnly || d.Nests && d.Volatile, tries.patient || d.Nests
		t.running, s.replanned, s.explain = s, replanned, t.explain.adopt(s)
		cat := t.Catalog()
		res, err := s.runWatched(ctx)
		if err == nil {
			if err := s.checkPruning(ctx, res); err != nil {
				return nil, err
			}
			if replanned {
				t.replans = 0
			}
			if t.fixed != 0 && t.draft == nil && cat.Version() == d.CatalogVersion {
				t.then = cat // shards show the snapshot by no other
			}
			if t.fixed != 0 {
				t.node, t.shown = s.node, true
			}
			if t.begun = s.commit; t.begun == commitTwoPhasePipelined { // until the commit, which waits for the client to read its rows
				t.r.watched.add(t.gid(), nil)
			}
			return res, nil
		}
		s.closeStreams()
		if s.staged > 0 {
			return s.resultAfterCommit(err)
		}
		if s.commit == commitTwoPhasePipelined {
			t.abandon(ctx, err)
			s.mu.fresh, t.preparesAtCommit = nil, true
		}
		if err := t.retry(ctx, s, err, &tries); err != nil {
			if d, ok := errors.AsType[*doneError](err); ok {
				t.dropLinks(ctx)
				return exec.Changed(s.q, d.rows), nil
			}
			return nil, err
		}
		if !env.Nested.Repeatable() && d.Volatile || !env.Nested.Repeatable() && !d.ReadOnly { // the session undoes what its routines did
			return nil, session.Replan(public(err))
		}
	}
}

// attempts counts why a statement ran again.
type attempts struct {
	wait     primaryWait
	pin      bool // gather the snapshot first
	patient  bool // a hasty attempt has met a lock
	maps     int
	restarts int
	victims  int  // of deadlocks
	standbys int  // that have failed it
	whole    bool // the statement is all that the transaction has done: no check or action behind another
	backoff  retry.Backoff
}

const (
	mapTries     = 5
	restartTries = 10_000 // each run has the rows locked that the one before met
	unknownTries = 8      // for a name that the router knows and a shard does not
	victimTries  = 10     // each takes the seconds until a deadlock is found
)

// errTooBig asks to run the statement again pinned: its result does not fit the buffer.
var errTooBig = errors.New("the result does not fit the buffer")

// unknownThere tells whether a shard does not know a table or column of the plan: its catalog
// may be ahead of the plan's, or behind it, for a moment.
func unknownThere(err error) bool {
	code := types.CodeOf(err)
	return code == "42703" || code == "42P01"
}

// verdictOn is judge, with what the statement and its transaction know.
func (t *Tx) verdictOn(s *statement, err error) verdict {
	v := judge(err)
	switch {
	case v != final:
	case s.committed != nil && types.CodeOf(err) == "40003":
		return lostAnswer // it is known now: not committed
	case unknownThere(err) && t.replans < unknownTries:
		return staleMade
	}
	return v
}

// retry undoes a failed attempt and waits for what it needs; the error ends the statement.
func (t *Tx) retry(ctx context.Context, s *statement, err error, a *attempts) error {
	if s.env.Nested.Final() {
		return err
	}
	if errors.Is(err, errTooBig) {
		a.pin = true
		return nil
	}
	if s.balanced.standbyFailed() && ctx.Err() == nil {
		a.standbys++
		a.pin = a.pin || a.standbys == standbyTries
		return nil
	}
	if l := s.committed; l != nil {
		if err := t.lostWrite(ctx, s, l, err); err != nil {
			return err
		}
	}
	if t.then != nil && s.env.Follows >= exec.FollowsNewest && unknownThere(err) { // newest rows, by an old catalog
		return types.Errorf("40001", "could not serialize access due to concurrent schema change")
	}
	v := t.verdictOn(s, err)
	if v == final && types.CodeOf(err) == "40P01" && a.whole && a.victims < victimTries && ctx.Err() == nil {
		a.victims++
		t.r.stats.deadlocks.Add(1)
		t.letGo(ctx)
		return nil
	}
	if s.hasty && types.CodeOf(err) == "55P03" && ctx.Err() == nil && s.undo(ctx, false) {
		t.r.stats.yields.Add(1)
		a.patient = true
		return nil
	}
	if v == final {
		return err
	}
	if ctx.Err() != nil {
		return cancelled(ctx)
	}
	if s.env.Nested.Repeatable() && !s.undo(ctx, v == newer && !s.hasty) {
		return public(err)
	}
	if v == staleMade && s.mode == shardproto.Fixed && (s.q.ReadOnly || isStaleCatalog(err) && t.mayLagSnapshot(err)) && t.draft == nil && (t.shown || t.replans >= 2) {
		return t.replanThen(ctx, err)
	}
	again := t.dropSnapshot() || s.mode != shardproto.Fixed // a check of keys reads what is newest
	switch v {
	case staleMap:
		if err := t.remap(ctx, s, err, a); err != nil {
			return err
		}
	case staleMade:
		t.r.stats.staleSchemas.Add(1)
		t.refused.note(s, err)
		return t.replan(ctx, err)
	case newer:
		t.r.stats.restarts.Add(1)
		t.r.hear(shardproto.TimestampOf(err))
		if a.restarts++; a.restarts > restartTries || !again {
			return public(err)
		}
		a.pin, a.patient = true, a.patient || s.hasty // only a patient attempt keeps its locks for the next
		return nil
	default:
		if a.wait.over(err) {
			return unavailable(err)
		}
		if s.node != "" {
			break // another node is there already
		}
		if err := t.r.refresh(ctx, s.m); err != nil {
			return err
		}
	}
	return sleep(ctx, a.backoff.Next())
}

// remap gets a newer map for a statement that a shard has refused, unless that is of no use.
func (t *Tx) remap(ctx context.Context, s *statement, refusal error, a *attempts) error {
	t.r.stats.staleMaps.Add(1)
	if a.maps++; a.maps > mapTries && time.Now().After(a.wait.limit) {
		return public(refusal)
	}
	if t.r.o.OneShard != nil && t.r.o.OneShard() {
		return types.Errorf("0A000", "the statement needs rows that belong to another shard").
			WithHint("Connect to a router: it knows which shard has which row.")
	}
	return t.r.refresh(ctx, s.m)
}

// letGo takes back all that the transaction has done and locked, so that others get on: for a
// deadlock's victim whose only statement runs again.
func (t *Tx) letGo(ctx context.Context) {
	for _, id := range slices.Clone(t.order) {
		t.unbind(ctx, t.links[id])
	}
	t.dropSnapshot()
}

// dropSnapshot has the transaction's next run take its snapshot anew: what the last one met may
// have been acknowledged before the transaction began, on a shard that the snapshot does not cover.
// It is false if a statement has shown the snapshot before: it stays.
func (t *Tx) dropSnapshot() bool {
	if t.fixed != 0 && !t.shown {
		t.r.snapshots.remove(t)
		t.fixed, t.covered, t.scope, t.then = 0, nil, cluster.None, nil
	}
	return t.fixed == 0
}

// replan loads the newer catalog and asks the session to plan the statement again.
func (t *Tx) replan(ctx context.Context, cause error) error {
	if t.draft != nil && !t.concurrent {
		return public(cause)
	}
	// One shard may be ahead of another for a moment. What was loaded before the pause could be old after it.
	t.replans++
	if err := sleep(ctx, min(time.Millisecond<<t.replans, 250*time.Millisecond)); err != nil {
		return err
	}
	if err := t.r.reload(ctx, 0); err != nil {
		return err
	}
	return cmp.Or(t.Rebase(), session.Replan(cause))
}

// replanThen is replan with the catalog at the transaction's snapshot, which the router may never
// have had: it was behind then, or who was asked first had yet to hear of a definition.
func (t *Tx) replanThen(ctx context.Context, cause error) error {
	t.r.stats.staleSchemas.Add(1)
	again := t.replan(ctx, cause)
	if !session.WantsReplan(again) {
		return again
	}
	cat, err := t.r.catalogAt(ctx, t.fixed)
	if err != nil {
		return public(err)
	}
	t.then = cat.In(t.database)
	return again
}

// EndStatement notes that a statement is over.
func (t *Tx) EndStatement(error) {
	t.releaseMarks()
	t.pretrainer.close()
	t.running, t.pretrainer = nil, nil
}

// Savepoint notes a savepoint; shards hear of it with the next statement they get.
func (t *Tx) Savepoint(_ context.Context, name string) error {
	t.savepoints, t.drafts = append(t.savepoints, name), append(t.drafts, t.draft)
	return nil
}

// RollbackTo goes back on all shards that have heard of the savepoint; the others did
// nothing since.
func (t *Tx) RollbackTo(ctx context.Context, name string) error {
	i := t.findSavepoint(name)
	if i < 0 {
		return types.Errorf("3B001", "savepoint \"%s\" does not exist", name)
	}
	for _, l := range t.links { // a statement whose function has caught an error reads on
		_ = l.free() // its stream reports the error
	}
	t.closeStreams()
	t.running = nil
	t.savepoints = t.savepoints[:i+1]
	if kept := t.drafts[i]; kept != t.draft {
		t.draft, t.ddl = kept, kept != nil
		t.made = slices.DeleteFunc(t.made, func(seq types.OID) bool {
			if kept == nil {
				return true
			}
			_, ok := kept.Counter(seq)
			return !ok
		})
	}
	t.drafts = t.drafts[:i+1]
	for _, id := range slices.Clone(t.order) {
		if l := t.links[id]; !l.open { // its statement failed elsewhere before this shard was asked
			t.unbind(ctx, l)
		}
	}
	return t.each(func(l *link) error {
		l.mark, l.marked = false, false
		if l.saved <= i {
			// Bound, and perhaps written, since the savepoint was made, or not used since.
			return nil
		}
		l.queued, l.saved = nil, i+1
		err := l.exec(ctx, "ROLLBACK TO SAVEPOINT "+savepointName(i))
		l.told().settings = settings{} // those made since are undone, too
		return err
	})
}

// Release forgets savepoints.
func (t *Tx) Release(_ context.Context, name string) error {
	i := t.findSavepoint(name)
	if i < 0 {
		return types.Errorf("3B001", "savepoint \"%s\" does not exist", name)
	}
	t.savepoints, t.drafts = t.savepoints[:i], t.drafts[:i]
	for _, l := range t.links {
		if l.saved > i {
			l.queued, l.saved = append(l.queued, "RELEASE SAVEPOINT "+savepointName(i)), i
		}
	}
	return nil
}

func (t *Tx) findSavepoint(name string) int {
	for i, s := range slices.Backward(t.savepoints) {
		if s == name {
			return i
		}
	}
	return -1
}

// each calls f for every link at the same time and gives the first error.
func (t *Tx) each(f func(*link) error) error {
	var wg sync.WaitGroup
	errs := make([]error, len(t.order))
	for i, id := range t.order {
		l := t.links[id]
		if i == len(t.order)-1 {
			errs[i] = f(l)
			break
		}
		wg.Go(func() { errs[i] = l.guarded(func() error { return f(l) }) })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// closeStreams ends what is still read from the transaction's own connections.
func (t *Tx) closeStreams() {
	if t.running != nil {
		t.running.closeStreams()
	}
	for _, l := range t.links {
		if l.stream != nil {
			l.stream.abandon()
			l.stream = nil
		}
	}
}

// unbind ends a shard's part without a trace.
func (t *Tx) unbind(ctx context.Context, l *link) {
	l.rollback(ctx)
	delete(t.links, l.shard)
	t.order = slices.DeleteFunc(t.order, func(id cluster.ShardID) bool { return id == l.shard })
}

// Rollback undoes everything.
func (t *Tx) Rollback(ctx context.Context) error {
	t.closeStreams()
	if t.begun == commitTwoPhasePipelined {
		t.abandon(ctx, errRolledBack)
	}
	err := t.each(func(l *link) error {
		l.rollback(ctx)
		return nil
	})
	t.end()
	return err
}

// end forgets the links, whose connections are given back.
func (t *Tx) end() {
	if t.r.o.Reads != nil && len(t.order) > 0 { // what it has read beside its writes
		t.s.saw(t.r.Heard())
	}
	if t.o.Info != nil {
		t.s.reads.settle(t.r.balancer)
	}
	for _, l := range t.links {
		l.release()
	}
	clear(t.links)
	t.order, t.running = nil, nil
	t.s.named("", false)
	if t.fixed != 0 {
		t.r.snapshots.remove(t)
	}
}

// Lock is LOCK TABLE: on every shard, in their order, so that two of them cannot lock
// one another out.
func (t *Tx) Lock(ctx context.Context, rel *catalog.Relation, mode string, noWait bool) error {
	text := "LOCK TABLE " + sql.Name{rel.Schema, rel.Name}.String() + " IN " + mode + " MODE"
	if noWait {
		text += " NOWAIT"
	}
	defer t.releaseMarks() // a later RELEASE of an enclosing savepoint would remove them on the shards
	return t.onAll(ctx, text, true)
}
