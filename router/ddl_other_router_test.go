package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestExistsElsewhere holds that IF EXISTS and IF NOT EXISTS know what another router has made
// or dropped a moment ago.
func TestExistsElsewhere(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	for range 3 {
		a.must("CREATE TABLE t (id int PRIMARY KEY)")
		b.must("DROP TABLE IF EXISTS t")
		b.must("CREATE TABLE t (id int PRIMARY KEY)")
		a.must("DROP TABLE IF EXISTS t")
		b.must("CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY)")
		a.must("INSERT INTO t VALUES (1)")
		b.must("DROP TABLE t")
	}
}

// TestMadeElsewhere holds that a table is there for every router as soon as the one that makes
// it has answered.
func TestMadeElsewhere(t *testing.T) {
	w := newWorld(t, 5)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	for i := range 40 {
		a.must(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY)", i))
		b.must(fmt.Sprintf("SELECT * FROM t%d", i))
		b.must(fmt.Sprintf("CREATE VIEW v%d AS SELECT * FROM t%d", i, i))
		a.must(fmt.Sprintf("SELECT * FROM v%d", i))
	}
}

// TestCopyMadeElsewhere holds that COPY knows the tables and columns that another router has made a
// moment ago.
func TestCopyMadeElsewhere(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	for i := range 3 {
		a.must(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY)", i))
		b.copy = "1\n"
		b.must(fmt.Sprintf("COPY t%d FROM STDIN", i))
		a.must(fmt.Sprintf("ALTER TABLE t%d ADD n int", i))
		b.copy = "2\t2\n"
		b.must(fmt.Sprintf("COPY t%d (id, n) FROM STDIN", i))
		a.must(fmt.Sprintf("ALTER TABLE t%d ADD m int", i))
		b.copy = "3\t3\t3\n"
		b.must(fmt.Sprintf("COPY t%d FROM STDIN", i))
		a.must(fmt.Sprintf("CREATE TABLE u%d (id int PRIMARY KEY)", i))
		b.must(fmt.Sprintf("COPY u%d TO STDOUT", i))
	}
}

// TestRevokedElsewhere holds that COPY stores nothing once another router has answered REVOKE.
func TestRevokedElsewhere(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE ROLE bob; CREATE TABLE t (id int PRIMARY KEY); GRANT SELECT, INSERT ON t TO bob")
	b.must("SELECT * FROM t") // and so hears of bob
	b.must("SET ROLE bob")
	b.copy = "1\n"
	b.must("COPY t FROM STDIN")
	a.must("REVOKE INSERT ON t FROM bob")
	b.copy = "2\n"
	if got := b.run("COPY t FROM STDIN"); !strings.HasPrefix(got, "ERROR 42501: permission denied for table t") {
		t.Errorf("COPY after REVOKE: %s", got)
	}
	if got := a.must("SELECT id FROM t"); got != "1\n" {
		t.Errorf("the table has\n%s", got)
	}
}
