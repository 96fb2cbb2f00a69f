package shard

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/shard/vecstore"
	"github.com/heliosdb/helios/internal/throttle"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// Tx is a transaction of one session on this shard.
type Tx struct {
	e          *Engine
	c          *conn
	o          session.TxOptions
	tx         *txn.Tx // own
	own        txn.Tx
	src        source // of a point query or write
	units      writtenUnits
	fixed      hlc.Timestamp    // REPEATABLE READ: the first statement's snapshot
	draft      *catalog.Catalog // after own DDL
	concurrent bool             // its definitions share the catalog's lock, and are not sealed yet
	saved      []savedDraft     // oldest first
	gid        string           // of the distributed transaction it is part of
	term       uint32           // in which it began; its locks are gone in any later one
	over       bool
	left       bool                              // no longer counted; the shard's mu guards it
	ended      atomic.Bool                       // by Drain: it cannot commit any more
	sent       bool                              // its record is logged, or a part of it; the shard's mu guards it
	held       map[txntable.Preparation]struct{} // what was found undecided when it held a row
	grew       bool                              // has written rows, not only deleted some
	reserved   reservation                       // on the disk, for its records
	escalateAt int                               // locks at which it tries to do with fewer; 0: escalationThreshold

	smallCommits int64 // of the shard when it began
	partSize     int   // bytes of each part in which it is logged; 0 for one record
	pacer        throttle.Pacer
	pacedKeys    int // its writes at the last call of paceWrites

	defining  statementContext // said ahead of the definition under way
	functions *builtin.Context // what the definition under way knows of session and moment

	exchange *exchange // of rows with other shards, while a router drives one

	serial *serialTx // nil unless it is serializable

	logged   loggedDefinitions
	notifies bool // it has written notify.Key

	spanLocks int // how many of its locks are those of spans, which no escalation replaces

	shrunk int64 // bytes of its writes when it last asked whether it may remove more

	claims map[types.OID][]string // locks of the values of deferrable keys, by index, that it has given to rows since it last settled them

	placed *vecstore.Placed // the last one that it has written

	searches *[]string // what EXPLAIN ANALYZE shows of searches by vector indexes; nil: nobody asks

	changes int          // statements that changed rows
	changed *exec.Result // of the last of them

	last       statementContext // said ahead of the statement that ran last
	everywhere uint64           // version of the set of shards when it first wrote what is on every shard
}

var _ session.Tx = (*Tx)(nil)

// writtenUnits are those of a transaction. Most have one.
type writtenUnits struct {
	first  placement.Unit
	any    bool
	others unitSet
}

func (w *writtenUnits) has(u placement.Unit) bool {
	_, other := w.others[u]
	return other || w.any && w.first == u
}

func (w *writtenUnits) add(u placement.Unit) {
	switch {
	case !w.any:
		w.first, w.any = u, true
	case w.others == nil:
		w.others = unitSet{u: {}}
	default:
		w.others[u] = struct{}{}
	}
}

func (w *writtenUnits) all(yield func(placement.Unit) bool) {
	if w.any && yield(w.first) {
		maps.Keys(w.others)(yield)
	}
}

func (e *Engine) begin(o session.TxOptions) *Tx {
	id := txn.ID(e.txids.Add(1))
	t := &Tx{e: e, c: e.conn(o.Info), o: o, term: e.pipeline.Term(), smallCommits: e.pipeline.SmallCommits()}
	t.c.mu.Lock()
	t.c.mu.tx = t
	t.c.mu.txid = id
	if owner := t.c.mu.locks.id; owner != 0 {
		e.locks.Join(id, owner)
	}
	t.c.mu.Unlock()
	t.tx = &t.own
	t.own.Begin(id, e.store(), e.locks, txn.Options{LockTimeout: o.Info.LockTimeout(), MaxBytes: e.opts.TxSpillBytes, Spill: e.spill})
	return t
}

// Catalog is the catalog of the session's database as the transaction sees it. What a router
// sends is planned for the snapshot that it named: an index that is younger lacks the rows of it.
func (t *Tx) Catalog() *catalog.Catalog {
	if t.draft != nil {
		if t.concurrent {
			t.followBase()
		}
		return t.draft
	}
	if at := cmp.Or(t.fixed, t.c.nextSnapshot()); at != 0 {
		if c := t.e.catalogs.At(at); c != nil {
			return c.In(t.o.Info.DatabaseOID)
		}
	}
	return t.e.Catalog().In(t.o.Info.DatabaseOID)
}

