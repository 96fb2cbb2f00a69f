package shard

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/serial"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// MaxRecordBytes bounds a log record, header included.
const MaxRecordBytes = commit.MaxRecordBytes

// Commit makes the transaction durable and visible, in that order, and only then returns.
func (t *Tx) Commit(ctx context.Context) error { return t.failoverError(t.commit(ctx), t.o.Implicit) }

func (t *Tx) commit(ctx context.Context) error {
	request := t.c.takeCommit()
	defer t.e.unregisterTx(t)
	if request == nil && t.tx.Writes() == 0 && !t.needsFinalizing() {
		defer t.tx.End()
		if t.o.Implicit || !t.tx.Dirty() {
			return nil
		}
		return t.checkLocksHeld()
	}
	if err := t.validate(ctx, serial.Guard{Decides: true, Alone: request == nil}); err != nil {
		t.over = true
		t.tx.End()
		return err
	}
	if choosePartSize(t, false) {
		t.over = true
		return t.inBackground(ctx, func(answer func(hlc.Timestamp, error)) { t.commitInParts(ctx, request, answer) })
	}
	if request != nil {
		return t.commitAsCoordinator(ctx, request)
	}
	payload := t.patches.of(t.e.store(), t.tx.Batch(false)).Encode() // encode before taking the log latch, which others wait for
	placed := t.lastVectorEntry()
	ts, err := t.log(ctx, wal.TypeTxn, func(hlc.Timestamp) ([]byte, error) { return payload, nil })
	if err == nil {
		placed.Cache(ts)
		t.c.noteCommit(ts)
	}
	return err
}

// checkLocksHeld returns 40001 if a failover or a move has let others lock the rows that the transaction has locked.
func (t *Tx) checkLocksHeld() error {
	if t.lostLocks() {
		return errLostLocks()
	}
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return t.e.mu.units.checkKept(&t.units, false)
}

func errMoved(u placement.Unit) error {
	return types.Errorf("40001", "could not commit: %s moved to another shard", u).WithHint("Run the transaction again.")
}

// lostLocks reports whether the transaction's locks are void, because this node has left the term in which
// they were taken or has terminated the transaction for a switchover.
func (t *Tx) lostLocks() bool {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	return t.ended.Load() || !t.e.pipeline.LeadsInLocked(t.term)
}

// failoverError converts a not-primary error (57P03) into 40001, because the transaction has lost work here, and
// returns other errors unchanged. alone means that the failed statement is the transaction's only work, so that a
// router can rerun it on the new primary. 57P03 is then kept, unless the session is a direct client's and Drain has
// terminated its transaction.
func (t *Tx) failoverError(err error, alone bool) error {
	if types.CodeOf(err) != "57P03" || alone && (t.c.info.Login == RouterRole || !t.ended.Load()) {
		return err
	}
	return errLostLocks()
}

// errLostLocks returns the error (40001) for a transaction whose locks were lost in a change of primary.
func errLostLocks() *types.Error {
	return types.Errorf("40001", "could not continue: the shard's primary has changed since the transaction began").
		WithHint("Run the transaction again.")
}

// log appends the transaction's commit record and waits for it to be applied. The locks are released then, or
// at once if the record is refused.
func (t *Tx) log(ctx context.Context, typ wal.Type, build func(ts hlc.Timestamp) ([]byte, error)) (hlc.Timestamp, error) {
	t.over = true
	if err := t.reserveSpace(); err != nil {
		t.tx.End()
		return 0, err
	}
	h := commit.Header{Type: typ, TxID: t.c.session}
	if typ == wal.TypeTxn && t.changes == 1 {
		h.Flags = txntable.CountFlags(t.changed.Count())
	}
	chargeBackgroundWrites(t)
	defer t.e.latency.add(t, 0, time.Now())
	t.c.lease.Await(ctx)
	return t.e.txns.LogCommit(ctx, h, func(ts hlc.Timestamp) ([]byte, error) {
		if err := t.mayDecide(); err != nil {
			return nil, err
		}
		return build(ts)
	}, t.releaseResources)
}

// mayCommit verifies that the transaction can still commit: the term is unchanged, and neither the units that
// it used nor the set of shards have changed. On success it marks the transaction as logged. The shard's mu
// must be held.
func (t *Tx) mayCommit() error {
	if t.term != t.e.pipeline.TermLocked() && !seeded("T15 a failover ends open transactions") {
		return errLostLocks()
	}
	if t.ended.Load() {
		return commit.NotPrimary()
	}
	if err := cmp.Or(t.e.checkShardSet(t.everywhere), t.e.mayWrite(&t.units), t.serial.checkUnitsOwned(t.e.mu.units), t.e.mu.roster.mayCommit(t.e.opts.ID)); err != nil {
		return t.staleMapError(err)
	}
	t.sent = true
	return nil
}

