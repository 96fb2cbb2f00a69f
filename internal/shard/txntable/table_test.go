package txntable

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/test/primary"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

const (
	ofRouter = "hx:7:1:1"        // coordinated by shard 1
	ofClient = "hu:0:1:1:5:10:x" // PREPARE TRANSACTION 'x', coordinated by shard 1
	owner    = txn.ID(3)
)

// node is a table with its primary.
type node struct {
	*Table
	*primary.Node
	t *testing.T
}

// nodes connects the tables of a test.
type nodes map[twophase.ShardID]*node

func (c nodes) Outcome(ctx context.Context, gid twophase.GID, at hlc.Timestamp) (twophase.Outcome, error) {
	return c[gid.Owner].Outcome(ctx, gid.String(), at)
}

func (c nodes) Decide(ctx context.Context, gid twophase.GID) (twophase.Outcome, error) {
	return c[gid.Owner].Decide(ctx, gid.String())
}

func (c nodes) Resolve(ctx context.Context, id twophase.ShardID, gid twophase.GID, o twophase.Outcome) error {
	if err := c[id].Resolve(ctx, gid.String(), o); types.CodeOf(err) != "42704" {
		return err
	}
	return nil // it has the outcome already
}

// run calls test with the tables of shards 1 and 2, under a simulated clock.
func run(t *testing.T, test func(t *testing.T, coordinator, participant *node)) {
	synctest.Test(t, func(t *testing.T) {
		c := nodes{}
		for id := twophase.ShardID(1); id <= 2; id++ {
			c[id] = c.start(t, id)
		}
		test(t, c[1], c[2])
	})
}

// start returns a primary that reaches the other shards through c.
func (c nodes) start(t *testing.T, id twophase.ShardID) *node {
	n := &node{t: t}
	n.Node = primary.Start(t, commit.Options{}, n.apply)
	n.Table = New(Options{
		ID: id, Mu: &n.Mu, Pipeline: n.Pipeline, Clock: n.Clock, Locks: txn.NewLocks(time.Second, nil), Peers: c,
		Logger:               slog.New(slog.DiscardHandler),
		ForgettableLocked:    func() hlc.Timestamp { return hlc.At(time.Now().Add(-time.Minute).UnixMilli(), 0) },
		OldestSnapshotLocked: func() hlc.Timestamp { return 0 },
		RemovedLocked:        func(twophase.ShardID) bool { return false },
		OpenLocked:           func(string) bool { return false },
	})
	n.restart()
	return n
}

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Error(err)
	}
}

func (n *node) restart() { n.Locked(func() { n.check(n.LoadLocked(n.Store)) }) }

func (n *node) apply(rec wal.Record) (storage.Effect, func()) {
	x, err := record.Decode(rec)
	n.check(err)
	ts := hlc.Timestamp(rec.Time)
	switch rec.Type {
	case wal.TypePrepare:
		return storage.Prepare(x.GID, ts, x.Batch), func() { n.ApplyPrepareLocked(x.GID, ts, x.Batch) }
	case wal.TypeDecision:
		n.BeginDecision(x.GID)
		return storage.Commit(ts, x.Batch), func() { n.ApplyDecisionLocked(rec, x) }
	case wal.TypeResolve:
		n.BeginResolution(x.GID, ts)
		return storage.Resolve(x.GID, ts, n.StoredOutcome(x.GID, ts)), func() { n.ApplyResolutionLocked(x.GID, ts) }
	case wal.TypeDrop:
		return storage.Commit(ts, x.Batch), func() { n.ApplyDropLocked(x.Batch) }
	}
	return storage.Commit(ts, x.Batch), func() { n.ApplyCommitLocked(CommitOf(rec)) }
}

func (n *node) tryPrepare(gid string) (Preparation, error) {
	var b storage.Batch
	b.Put([]byte("row of "+gid), nil)
	at, err := n.Prepare(n.t.Context(), record.Prepared{GID: gid, TxID: uint64(owner), Batch: b.Encode()}, func(bool) error { return nil })
	return Preparation{gid, at}, err
}

func (n *node) prepare(gid string) Preparation {
	p, err := n.tryPrepare(gid)
	n.check(err)
	return p
}

func (n *node) commit(gid string, participants ...twophase.ShardID) (hlc.Timestamp, error) {
	return n.Pipeline.Log(n.t.Context(), wal.TypeDecision, func(ts hlc.Timestamp) ([]byte, error) {
		return n.CommitLocked(ts, gid, participants, storage.Batch{})
	})
}