// defines reports whether the transaction has changed a relation's definition.
func (t *Tx) defines(rel *catalog.Relation) bool {
	return t.draft != nil && t.draft.Owns(catalog.RelationKey(rel.OID))
}

// writable refuses writes of read-only transactions, and of those that are ended.
func (t *Tx) writable() error {
	if t.ended.Load() {
		return commit.NotPrimary()
	}
	if t.o.ReadOnly {
		return types.Errorf("25006", "cannot execute a writing statement in a read-only transaction")
	}
	return nil
}

// EndStatement reports the timestamp that a router hears of.
func (t *Tx) EndStatement(error) {
	t.c.reportTimestamp(t.e.Visible())
	if !t.o.Implicit && t.tx.Dirty() {
		reportStaging(t)
	}
}

// lock is the lock of a statement that says how it waits. NOWAIT and SKIP LOCKED take for free
// what a transaction holds here that is decided: its client was told so, and may be the one
// who asks, while its router's word is still on the way.
func (t *Tx) lock(ctx context.Context, key []byte, mode txn.Mode, wait txn.Wait, at hlc.Timestamp) error {
	for {
		err := t.tx.Lock(ctx, key, mode, wait, at)
		if wait&^txn.Pass == txn.Block || types.CodeOf(err) != "55P03" {
			return err
		}
		if ended, failed := t.resolveDecided(ctx, t.e.locks.Holders(string(key))); !ended || failed != nil {
			return cmp.Or(failed, err)
		}
	}
}

// heldByOther reports whether SKIP LOCKED would skip a row now, without locking it or logging anything.
// It shares the outcomes that the statement has asked for. A holder that is decided does not count, since
// lock ends it, unless it has committed above a gathered snapshot: it then held the row during the statement.
func (t *Tx) heldByOther(r *readSnapshot, key []byte, pinned bool) bool {
	if !t.e.locks.HeldByOther(t.tx.ID, string(key), txn.NoKeyUpdate) {
		return false
	}
	for _, p := range t.e.txns.Holding(t.e.locks.Holders(string(key))) {
		if _, undecided := t.held[p]; undecided {
			continue
		}
		wait, cancel := context.WithTimeout(r.ctx, decidedWait)
		o, err := r.outcome(wait, p)
		if cancel(); err != nil {
			t.noteHeld(p)
		} else if o.State != twophase.Undecided && (o.Time <= r.at || !pinned) {
			return false
		}
	}
	return t.e.locks.HeldByOther(t.tx.ID, string(key), txn.NoKeyUpdate)
}

// Savepoint marks a point to go back to.
func (t *Tx) Savepoint(_ context.Context, name string) error {
	t.tx.Savepoint(name)
	t.saved = append(t.saved, savedDraft{name, t.draft})
	return nil
}

// savedDraft is the transaction's own catalog at a savepoint, nil for none.
type savedDraft struct {
	name  string
	draft *catalog.Catalog
}

// findSaved gives the place of the newest savepoint of a name, which there is.
func (t *Tx) findSaved(name string) int {
	for i, s := range slices.Backward(t.saved) {
		if s.name == name {
			return i
		}
	}
	return 0
}

// RollbackTo goes back to a savepoint. A router's mark of a statement that runs again keeps
// the locks, so that each run has more of its rows to itself and one run is the last.
func (t *Tx) RollbackTo(_ context.Context, name string) error {
	back := t.tx.RollbackTo
	if name == twophase.StatementMark && t.c.info.Login == RouterRole && !t.last.ShortLockWait { // that one makes way
		back = t.tx.UndoTo
	}
	if !back(name) {
		return types.Errorf("3B001", "savepoint %q does not exist", name)
	}
	if t.serial != nil { // the client may have learned why a check of keys failed
		t.serial.reads.Add(t.serial.checks.Take()...)
	}
	t.dropExchange()
	i := t.findSaved(name)
	t.draft, t.saved = t.saved[i].draft, t.saved[:i+1]
	return nil
}

// Release forgets a savepoint.
func (t *Tx) Release(_ context.Context, name string) error {
	if !t.tx.Release(name) {
		return types.Errorf("3B001", "savepoint %q does not exist", name)
	}
	t.saved = t.saved[:t.findSaved(name)]
	return nil
}
