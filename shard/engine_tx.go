package shard

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/internal/vector/vecstore"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// Tx is a transaction of one session on this shard.
type Tx struct {
	e          *Engine
	c          *conn
	o          session.TxOptions
	tx         *txn.Tx // points to own
	own        txn.Tx
	src        source // reused by point queries and point writes
	units      writtenUnits
	fixed      hlc.Timestamp    // under REPEATABLE READ: the first statement's snapshot
	draft      *catalog.Catalog // the catalog with the transaction's own DDL, or nil
	concurrent bool             // its definitions share the catalog lock, and are not finalized yet
	saved      []savedDraft     // oldest first
	gid        string           // the name of the distributed transaction that it is part of
	term       uint32           // the term in which it began; its locks are void in any later one
	over       bool
	left       bool                              // no longer counted as active; guarded by the shard's mu
	ended      atomic.Bool                       // terminated by Drain: it can no longer commit
	sent       bool                              // its record, or a part of it, is logged; guarded by the shard's mu
	held       map[txntable.Preparation]struct{} // prepared lock holders that were found undecided
	grew       bool                              // has written rows, not only deleted some
	reserved   reservation                       // disk space reserved for its records

	smallCommits int64       // the shard's count of small commits when it began
	partSize     int         // bytes of each part in which it is logged; 0 for one record
	paced        writeTotals // its writes at the last call of paceWrites

	defining  statementContext // the context of the definition in progress
	functions *builtin.Context // the session and time that functions in the current definition see

	exchange *exchange // its exchange of rows with other shards, while a router drives one

	serial *serialTx // nil unless it is serializable

	logged   loggedDefinitions
	events   eventClock
	reruns   reruns
	commands commandMarks
	notifies bool // it has written notify.Key

	shrunk int64 // bytes of its writes when a deletion last checked the disk space

	claims map[types.OID][]string // by index: the locks of deferrable key values that it has claimed since the last check

	placed  *vecstore.Placed // the last vector index entry that it has written
	patches patches

	searches *[]string // notes on vector searches for EXPLAIN ANALYZE; nil if not wanted

	changes int          // the number of statements that changed rows
	changed *exec.Result // the result of the last of them

	last       statementContext // the context of the last statement
	rowless    *readSnapshot    // the snapshot of that statement if it touches no stored row, or nil
	everywhere uint64           // the version of the set of shards when it first wrote data that every shard has
}

var _ session.Tx = (*Tx)(nil)

// writtenUnits is the set of units that a transaction has written. It avoids a map for the usual single unit.
type writtenUnits struct {
	first  placement.Unit
	any    bool
	others unitSet

	departures uint64 // units.departures when it got its first unit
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
	t.tx, t.reruns.memory.charge = &t.own, e.opts.TxMemory.NewCharge()
	t.own.Begin(id, e.store(), e.locks, txn.Options{LockTimeout: o.Info.LockTimeout(), MaxBytes: e.opts.TxSpillBytes, Spill: e.spill})
	return t
}

// Catalog returns the catalog of the session's database as the transaction sees it: its own draft, the
// catalog at its snapshot, or the newest. A router's statement is planned for the snapshot that it names,
// because a newer index lacks that snapshot's rows.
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

// writable returns an error if the transaction is read-only, or Drain has terminated it.
func (t *Tx) writable() error {
	if t.ended.Load() {
		return commit.NotPrimary()
	}
	if t.o.ReadOnly {
		return types.Errorf("25006", "cannot execute a writing statement in a read-only transaction")
	}
	return nil
}

// EndStatement reports the visible timestamp to a router after a statement and, in a transaction block with
// writes or locks, whether its commit can still be staged.
func (t *Tx) EndStatement(error) {
	t.c.reportTimestamp(t.e.Visible())
	if !t.o.Implicit && t.tx.Dirty() {
		reportStaging(t)
	}
}

// lock acquires a lock with a statement's wait policy. For NOWAIT and SKIP LOCKED, it first resolves holders
// that are prepared here but already decided: their client has been acknowledged, and may be the one asking,
// while the router's resolution is still on its way.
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

// heldByOther reports whether SKIP LOCKED would skip a row, without locking the row or logging anything. It reuses
// the outcomes that the statement has looked up. A prepared holder that is already decided does not count, since
// Tx.lock would resolve it. The exception is a holder that committed above the snapshot while pinned is set
// (shardproto.Pinned), because it held the row during the statement.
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

// Savepoint creates a named savepoint, which also covers the draft catalog.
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

// findSaved returns the index in t.saved of the newest savepoint with a name, which must exist.
func (t *Tx) findSaved(name string) int {
	for i, s := range slices.Backward(t.saved) {
		if s.name == name {
			return i
		}
	}
	return 0
}

// RollbackTo undoes the transaction's work since a savepoint. Rolling back before a statement is retried, to a
// router's statement mark or for a recheck.Rerun, keeps the locks: each attempt then holds more of its rows, so the
// retries end.
func (t *Tx) RollbackTo(ctx context.Context, name string) error {
	back := t.tx.RollbackTo
	retried := name == twophase.StatementMark && t.c.info.Login == RouterRole && !t.last.ShortLockWait // unless it was optimistic
	if t.c.takeKeepsLocks() || retried || recheck.KeepsLocks(ctx) {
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

// Release removes a savepoint and all later ones, keeping their work.
func (t *Tx) Release(_ context.Context, name string) error {
	if !t.tx.Release(name) {
		return types.Errorf("3B001", "savepoint %q does not exist", name)
	}
	t.saved = t.saved[:t.findSaved(name)]
	return nil
}
