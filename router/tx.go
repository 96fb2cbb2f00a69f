package router

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Tx is one client or internal transaction. It keeps a link to each shard where it has written or locked, and
// sends BEGIN and SAVEPOINT with the first statement that goes there. It reads other shards over connections
// that are borrowed for one statement.
type Tx struct {
	r *Router
	o session.TxOptions
	s *sessionState

	links      map[cluster.ShardID]*link
	database   types.OID
	order      []cluster.ShardID  // of links, by first write; the first is the coordinator shard
	savepoints []string           // open ones, oldest first
	drafts     []*catalog.Catalog // the value of draft at each savepoint
	seq        uint64             // of its GID; 0 while nothing was written
	gidText    string             // the GID as text, set with seq
	held       atomic.Int32       // connections that it has, or is about to get

	fixed           hlc.Timestamp    // REPEATABLE READ: the snapshot, once chosen
	snapshotCatalog *catalog.Catalog // the catalog at that snapshot, once a statement has run with it
	covered         covered          // the shards that the snapshot was gathered from
	shown           bool             // a statement has succeeded at the snapshot, which therefore stays
	scope           cluster.ShardID
	node            string // in a proxy, under REPEATABLE READ: the node that answered last

	// For balanced reads: mayWrite says that a statement may have written, and nestsReads that the client's
	// statement calls only functions that read.
	mayWrite, nestsReads bool

	serial *serialTx   // nil unless it is serializable and may write
	events *eventSteps // nil until it may write a published table

	begun commitKind // statement.commit of its last statement
	// preparesAtCommit rules out a pipelined PREPARE. It is set after one has failed, and in a serializable
	// transaction.
	preparesAtCommit bool

	draft      *catalog.Catalog // the catalog with its uncommitted DDL, or nil
	made       []types.OID      // sequences that it has created or restarted
	ddl        bool
	statistics bool          // it stores a table's statistics
	idempotent bool          // its DDL may have changed nothing
	concurrent bool          // its DDL runs beside that of others, and needs finalizeDDL
	at         hlc.Timestamp // the commit timestamp
	running    *statement
	commands   commandCounter
	enclosing  int       // attempts that read tables and are running routines
	holds      bool      // an attempt that holds its rows is running
	hasHeld    bool      // such an attempt has left its snapshot open for the next, which may never begin
	explain    *analysis // the innermost EXPLAIN ANALYZE under way
	replans    int
	refused    refusals
	open       openResults
	loaded     int   // rows and global index entries that it has sent by COPY
	copying    int64 // bytes of the rows that a COPY holds

	pretrainer *pretrainer // of the running COPY, kept here because its sink does not learn of a failure

	first   statement // storage for an autocommit statement, to save an allocation
	buffers directBuffers
}

var _ session.Tx = (*Tx)(nil)

func (r *Router) begin(o session.TxOptions) *Tx {
	return &Tx{r: r, o: o, s: r.session(o.Info), database: o.Info.DatabaseOID}
}

// enlist adds a link to the transaction's links, last in their order.
func (t *Tx) enlist(l *link) {
	if t.links == nil {
		t.links = map[cluster.ShardID]*link{}
	}
	t.links[l.shard], t.order = l, append(t.order, l.shard)
}

// Catalog returns the catalog of the session's database as the transaction sees it: with its own DDL, as of
// its snapshot, or else the router's newest.
func (t *Tx) Catalog() *catalog.Catalog {
	switch {
	case t.draft != nil:
		if t.running == nil {
			_ = t.Rebase() // a shard refuses an outdated draft, at the latest in finalizeDDL
		}
		return t.draft
	case t.snapshotCatalog != nil:
		return t.snapshotCatalog
	}
	return t.r.Catalog().In(t.database)
}

// gid returns the transaction's name in the shards' lock tables: its GID without the coordinator shard. It is
// "" before the first link.
func (t *Tx) gid() string { return t.gidText }

// assignGID gives the transaction the router's next sequence number, and the name that follows from it.
func (t *Tx) assignGID() {
	t.seq = t.r.seq.Add(1)
	t.gidText = twophase.GID{Incarnation: t.r.o.Incarnation, Seq: t.seq}.Transaction()
}

