package router_test

import (
	"strings"
	"testing"
)

// TestSnapshotBeforeDefinition holds that a REPEATABLE READ transaction goes on with the
// tables as they were at its snapshot, on all shards, and writes none that is another now.
func TestSnapshotBeforeDefinition(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	a, b := w.connect(r), w.connect(r)
	for _, x := range []struct {
		setup, define string
		queries       []string
	}{
		{"", "CREATE INDEX t_z ON t (z)", []string{
			"SELECT id FROM t ORDER BY z LIMIT 3", "SELECT id FROM t WHERE z = 5", "SELECT id FROM t WHERE z > 195 ORDER BY id",
			"SET enable_seqscan = off; SELECT count(*) FROM t WHERE z > 5; RESET enable_seqscan",
		}},
		{"", "ALTER TABLE t ADD UNIQUE (z)", []string{"SELECT id FROM t WHERE z = 5"}},
		{"CREATE INDEX t_z ON t (z)", "DROP INDEX t_z; UPDATE t SET s = s; CREATE INDEX t_z ON t (z)", []string{"SELECT id FROM t WHERE z = 5"}},
		{"", "ALTER TABLE t DROP COLUMN s; ALTER TABLE t ADD COLUMN s text DEFAULT 'new'", []string{"SELECT s FROM t WHERE id < 4 ORDER BY id", "SELECT s FROM t WHERE id = 5"}},
		{"", "ALTER TABLE t ALTER COLUMN z TYPE text", []string{"SELECT z FROM t WHERE id = 5", "SELECT sum(z) FROM t"}},
		{"ALTER TABLE t ADD UNIQUE (z)", "ALTER TABLE t ALTER COLUMN z TYPE bigint", []string{"SELECT id FROM t WHERE z = 5", "SELECT max(z) FROM t"}},
		{"", "ALTER TABLE t DROP COLUMN s; ALTER TABLE t ADD COLUMN s int DEFAULT 4", []string{"SELECT s FROM t WHERE id = 5"}},
	} {
		b.must("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, z int, s text); INSERT INTO t SELECT i, i, 'old' FROM generate_series(1, 200) i; " + x.setup)
		var want []string
		for _, q := range x.queries {
			want = append(want, b.run(q))
		}
		a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t")
		b.must(x.define)
		for i, q := range x.queries {
			if got := a.run(q); got != want[i] {
				t.Errorf("after %s, %s gives\n%swant\n%s", x.define, q, got, want[i])
			}
		}
		if got := a.run("UPDATE t SET z = z WHERE id = 7"); !strings.HasPrefix(got, "ERROR 40001") {
			t.Errorf("after %s a write gives %s", x.define, got)
		}
		a.run("ROLLBACK")
	}

	b.must("CREATE TABLE par (id int PRIMARY KEY); CREATE TABLE ch (id int PRIMARY KEY, p int REFERENCES par ON DELETE CASCADE)")
	b.must("INSERT INTO par VALUES (1), (2), (3); INSERT INTO ch VALUES (1, 1), (2, 2), (3, 3)")
	a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM ch")
	b.must("CREATE INDEX ON ch (p)")
	if got := a.run("DELETE FROM par WHERE id = 2"); got != "DELETE 1\n" && !strings.HasPrefix(got, "ERROR 40001") {
		t.Errorf("a cascade gives %s", got)
	}
	a.run("COMMIT")
	if got := b.must("SELECT count(*) FROM ch WHERE NOT EXISTS (SELECT FROM par WHERE par.id = p)"); got != "0\n" {
		t.Errorf("orphans: %s", got)
	}
}

// TestPreparedBeforeDefinition changes a column's type through another router: a prepared statement
// is planned again, and refused only if its own result is another now.
func TestPreparedBeforeDefinition(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT g, 100 - g FROM generate_series(1, 50) g")
	b.must("PREPARE sorted AS SELECT id FROM t ORDER BY n LIMIT 1")
	b.must("PREPARE joined AS SELECT max(x.id) FROM t x JOIN t y ON x.n = y.n")
	b.must("PREPARE shown AS SELECT n FROM t ORDER BY n LIMIT 1")
	for _, define := range []string{"SELECT 1", "ALTER TABLE t ALTER n TYPE bigint", "DROP TABLE t; CREATE TABLE t AS SELECT id, 100.5 - id AS n FROM generate_series(1, 50) id"} {
		a.must(define)
		for _, name := range []string{"sorted", "joined"} {
			if got := b.run("EXECUTE " + name); got != "50\nSELECT 1\n" {
				t.Errorf("%s after %s: %s", name, define, got)
			}
		}
		want := "50\nSELECT 1\n"
		if define != "SELECT 1" {
			want = "ERROR 0A000: cached plan must not change result type\n"
		}
		if got := b.run("EXECUTE shown"); got != want {
			t.Errorf("shown after %s: %s", define, got)
		}
	}
}

// TestSnapshotBeforeManyDefinitions reads on after more definitions than shards keep catalogs of.
func TestSnapshotBeforeManyDefinitions(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)")
	a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t")
	for range 20 {
		b.must("ALTER TABLE t ADD COLUMN x int DEFAULT 7")
		b.must("ALTER TABLE t DROP COLUMN x")
	}
	b.must("ALTER TABLE t ADD COLUMN y int; DELETE FROM t WHERE id = 2")
	if got := a.must("SELECT * FROM t ORDER BY id"); got != "1\n2\n3\n" {
		t.Errorf("rows %s", got)
	}
}
