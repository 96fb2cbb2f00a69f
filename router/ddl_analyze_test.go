package router_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestAnalyze holds that statistics are those of all shards together, the same on each, and
// that other routers take them over.
func TestAnalyze(t *testing.T) {
	w := newWorld(t, 3)
	r, other := w.newRouter(1), w.newRouter(2)
	c, d := w.connect(r), w.connect(other)
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE few (id int PRIMARY KEY, n int)")
	c.must("CREATE TABLE r (id int PRIMARY KEY) WITH (helios.strategy = 'reference')")
	c.must("INSERT INTO few SELECT i, i FROM generate_series(1, 20) i; INSERT INTO r SELECT id FROM few")
	c.must("INSERT INTO t SELECT i, i % 10 FROM generate_series(1, 3000) i") // some shards have yet to hear that it has committed
	c.must("VACUUM (ANALYZE) t, few, r")
	const sizes = "SELECT relname, reltuples FROM pg_class WHERE relname IN ('t', 'few', 'r') ORDER BY 1"
	if got, want := c.must(sizes), "few | 20\nr | 20\nt | 3000\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := c.must("SELECT n_distinct, most_common_vals FROM pg_stats WHERE tablename = 't' AND attname = 'n'"), "10 | {"; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q…", got, want)
	}
	if err := other.RenewStatistics(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, want := d.must(sizes), c.must(sizes); got != want {
		t.Errorf("the other router has %q, want %q", got, want)
	}
	// What shards can join is joined there first; the cross join of the written order is not done.
	plan := c.must("EXPLAIN (COSTS OFF) SELECT count(*) FROM few, t, t AS u WHERE t.id = u.id AND few.n = t.n")
	if !strings.Contains(plan, "INNER JOIN public.t") || strings.Contains(plan, "Nested Loop") {
		t.Errorf("the plan is\n%s", plan)
	}
}

// TestConcurrentAnalyze holds that sessions which write one table's statistics on all shards do not deadlock.
func TestConcurrentAnalyze(t *testing.T) {
	w := newWorld(t, 4)
	r := w.newRouter(1)
	w.connect(r).must("CREATE TABLE t (id int PRIMARY KEY)")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var sessions sync.WaitGroup
	for range 4 {
		c := w.connect(r)
		sessions.Go(func() {
			for range 10 {
				if err := c.s.SimpleQuery(ctx, "ANALYZE t", c); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	sessions.Wait()
}

// TestAnalyzeAwaitsShards delays the commit of statistics on one shard, which must still plan the client's next
// statement with them.
func TestAnalyzeAwaitsShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.outcomeDelay = 100 * time.Millisecond
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 20)")
		c.must("ANALYZE t")
		if rel, _ := c.r.Catalog().Relation("public", "t"); w.node(2).now().shard.Catalog().Statistics(rel.OID) == nil {
			t.Error("ANALYZE has returned before shard 2 has the statistics")
		}
	})
}
