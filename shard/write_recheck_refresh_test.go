package shard

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// lastBegun is an Engine that remembers its last transaction.
type lastBegun struct {
	session.Engine
	tx *Tx
}

func (e *lastBegun) Begin(ctx context.Context, o session.TxOptions) (session.Tx, error) {
	tx, err := e.Engine.Begin(ctx, o)
	e.tx, _ = tx.(*Tx)
	return tx, err
}

// watchedSQL is sqlOn with access to the transactions.
func watchedSQL(t *testing.T, s *Shard) (*sqlShard, *lastBegun) {
	e := &lastBegun{Engine: NewEngine(s, EngineOptions{Alone: true})}
	return &sqlShard{s, t, session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})}, e
}

// outdatedRun is an open transaction in which a router's holding run has found all rows of table t changed.
type outdatedRun struct {
	client, other *sqlSession
	tx            *Tx
	at            hlc.Timestamp
	keyBytes      int64
}

func newOutdatedRun(t *testing.T, budget *txn.Budget, rows string) *outdatedRun {
	t.Helper()
	s := openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.TxMemory = budget })
	t.Cleanup(func() { closeShard(t, s) })
	db, e := watchedSQL(t, s)
	r := &outdatedRun{client: db.session(), other: db.session()}
	r.other.run("CREATE TABLE t (id text PRIMARY KEY, n int)")
	r.other.run("INSERT INTO t SELECT repeat('x', 200) || i, 0 FROM generate_series(1, " + rows + ") i")
	r.at = s.store().Visible()
	before := s.store().Snapshot(r.at, skipIntents)
	t.Cleanup(before.Close)
	r.other.run("UPDATE t SET n = 1")
	r.client.run("BEGIN; LOCK TABLE t IN ROW EXCLUSIVE MODE")
	r.tx = e.tx
	t.Cleanup(func() { r.client.run("ROLLBACK") })

	rel, _ := r.tx.Catalog().Relation("public", "t")
	table, err := r.tx.e.table(t.Context(), r.tx.Catalog(), rel)
	if err != nil {
		t.Fatal(err)
	}
	src, prefix := &source{e: r.tx.e, t: r.tx, holding: r.beginRun(r.at)}, tablecodec.TablePrefix(rel.StorageID())
	it := before.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for it.Next() {
		key := slices.Clone(it.Version().Key)
		if _, err := src.fateOf(table, key, true, &txn.NewerError{Time: s.store().Visible()}); err != nil {
			t.Fatal(err)
		}
		r.keyBytes += int64(len(key))
	}
	return r
}

// beginRun begins a router's holding run at a snapshot.
func (r *outdatedRun) beginRun(at hlc.Timestamp) *holdingRun {
	m := &statementContext{}
	m.Holds = true
	return r.tx.holdingRunOf(&plan.Query{}, &exec.Env{}, m, at, r.tx.reruns.routed.Earlier)
}

func (r *outdatedRun) refresh(ctx context.Context) (stays bool, err error) {
	v, err := refreshHeld(ctx, r.tx, []types.Value{types.Int(int64(r.at))})
	return err == nil && v.AsBool(), err
}

// TestRefreshReportsFailures requires that a refresh declines only where a newer snapshot helps.
func TestRefreshReportsFailures(t *testing.T) {
	r := newOutdatedRun(t, nil, "2")
	r.tx.ended.Store(true) // as Drain does
	if stays, err := r.refresh(t.Context()); types.CodeOf(err) != "57P03" {
		t.Errorf("on a primary that steps down: got %v, %v, want 57P03", stays, err)
	}
	r.tx.ended.Store(false)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if stays, err := r.refresh(cancelled); !errors.Is(err, context.Canceled) {
		t.Errorf("when cancelled: got %v, %v", stays, err)
	}
	if writes := r.tx.tx.Writes(); writes != 0 {
		t.Fatalf("failed refreshes leave %d writes", writes)
	}
	r.other.run("BEGIN; UPDATE t SET n = 2 WHERE id LIKE '%2'")
	if stays, err := r.refresh(t.Context()); stays || err != nil || r.tx.tx.Writes() != 0 {
		t.Errorf("beside a lock: got %v, %v and %d writes, want it to decline", stays, err, r.tx.tx.Writes())
	}
	r.other.run("ROLLBACK")
	if stays, err := r.refresh(t.Context()); !stays || err != nil {
		t.Errorf("got %v, %v, want it to succeed", stays, err)
	}
}

// TestRefreshChargesKeys requires that the keys of changed and refreshed rows count as memory of transactions while they are kept.
func TestRefreshChargesKeys(t *testing.T) {
	for _, end := range []string{"COMMIT", "ROLLBACK"} {
		budget := txn.NewBudget(64 << 20)
		r := newOutdatedRun(t, budget, "2000")
		changed := budget.Held()
		if changed < r.keyBytes {
			t.Errorf("%d bytes of changed keys count for %d", r.keyBytes, changed)
		}
		mark, locks := r.tx.tx.Mark(), r.tx.tx.LockMark()
		if stays, err := r.refresh(t.Context()); !stays || err != nil {
			t.Fatalf("got %v, %v", stays, err)
		}
		r.tx.tx.Undo(mark)
		r.tx.tx.Unlock(locks)
		both := budget.Held()
		r.beginRun(r.at + 1)
		if refreshed := budget.Held(); refreshed < r.keyBytes || both-refreshed < r.keyBytes {
			t.Errorf("%d bytes of refreshed keys count for %d, and for %d with the changed ones", r.keyBytes, refreshed, both)
		}
		if r.client.run(end); budget.Held() != 0 {
			t.Errorf("after %s transactions hold %d bytes", end, budget.Held())
		}
	}
}

// TestRepeatedStatementReturnsKeys requires that a statement which the shard itself repeats keeps no changed key when it ends.
func TestRepeatedStatementReturnsKeys(t *testing.T) {
	s := openShard(t, vfs.NewMem())
	defer closeShard(t, s)
	db, e := watchedSQL(t, s)
	client, other := db.session(), db.session()
	other.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 10) i")
	other.run("BEGIN; UPDATE t SET n = 1")
	client.run("BEGIN; SELECT FROM t")
	tx := e.tx
	done := client.start(db, "UPDATE t SET n = n + 1")
	other.run("COMMIT")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if r := &tx.reruns; r.newest == 0 || r.memory.bytes != 0 {
		t.Errorf("after changed rows up to %v, keys count for %d bytes", r.newest, r.memory.bytes)
	}
	client.run("COMMIT")
}

// TestRefreshDeclinesWithoutMemory requires that changed keys, which cannot spill, stay within the budget.
func TestRefreshDeclinesWithoutMemory(t *testing.T) {
	budget := txn.NewBudget(1 << 20)
	r := newOutdatedRun(t, budget, "6000")
	if held := budget.Held(); held > budget.Limit() {
		t.Errorf("transactions hold %d bytes", held)
	}
	if stays, err := r.refresh(t.Context()); stays || err != nil {
		t.Errorf("with %d bytes of keys: got %v, %v, want it to decline", r.keyBytes, stays, err)
	}
}
