package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestGlobalIndexBuildsConcurrently writes while a global unique index is built. An open writer holds the
// build up, but the build holds no writer up.
func TestGlobalIndexBuildsConcurrently(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, open, writer := w.connect(r), w.connect(r), w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, k text, n int)")
	c.must("INSERT INTO t SELECT g, 'k' || g, nullif(g % 5, 0) FROM generate_series(1, 1500) g")
	open.must("BEGIN; INSERT INTO t VALUES (0, 'k0', 1)")
	built := make(chan string, 1)
	go func() { built <- c.run("CREATE UNIQUE INDEX CONCURRENTLY t_k ON t (lower(k), n) WHERE id <> 3") }()
	for writer.must("SELECT count(*) FROM pg_index WHERE NOT indisvalid") != "1\n" {
		if len(built) > 0 {
			t.Fatal(<-built)
		}
	}
	for i := 1; i <= 20 || len(built) == 0 && i < 400; i++ {
		writer.must(fmt.Sprintf("INSERT INTO t VALUES (%d, 'new%d', 1)", 2000+i, i))
		writer.must(fmt.Sprintf("UPDATE t SET id = -id WHERE id = %d", 10+i))
		writer.must(fmt.Sprintf("UPDATE t SET k = k || 'x' WHERE id = %d", 500+i))
		if writer.must(fmt.Sprintf("DELETE FROM t WHERE id = %d", 1000+i)); i == 10 {
			open.must("COMMIT")
		}
	}
	if out := <-built; out != "CREATE INDEX\n" {
		t.Fatal(out)
	}
	w.sound(r)
	for _, key := range []string{"'K0', 1", "'k1499', 4", "'new1', 1", "'k11', 1", "'k501x', 1"} {
		if out := c.run("INSERT INTO t VALUES (9000, " + key + ")"); !strings.HasPrefix(out, "ERROR 23505") {
			t.Errorf("%s again: %s", key, out)
		}
	}
	c.must("INSERT INTO t VALUES (9000, 'k1001', 1), (9001, 'k501', 1), (9002, 'k3', 3), (9003, 'k5', NULL)")
}

// TestGlobalIndexFindsDuplicates: a build that meets equal keys on different shards leaves an invalid
// index, which either form of REINDEX completes.
func TestGlobalIndexFindsDuplicates(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	for i, reindex := range []string{"REINDEX INDEX t_k", "REINDEX INDEX CONCURRENTLY t_k", "REINDEX TABLE t"} {
		c.must("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, k int) WITH (strategy = 'range', split_at = '100, 200')")
		c.must(fmt.Sprintf("INSERT INTO t SELECT g, g FROM generate_series(1, %d) g UNION ALL SELECT 0, 250", 300+i*400))
		if out := c.run("CREATE UNIQUE INDEX CONCURRENTLY t_k ON t (k)"); !strings.Contains(out, `23505: could not create unique index "t_k"`) {
			t.Fatal(out)
		}
		c.must("DELETE FROM t WHERE id = 250") // it may take the other row's entry with it
		c.must(reindex)
		if out := c.run("INSERT INTO t VALUES (150000, 250)"); !strings.HasPrefix(out, "ERROR 23505") {
			t.Errorf("after %s: %s", reindex, out)
		}
		w.sound(r)
	}
}

// TestOldSnapshotRemovesBackfilledEntry changes rows at a snapshot that lacks their entries, which the backfill
// has written since. The changes must not leave them behind.
func TestOldSnapshotRemovesBackfilledEntry(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, k int); INSERT INTO t SELECT g, g FROM generate_series(1, 200) g")
	changes := map[string]*client{"DELETE FROM t WHERE id = 1": w.connect(r), "UPDATE t SET id = -id WHERE id > 100": w.connect(r)}
	w.fault.mu.Lock()
	w.fault.text, w.fault.passes, w.fault.then = "fill_index", true, func() {
		for _, old := range changes {
			old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t")
		}
	}
	w.fault.mu.Unlock()
	c.must("CREATE UNIQUE INDEX CONCURRENTLY ON t (k)")
	for text, old := range changes {
		old.expectCode(text, "40001")
		old.must("COMMIT")
	}
	w.sound(r)
}
