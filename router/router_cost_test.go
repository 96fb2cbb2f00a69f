package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/router"
)

// TestCosts holds how many round trips to shards each class of statement waits for.
// Parallel round trips count once. docs/internals/transactions.md has the table.
func TestCosts(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	c.must("CREATE TABLE s (id serial PRIMARY KEY, n int)")
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector', helios.shard_key = 'e')")
	c.must("CREATE TABLE ref (k int PRIMARY KEY, n int) WITH (helios.strategy = 'reference')")
	c.must("CREATE TABLE u (id int PRIMARY KEY, k text UNIQUE, n int)")
	c.must("INSERT INTO u VALUES (1, 'a', 0)")
	c.must("INSERT INTO ref VALUES (1, 0)")
	c.must("INSERT INTO t SELECT g, g FROM generate_series(1, 100) g")
	c.must("SELECT count(*) FROM t") // whatever is left to be resolved is met here
	c.must("SELECT count(*) FROM t")
	for _, x := range []struct {
		class, sql string
		trips      int64
	}{
		{"one-shard read", "SELECT n FROM t WHERE id = 5", 1},
		{"a sub-query for each of 100 rows", "SELECT id, (SELECT n FROM t u WHERE u.id = t.n) FROM t", 3},
		{"one-shard write, autocommit", "UPDATE t SET n = 0 WHERE id = 5", 1},
		{"one-shard insert, autocommit", "INSERT INTO t VALUES (1000, 1)", 1},
		{"one-shard transaction of two statements", "BEGIN; UPDATE t SET n = 1 WHERE id = 5; UPDATE t SET n = 2 WHERE id = 5; COMMIT", 3},
		{"several-shard read", "SELECT sum(n) FROM t", 1},
		{"the same, sorted", "SELECT * FROM t ORDER BY n LIMIT 3", 1},
		{"REPEATABLE READ, the first and a later statement", "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT sum(n) FROM t; SELECT n FROM t WHERE id = 7; COMMIT", 3},
		{"an update of three shards, and its COMMIT", "BEGIN; UPDATE t SET n = 5 WHERE id < 50; COMMIT", 2},
		{"several-shard insert, autocommit", "INSERT INTO t VALUES (2001, 1), (2002, 1), (2003, 1), (2004, 1)", 1},
		{"several-shard update, autocommit", "UPDATE t SET n = 6", 2},
		{"the same with RETURNING", "DELETE FROM t WHERE id > 2000 RETURNING id", 2},
		{"ON CONFLICT DO UPDATE of several rows on several shards", "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3), (4, 4) ON CONFLICT (id) DO UPDATE SET n = excluded.n", 1},
		{"the same of one row", "INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET id = excluded.id, n = t.n + length(current_user)", 1},
		{"the same with RETURNING", "INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1 WHERE t.n > 0 RETURNING n", 2},
		{"the same of 1,000 rows", "INSERT INTO t SELECT g, g FROM generate_series(5001, 6000) g ON CONFLICT (id) DO UPDATE SET n = 0", 3},
		{"the same with a value that only the router computes", "INSERT INTO t VALUES (1, 1), (2, 2) ON CONFLICT (id) DO UPDATE SET n = random()", 3},
		{"insert into a vector table", "INSERT INTO v VALUES (1, '[1,1]'), (2, '[1,2]'), (3, '[2,1]'), (4, '[3,3]')", 1},
		{"upsert into a vector table", "INSERT INTO v VALUES (1, '[5,5]') ON CONFLICT (id) DO UPDATE SET e = excluded.e", 3},
		{"upsert by a global unique index", "INSERT INTO u VALUES (2, 'a', 1) ON CONFLICT (k) DO UPDATE SET id = excluded.id", 4},
		{"update of a reference table", "UPDATE ref SET n = 1 WHERE k = 1", 3},
		{"insert into a reference table", "INSERT INTO ref VALUES (2, 1)", 3},
		{"nextval with a new block", "SELECT nextval('s_id_seq')", 1},
		{"nextval", "SELECT nextval('s_id_seq')", 0},
		{"catalog query", "SELECT relname FROM pg_class WHERE relname = 't'", 0},
	} {
		cost(t, r, x.class, x.trips, func() { c.must(x.sql) })
	}
	for _, x := range []struct {
		class, sql string
		trips      int64
	}{
		{"one-shard read", "SELECT n FROM t WHERE id = 5", 1},
		{"one-shard write", "UPDATE t SET n = 8 WHERE id = 5", 1},
		{"one-shard insert with RETURNING", "INSERT INTO t VALUES (3000, 1) RETURNING id", 1},
		{"several-shard write", "UPDATE t SET n = 7", 2},
	} {
		cost(t, r, "extended protocol, "+x.class, x.trips, func() {
			if err := c.group(x.sql); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestBulkUpsertCost changes many rows by a key that does not say where they lie: they are looked up,
// locked and changed many at once.
func TestBulkUpsertCost(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, k text UNIQUE, n int)")
	c.must("INSERT INTO t SELECT g, 'k' || g, 0 FROM generate_series(1, 500) g")
	c.must("SELECT count(*) FROM t")
	before := r.Stats().RoundTrips
	c.must("INSERT INTO t SELECT 1000 + g, 'k' || g, 1 FROM generate_series(1, 500) g ON CONFLICT (k) DO UPDATE SET n = t.n + excluded.n")
	if got := r.Stats().RoundTrips - before; got > 30 {
		t.Errorf("%d round trips for 500 rows", got)
	}
	if got := c.must("SELECT count(*), sum(n), max(id) FROM t"); got != "500 | 500 | 500\n" {
		t.Errorf("rows, sum, last: %s", got)
	}
	// Rows that share a key, or free one for another, are still changed in their order.
	c.must("INSERT INTO t VALUES (2001, 'k1', 7), (2002, 'k2', 7), (2003, 'k1', 8) ON CONFLICT (k) DO UPDATE SET k = excluded.k || 'x'")
	if got := c.must("SELECT id, k, n FROM t WHERE id IN (1, 2) OR id > 2000 ORDER BY id"); got != "1 | k1x | 1\n2 | k2x | 1\n2003 | k1 | 8\n" {
		t.Error(got)
	}
}

// cost holds what f costs.
func cost(t *testing.T, r *router.Router, class string, trips int64, f func()) {
	before := r.Stats()
	f()
	after := r.Stats()
	if again := after.Restarts - before.Restarts; again > 0 {
		t.Errorf("%s: %d restarts", class, again)
	}
	// On a busy machine a statement may yield to the locks of the one before, which are released in the background.
	if got := after.RoundTrips - before.RoundTrips; got != trips && after.Yields == before.Yields {
		t.Errorf("%s: %d round trips, want %d", class, got, trips)
	}
}

// TestLargeResult reads more than a router holds back: the statement runs pinned and its
// rows stream.
func TestLargeResult(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, pad text)")
	c.must("INSERT INTO t SELECT g, repeat('x', 1000) FROM generate_series(1, 4000) g")
	before := r.Stats()
	out := c.must("SELECT id, pad FROM t ORDER BY id")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if got, want := len(lines), 4000; got != want {
		t.Fatalf("%d rows, want %d", got, want)
	}
	for i, line := range lines {
		if !strings.HasPrefix(line, fmt.Sprintf("%d | ", i+1)) {
			t.Fatalf("row %d is %.20s…", i, line)
		}
	}
	if got, want := r.Stats().Gathers-before.Gathers, int64(1); got != want {
		t.Errorf("%d gathers, want %d", got, want)
	}
	c.must("SELECT id FROM t ORDER BY id LIMIT 1") // the connections are still good
}
