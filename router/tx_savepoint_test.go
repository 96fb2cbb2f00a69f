package router_test

import (
	"strings"
	"testing"
)

// TestSettingsOverRollbackTo changes a setting behind a savepoint and goes back: the shard's
// session takes the setting back, too, and computes by the right one for whoever comes next.
func TestSettingsOverRollbackTo(t *testing.T) {
	w := newWorld(t, 1)
	w.connsMax = 1
	r := w.newRouter(1)
	a, b := w.connect(r), w.connect(r)
	a.must("CREATE TABLE t (id int PRIMARY KEY, at timestamptz)")
	a.must("INSERT INTO t VALUES (1, '2024-01-01 12:00+00')")
	a.must("BEGIN; SAVEPOINT a; UPDATE t SET id = 1")
	a.must("SET TimeZone = 'Asia/Tokyo'")
	a.must("UPDATE t SET id = 1")
	a.must("ROLLBACK TO a")
	a.must("COMMIT")
	b.must("SET TimeZone = 'Asia/Tokyo'")
	if got := b.must("SELECT count(*) FROM t WHERE at::time = '21:00'"); got != "1\n" {
		t.Errorf("%s rows at nine in the evening, Tokyo time; want 1", got)
	}
}

// TestRefusedOnFirstShard writes a row that all shards have, which the first one refuses before the
// others are asked: the transaction goes on behind its savepoint and commits.
func TestRefusedOnFirstShard(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE ref (k int PRIMARY KEY) WITH (helios.strategy = 'reference')")
	c.must("CREATE TABLE t (id int PRIMARY KEY)")
	c.must("INSERT INTO ref VALUES (1)")
	c.must("BEGIN; INSERT INTO t VALUES (1); SAVEPOINT a")
	if out := c.run("INSERT INTO ref VALUES (1)"); !strings.Contains(out, "23505") {
		t.Error(out)
	}
	c.must("ROLLBACK TO a; INSERT INTO t VALUES (2); COMMIT")
	if got := c.must("SELECT count(*) FROM t"); got != "2\n" {
		t.Errorf("%s rows are there, want 2", got)
	}
}