func (n *node) wantState(want twophase.State) func(twophase.Outcome, error) {
	return func(o twophase.Outcome, err error) {
		n.t.Helper()
		if o.State != want || err != nil {
			n.t.Errorf("outcome %v, %v; want %v", o, err, want)
		}
	}
}

func wantCode(t *testing.T, err error, code string) {
	t.Helper()
	if err == nil || types.CodeOf(err) != code {
		t.Errorf("got %v, want %s", err, code)
	}
}

func TestUndecidedIsAPromise(t *testing.T) {
	run(t, func(t *testing.T, coordinator, participant *node) {
		p := participant.prepare(ofRouter)
		read := p.At + 1000
		participant.wantState(twophase.Undecided)(participant.Lookup(t.Context(), p, read))
		coordinator.Pause()
		go coordinator.commit(ofRouter, 2)
		synctest.Wait()
		time.AfterFunc(time.Second, coordinator.Resume)
		if o, err := participant.Lookup(t.Context(), p, read); o.State != twophase.Committed || o.Time <= read || err != nil {
			t.Errorf("with the commit in flight: %v, %v; want it committed above %v", o, err, read)
		}
	})
}

func TestCoordinatorDeliversAndForgets(t *testing.T) {
	run(t, func(t *testing.T, coordinator, participant *node) {
		p := participant.prepare(ofRouter)
		coordinator.Clock.Observe(p.At)
		ts, err := coordinator.commit(ofRouter, 2)
		coordinator.check(err)
		coordinator.restart()
		time.Sleep(AbandonedAfter)
		for range 2 {
			coordinator.Recover(t.Context())
		}
		if len(participant.Undecided()) > 0 || coordinator.Decisions() != 1 {
			t.Errorf("prepared: %v; %d decisions, want the one that readers may ask for", participant.Undecided(), coordinator.Decisions())
		}
		time.Sleep(shardproto.CommitKept - time.Minute)
		if coordinator.Recover(t.Context()); coordinator.Decisions() != 1 {
			t.Error("a commit is forgotten while its router may ask for it")
		}
		time.Sleep(time.Minute)
		coordinator.Recover(t.Context())
		if coordinator.restart(); coordinator.Decisions() != 0 {
			t.Error("a delivered commit is kept")
		}
		participant.wantState(twophase.Committed)(participant.Lookup(t.Context(), p, ts))
		if got := participant.CommittedAcross(p.At, hlc.Max, []twophase.ShardID{1}); got != ts {
			t.Errorf("committed across the snapshot at %v, want %v", got, ts)
		}
	})
}

func TestAbandonedTransactionIsAborted(t *testing.T) {
	run(t, func(t *testing.T, coordinator, participant *node) {
		participant.check(participant.o.Locks.Acquire(t.Context(), owner, "row", txn.Update, txn.NoWait, 0))
		participant.prepare(record.PartGID(ofRouter, 0))
		participant.prepare(ofRouter)
		time.Sleep(AbandonedAfter)
		coordinator.StillRunning([]string{"hx:7:1"})
		if participant.Recover(t.Context()); participant.Involving(1) != 2 || len(participant.o.Locks.Holders("row")) != 1 {
			t.Error("a transaction was aborted while its router was working on it")
		}
		time.Sleep(AbandonedAfter + time.Second)
		if participant.Recover(t.Context()); participant.Involving(1) != 0 || len(participant.o.Locks.Holders("row")) != 0 {
			t.Error("an abandoned transaction keeps a part or its locks")
		}
		coordinator.Recover(t.Context())
		_, err := coordinator.commit(ofRouter, 2)
		wantCode(t, err, "40001")
	})
}

func TestOnlyItsClientEndsANamedTransaction(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		n.prepare(ofClient)
		_, err := n.tryPrepare("hu:0:2:1:5:10:x")
		wantCode(t, err, "42710")
		n.wantState(twophase.Undecided)(n.Abandon(t.Context(), ofClient))
		gid, _ := n.Named("x")
		n.wantState(twophase.Committed)(n.DecideNamed(t.Context(), gid, twophase.Committed, nil))
		_, err = n.DecideNamed(t.Context(), gid, twophase.Aborted, nil)
		wantCode(t, err, "42704")
		if _, ok := n.Named("x"); ok {
			t.Error("a decided transaction keeps its name")
		}
	})
}

