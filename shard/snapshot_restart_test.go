package shard

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// meanwhile lets things happen while a statement runs, whenever it asks whether its context has
// ended, and between its work and the reading of its rows.
type meanwhile struct {
	session.Engine
	runs, ran func()
}

func (e *meanwhile) Begin(ctx context.Context, o session.TxOptions) (session.Tx, error) {
	tx, err := e.Engine.Begin(ctx, o)
	return meanwhileTx{tx, e}, err
}

type meanwhileTx struct {
	session.Tx
	by *meanwhile
}

func (t meanwhileTx) Query(ctx context.Context, q *plan.Query, env *exec.Env) (*exec.Result, error) {
	res, err := t.Tx.Query(meanwhileContext{ctx, t.by}, q, env)
	t.by.ran()
	return res, err
}

type meanwhileContext struct {
	context.Context
	by *meanwhile
}

func (c meanwhileContext) Err() error {
	c.by.runs()
	return c.Context.Err()
}

// TestLateRestart has a router's writing statement begin again after it has done its work: what it
// did is taken back, as the router runs it again in the same transaction.
func TestLateRestart(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	other := db.session()
	other.run("CREATE TABLE t (k int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
	other.run("CREATE TABLE u (k int PRIMARY KEY); INSERT INTO u SELECT generate_series(1, 2000)")
	e := &meanwhile{Engine: NewEngine(db.Shard, EngineOptions{Alone: true}), runs: func() {}, ran: func() {}}
	db.host = session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})
	for _, update := range []string{
		"UPDATE t SET n = n + 1 WHERE n < (SELECT count(*) FROM u) AND k % 2 = 1",
		"WITH w AS (UPDATE t SET n = n + 1 WHERE n < (SELECT count(*) FROM u) AND k % 2 = 1 RETURNING n) SELECT n FROM w",
	} {
		const gid = "hx:1:1:2"
		prepareRow(t, db.Shard, gid, "xk", "new")
		router := db.sessionOf(RouterRole)
		router.run("BEGIN")
		e.runs = func() { other.run("UPDATE t SET n = n + 1 WHERE k = 2") }
		e.ran = func() { // the client was answered before the statement began
			e.runs, e.ran = func() {}, func() {}
			o := twophase.Outcome{State: twophase.Committed, Time: hlc.Timestamp(uint64(db.clock.Last()) + 5)}
			if err := db.ResolvePrepared(t.Context(), gid, o); err != nil {
				t.Error(err)
			}
		}
		if _, err := router.try(t.Context(), update); types.CodeOf(err) != "ZH002" {
			t.Fatalf("%s: %v, want ZH002", update, err)
		}
		router.run(update)
		router.run("COMMIT")
		if got := other.run("SELECT n FROM t WHERE k = 1"); got != "1" {
			t.Errorf("%s: it was applied %s times", update, got)
		}
		other.run("UPDATE t SET n = 0")
	}
}

// TestRestartHoldsNothing has the first statement of a REPEATABLE READ transaction begin again above
// a commit, and end there: the snapshot that it had keeps no garbage.
func TestRestartHoldsNothing(t *testing.T) {
	var lapsed atomic.Bool
	db := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.Lease = func() bool { return !lapsed.Load() } }))
	defer closeShard(t, db.Shard)
	other := db.session()
	other.run("CREATE TABLE t (k int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5000)")
	other.run("BEGIN; DELETE FROM t WHERE k = 5000; PREPARE TRANSACTION 'x'")
	e := &meanwhile{Engine: NewEngine(db.Shard, EngineOptions{Alone: true}), runs: func() {}, ran: func() {}}
	db.host = session.NewHost(session.Options{Engine: func() (session.Engine, error) { return e, nil }})
	c := db.session()
	c.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	e.runs = func() {
		e.runs = func() {}
		other.run("COMMIT PREPARED 'x'")
		lapsed.Store(true)
	}
	c.refused("SELECT count(*) FROM t", "57P03")
	lapsed.Store(false)
	c.run("ROLLBACK")
	if len(db.mu.fixed) > 0 {
		t.Error("the transaction is over and its snapshot is held")
	}
}