// mayDecide is mayCommit for a record that can be the commit point. It also requires a valid commit lease, if the
// session has one, so that a write which the router has abandoned cannot take effect late.
func (t *Tx) mayDecide() error {
	if err := t.c.lease.Check(); err != nil && !seeded("a write that was given up is refused") {
		return err
	}
	return t.mayCommit()
}

// staleMapError wraps a commit error that a new cluster map caused in a stale-map error (ZH001), on which a router
// repeats an autocommit write or DDL statement. It returns err unchanged unless a router planned the last
// statement, or the transaction is a router's and has run DDL.
func (t *Tx) staleMapError(err error) error {
	if defines := t.draft != nil && t.o.Info.Login == RouterRole; t.last.Schema == 0 && !defines {
		return err
	}
	return types.Errorf(shardproto.StaleMap, "stale map: %w", err)
}

// noteWriteToAllShards records that the transaction writes data that every shard must have, such as the catalog
// or a reference table. It refuses a statement routed by an ownership version older than the last change of
// the set of shards, because that would miss a new shard.
func (t *Tx) noteWriteToAllShards(ownership uint64) error {
	t.e.mu.Lock()
	defer t.e.mu.Unlock()
	if ownership != 0 && ownership < t.e.mu.members {
		return t.e.checkMapVersion(ownership)
	}
	if t.everywhere == 0 {
		t.everywhere = t.e.mu.members
	}
	return nil
}

// commitAsCoordinator commits a distributed transaction on its coordinator shard. It logs the commit point: one
// record with this shard's rows, the decision and the participants, at a timestamp above every prepare.
func (t *Tx) commitAsCoordinator(ctx context.Context, o *shardproto.CommitRequest) error {
	if !seeded("T10 a commit is above its prepares") {
		t.e.clock.Observe(o.Above)
	}
	rows := t.patches.of(t.e.store(), t.tx.Batch(false)) // sorts the writes, which must not happen under the log latch
	ts, err := t.log(ctx, wal.TypeDecision, func(ts hlc.Timestamp) ([]byte, error) {
		return t.e.txns.CommitLocked(ts, o.GID, o.Participants, *rows)
	})
	if err == nil {
		t.c.noteCommit(ts)
	}
	return err
}

// Rollback discards the transaction's writes and releases its locks.
func (t *Tx) Rollback(context.Context) error {
	t.c.takeCommit()
	t.e.unregisterTx(t)
	if !t.over {
		t.over = true
		t.tx.End()
	}
	return nil
}

// Prepare implements PREPARE TRANSACTION: it makes the transaction's writes and locks durable without
// deciding it.
func (t *Tx) Prepare(ctx context.Context, name string) error {
	if t.notifies { // notify.Key must not get an intent
		t.Rollback(ctx)
		return types.Errorf("0A000", "cannot PREPARE a transaction that has called helios.notify")
	}
	gid, err := t.gidFor(ctx, name)
	if err != nil {
		t.Rollback(ctx)
		return t.failoverError(err, false)
	}
	return t.failoverError(t.prepare(ctx, gid), false)
}

func (t *Tx) prepare(ctx context.Context, gid string) error {
	defer t.e.unregisterTx(t)
	t.over = true
	t.e.locks.Leave(t.tx.ID)
	t.observePrepareFloor()
	alone := t.o.Info.Login != RouterRole
	if alone && t.tx.Writes() == 0 {
		t.serial = nil // it is serialized at its snapshot
	}
	if err := t.validate(ctx, serial.Guard{Alone: alone}); err != nil {
		t.tx.End()
		return err
	}
	if choosePartSize(t, true) {
		return t.inBackground(ctx, func(answer func(hlc.Timestamp, error)) { t.prepareInParts(ctx, gid, answer) })
	}
	err := t.reserveSpace()
	var ts hlc.Timestamp
	if err == nil {
		ts, err = t.logPrepare(ctx, gid)
		t.e.space.wroteAll(&t.reserved)
	}
	t.tx.Clear()
	if err != nil {
		if types.CodeOf(err) != "40003" {
			t.tx.End()
		}
		return err
	}
	t.c.reportTimestamp(ts)
	return nil
}

// mayWrite returns 40001 unless the shard may still write all the given units. It runs under the log latch,
// so ownership cannot change before the record is appended. mu must be held.
func (s *Shard) mayWrite(written *writtenUnits) error {
	if err := s.mu.units.checkKept(written, true); err != nil && !seeded("T19 a commit looks at who owns its rows") {
		return err
	}
	return nil
}

// checkShardSet returns 40001 if the set of shards has changed since a transaction first wrote data that every
// shard must have (reference tables and the catalog), or if a joining shard already has its final copy of that
// data. version is the ownership version of the set at that first write; 0 means no such write, and always passes.
// It runs under the log latch, with mu held.
func (s *Shard) checkShardSet(version uint64) error {
	if version != 0 && (version != s.mu.members || s.mu.roster.admitting()) {
		return types.Errorf("40001", "could not commit: the set of shards has changed").WithHint("Run the transaction again.")
	}
	return nil
}
