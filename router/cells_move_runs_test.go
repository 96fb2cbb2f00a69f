package router_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// movable fills the table t, and returns queries that show its rows through each index, with their answer.
func movable(w *world, c *client) (queries, want string) {
	c.must("CREATE TABLE t (a int, id int, u int UNIQUE, e vector(2), PRIMARY KEY (a, id)) WITH (helios.strategy = 'vector')")
	c.must("CREATE INDEX ON t USING hnsw (e vector_l2_ops)")
	c.must("INSERT INTO t SELECT g % 3, g, -g, ARRAY[g % 13, g / 13.0]::real[]::vector FROM generate_series(1, 90) g")
	c.must("INSERT INTO t VALUES (0, 0, 0, NULL)")
	w.filled()
	queries = "SELECT *, helios_written FROM t ORDER BY id; SELECT id FROM t WHERE u = -77; SELECT u FROM t WHERE a = 1 AND id = 40;" +
		"SELECT id FROM t ORDER BY e <-> '[3,3]' LIMIT 1"
	return queries, c.must(queries)
}

// afterRoundTrip calls then when the answer to the n-th round trip after the first call of helios.rehome_rows has come.
func (w *world) afterRoundTrip(n int, then func()) {
	arm := func(text string, skip int, then func()) {
		w.fault.mu.Lock()
		defer w.fault.mu.Unlock()
		w.fault.text, w.fault.skip, w.fault.passes, w.fault.then = text, skip, true, then
	}
	arm("helios.rehome_rows", 0, func() {
		if n == 0 {
			then()
		} else {
			arm("\x00", n-1, then)
		}
	})
}

// recoverUntil has the transactions decided that stay prepared, sooner than the shards do, until ctx ends.
// The caller runs in fake time: on a real clock, a transaction of a slow router would be aborted too.
func (w *world) recoverUntil(ctx context.Context) {
	seen, shards := map[string]bool{}, map[cluster.ShardID]*client{1: w.connectShard(1), 2: w.connectShard(2)}
	for retry.Sleep(ctx, 100*time.Millisecond) == nil {
		for id, c := range shards {
			for name := range strings.FieldsSeq(c.run("SELECT gid FROM pg_prepared_xacts")) {
				if gid, err := twophase.ParseGID(name); err == nil && seen[name] {
					if outcome, err := w.Decide(ctx, gid); err == nil {
						_ = w.Resolve(ctx, id, gid, outcome) // else the next round does
					}
				}
				seen[name] = true
			}
		}
	}
}

// TestMoveSurvivesKills kills a shard or the router after each round trip of a move in turn. Every row is there
// once, with its write time, before the training is taken up again and afterwards.
func TestMoveSurvivesKills(t *testing.T) {
	for _, victim := range []cluster.ShardID{1, 2, cluster.None} {
		for step := range 14 {
			t.Run(fmt.Sprintf("shard=%d/step=%d", victim, step), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { killMove(t, victim, step) })
			})
		}
	}
}

// killMove is one case of TestMoveSurvivesKills. Without a shard, the victim is the router.
func killMove(t *testing.T, victim cluster.ShardID, step int) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	queries, want := movable(w, c)
	if err := r.BeginTraining(t.Context(), c.s.Info(), "t", 4); err != nil {
		t.Fatal(err)
	}
	var recovering sync.WaitGroup
	defer recovering.Wait()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	training, die := context.WithCancel(t.Context())
	defer die()
	cutOff := func(cut bool) {
		w.node(1).refuse.Store(cut)
		w.node(2).refuse.Store(cut)
	}
	killed := make(chan struct{})
	w.afterRoundTrip(step, func() {
		defer close(killed)
		if victim == cluster.None {
			cutOff(true)
			die()
			r.Kill()
			return
		}
		w.node(victim).stop()
		w.node(victim).start()
		recovering.Go(func() { w.recoverUntil(running) })
	})
	_ = r.FinishTraining(training, c.s.Info(), "t", 0, func(string) {}) // it may get over the kill of a shard
	select {
	case <-killed:
	case <-time.After(time.Minute):
		t.Fatal("the training has fewer round trips")
	}
	r.Kill()
	r.Close()
	cutOff(false)
	r = w.newRouter(2)
	c = w.connect(r)
	if got := c.must(queries); got != want {
		t.Errorf("after the kill:\n%s\nwant\n%s", got, want)
	}
	recovering.Go(func() { w.recoverUntil(running) })
	if err := r.FinishTraining(t.Context(), c.s.Info(), "t", 0, func(string) {}); err != nil {
		t.Fatal(err)
	}
	if got := c.must(queries); got != want {
		t.Errorf("after the training:\n%s\nwant\n%s", got, want)
	}
	w.sound(r)
}

// TestMoveInRounds lists a few rows of each cell at a time, and meets rows that a writer holds. The others move
// meanwhile, and the writer loses nothing.
func TestMoveInRounds(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c, writer := w.connect(r), w.connect(r)
	movable(w, c)
	for _, cells := range []int{2, 3} {
		if err := r.BeginTraining(t.Context(), c.s.Info(), "t", cells); err != nil {
			t.Fatal(err)
		}
		holding := make(chan struct{})
		w.fault.text, w.fault.passes, w.fault.then = "helios.cell_for", true, func() { // the training has waited for writers
			writer.run("BEGIN; SELECT FROM t WHERE id IN (7, 50) FOR UPDATE")
			close(holding)
		}
		var notices []string
		err := r.FinishTraining(t.Context(), c.s.Info(), "t", 4, func(text string) {
			if <-holding; strings.HasSuffix(text, "rows moved") {
				if notices = append(notices, text); len(notices) == 1 {
					writer.must("UPDATE t SET u = u - 1000 WHERE id = 7; COMMIT")
				}
			}
		})
		if got := strings.Join(notices, ", "); err != nil || got != "88 rows moved, 89 rows moved" {
			t.Errorf("%d cells: %s, %v", cells, got, err)
		}
	}
	if got := c.must("SELECT count(*), min(u) FROM t"); got != "91 | -2007\n" {
		t.Error(got)
	}
	w.sound(r)
}