// fullGID returns the transaction's GID including its coordinator shard. The transaction must have a link.
func (t *Tx) fullGID() twophase.GID {
	return twophase.GID{Incarnation: t.r.o.Incarnation, Seq: t.seq, Owner: t.order[0]}
}

// Query distributes a plan over the shards and runs it. It retries errors caused by an outdated map, catalog
// or snapshot, as long as the client has seen no row and the transaction loses no earlier work: see Tx.run.
func (t *Tx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	if env.Relay != nil {
		return relayer{env.Relay, &sequences{r: t.r, cat: t.Catalog(), s: t.s}}.run(ctx, t, q, env)
	}
	if err := t.r.catalogs.check.run(ctx, t, q); err != nil {
		return nil, err
	}
	d, err := q.DistributedIn(ctx, t.Catalog())
	if err != nil {
		return nil, err
	}
	return t.run(ctx, d, env)
}

// EndStatement releases the finished statement's savepoints and any rows that its COPY still holds.
func (t *Tx) EndStatement(error) {
	t.releaseMarks()
	t.pretrainer.close()
	t.running, t.pretrainer = nil, nil
}

// Savepoint records a savepoint. Each shard creates it with the next pipeline that it gets.
func (t *Tx) Savepoint(_ context.Context, name string) error {
	t.savepoints, t.drafts = append(t.savepoints, name), append(t.drafts, t.draft)
	return nil
}

// RollbackTo rolls back to a savepoint on all shards that have created it, and restores the draft catalog.
// The other shards have done nothing since.
func (t *Tx) RollbackTo(ctx context.Context, name string) error {
	i := t.findSavepoint(name)
	if i < 0 {
		return types.Errorf("3B001", "savepoint \"%s\" does not exist", name)
	}
	for _, l := range t.links { // a statement whose function has caught an error reads on
		_ = l.drain() // its stream reports the error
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
			// The shard has received nothing since the savepoint was made.
			return nil
		}
		l.queued, l.saved = nil, i+1
		err := l.rollbackTo(ctx, savepointName(i), recheck.KeepsLocks(ctx))
		l.remoteSession().settings = settings{} // the rollback also undoes SET
		return err
	})
}

// Release removes a savepoint and all later ones. Each shard releases them with the next pipeline that it
// gets.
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

// each calls f for every link of the transaction in parallel, and returns the first error in their order.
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

// closeStreams discards the unread rows of the running statement and of all the transaction's links.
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

// unbind rolls back the transaction's part on one shard, and removes its link.
func (t *Tx) unbind(ctx context.Context, l *link) {
	l.rollback(ctx)
	delete(t.links, l.shard)
	t.order = slices.DeleteFunc(t.order, func(id cluster.ShardID) bool { return id == l.shard })
}

// Rollback rolls the transaction back on all shards, and ends it.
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

// end releases the transaction's connections, its lock name and its snapshot, after a commit, prepare or
// rollback.
func (t *Tx) end() {
	if t.r.o.Reads != nil && len(t.order) > 0 { // it may have read on the primary beside its writes
		t.s.noteSeen(t.r.Heard())
	}
	if t.o.Info != nil {
		t.s.reads.requireNewerRound(t.r.balancer)
	}
	for _, l := range t.links {
		l.release()
	}
	clear(t.links)
	t.order, t.running = nil, nil
	t.s.draws.rewind(0)
	t.s.setLockName("", false)
	if t.fixed != 0 || t.hasHeld {
		t.r.snapshots.remove(t)
	}
}

// Lock implements LOCK TABLE. It locks the table on every shard in ascending order, so that two such
// statements cannot deadlock.
func (t *Tx) Lock(ctx context.Context, rel *catalog.Relation, mode string, noWait bool) error {
	text := "LOCK TABLE " + sql.Name{rel.Schema, rel.Name}.String() + " IN " + mode + " MODE"
	if noWait {
		text += " NOWAIT"
	}
	defer t.releaseMarks() // a later RELEASE of an enclosing savepoint would remove them on the shards
	return t.onAll(ctx, text, true)
}