func TestClaimedTransactionIsNotAborted(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		done, err := n.Claim(ofRouter)
		n.check(err)
		_, err = n.Claim(ofRouter)
		wantCode(t, err, "42710")
		n.wantState(twophase.Undecided)(n.Decide(t.Context(), ofRouter))
		_, err = n.Abandon(t.Context(), ofRouter)
		wantCode(t, err, "57P03")
		done()
		n.wantState(twophase.Aborted)(n.Decide(t.Context(), ofRouter))
	})
}

func TestSessionOutcomeIsFinal(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		const session = 9
		log := func() (hlc.Timestamp, error) {
			return n.LogCommit(t.Context(), commit.Header{Type: wal.TypeTxn, Flags: CountFlags(3), TxID: session},
				func(hlc.Timestamp) ([]byte, error) { return new(storage.Batch).Encode(), nil }, func() {})
		}
		before := n.Clock.Last()
		n.Pause()
		go log()
		synctest.Wait()
		time.AfterFunc(time.Second, n.Resume)
		n.wantState(twophase.Committed)(n.SessionOutcome(t.Context(), session, before))
		if got := fmt.Sprint(n.SessionRows(session, before), n.SessionRows(session, n.Clock.Last())); got != "3 -1" {
			t.Errorf("rows of the commit, and of a later one: %s", got)
		}
		n.wantState(twophase.Aborted)(n.SessionOutcome(t.Context(), session, n.Clock.Last()))
		_, err := log()
		wantCode(t, err, "40001")
		n.restart()
		n.wantState(twophase.Undecided)(n.SessionOutcome(t.Context(), session, before))
	})
}

// TestPrepareBehindAbortInFlight has a participant give up on a client's transaction just before its
// coordinator shard prepares. The client must not be told that the transaction is prepared.
func TestPrepareBehindAbortInFlight(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		n.Pause()
		go n.Decide(t.Context(), ofClient)
		synctest.Wait()
		time.AfterFunc(time.Second, n.Resume)
		_, err := n.tryPrepare(ofClient)
		wantCode(t, err, "40001")
		n.wantState(twophase.Aborted)(n.Outcome(t.Context(), ofClient, 0))
	})
}

// meteredLock records the most work that is done under a lock at a time.
type meteredLock struct {
	sync.Locker
	work, most int
}

func (l *meteredLock) Unlock() {
	l.work, l.most = 0, max(l.most, l.work)
	l.Locker.Unlock()
}

// TestRecoverKeepsUp has more decisions expire at once than one record drops. One round must forget
// them all, without holding the mutex that commits need for the whole table.
func TestRecoverKeepsUp(t *testing.T) {
	run(t, func(t *testing.T, n, _ *node) {
		expired := 2*forgetPerRecord + 1
		n.Locked(func() {
			for i := range expired {
				n.ApplyDecisionLocked(wal.Record{}, record.Txn{GID: fmt.Sprintf("hx:7:%d:1", i), State: twophase.Aborted})
			}
		})
		lock := &meteredLock{Locker: &n.Mu}
		n.o.Mu, n.o.OpenLocked = lock, func(string) bool { lock.work++; return false }
		time.Sleep(AbortKept + time.Second)
		n.Recover(t.Context())
		if left := n.Decisions(); left > 0 || lock.most > expired/10 {
			t.Errorf("%d of %d decisions are left; %d were examined under one hold of the mutex", left, expired, lock.most)
		}
	})
}

// TestInDoubtIsKept requires that reads beside a transaction of many parts share one list, which follows
// each PREPARE and RESOLVE record.
func TestInDoubtIsKept(t *testing.T) {
	run(t, func(t *testing.T, _, participant *node) {
		for part := range 50 {
			participant.prepare(record.PartGID(ofRouter, part))
			if n := participant.InDoubt().Len(); n != part+1 {
				t.Fatalf("%d of %d parts are in doubt", n, part+1)
			}
		}
		if a, b := participant.InDoubt(), participant.InDoubt(); &a.routers[0] != &b.routers[0] || len(participant.Coordinators()) != 1 {
			t.Error("a read walks the parts, or misses their coordinator shard")
		}
		participant.check(participant.Resolve(t.Context(), ofRouter, twophase.Outcome{State: twophase.Aborted}))
		if participant.InDoubt().Len()+len(participant.Coordinators()) > 0 {
			t.Error("a resolved transaction is in doubt")
		}
	})
}
