package router

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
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
