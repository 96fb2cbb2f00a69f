package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestUnresolvedDefinition commits a row and a definition together, and keeps the outcome from the participant.
// Whoever has seen the row must see the definition too, whichever shard was written first.
func TestUnresolvedDefinition(t *testing.T) {
	for _, x := range []struct{ name, definition, query, want string }{
		{"new table", "CREATE TABLE u (id int)", "SELECT count(*) FROM u", "0\n"},
		{"new column", "ALTER TABLE t ADD m int DEFAULT 7", "SELECT m FROM t WHERE id = :id", "7\n"},
		{"all columns", "ALTER TABLE t ADD m int DEFAULT 7", "SELECT * FROM t WHERE id = :id", " | a | 7\n"},
		{"truncate", "TRUNCATE t", "SELECT count(*) FROM t WHERE id = :id", "0\n"},
		{"truncate, all shards", "TRUNCATE t", "SELECT count(*) = 0 FROM t", "t\n"},
		{"drop", "DROP TABLE t", "SELECT id FROM t WHERE id = :id", "42P01"},
		{"label", "ALTER TYPE mood RENAME VALUE 'a' TO 'b'", "SELECT mood::text FROM t WHERE id = :id", "b\n"},
		{"partition", "CREATE TABLE p2 PARTITION OF p FOR VALUES IN (2); INSERT INTO p SELECT id, 2 FROM t", "SELECT k FROM p WHERE id = :id", "2\n"},
		{"snapshot", "TRUNCATE t", "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t WHERE id = :id", "0\n"},
	} {
		for n := range 4 {
			written, read := n/2, n%2
			t.Run(fmt.Sprintf("%s/write %d read %d", x.name, written+1, read+1), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					u := newUnresolved(t)
					defer u.commit(written, x.definition)()
					if got := u.reader.must("SELECT n FROM flags WHERE id = " + u.ids[written]); got != "1\n" {
						t.Fatalf("the transaction's row has %s", got)
					}
					if got := u.other.run(strings.ReplaceAll(x.query, ":id", u.ids[read])); !strings.Contains(got, x.want) {
						t.Errorf("%s: got %q, want %q", x.query, got, x.want)
					}
				})
			})
		}
	}
}

// TestUnresolvedDefinitionSparesOtherTables holds that only the readers of what a prepared definition changes
// depend on its coordinator shard.
func TestUnresolvedDefinitionSparesOtherTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUnresolved(t)
		defer u.commit(0, "TRUNCATE t")()
		before := u.w.outcomes.Load()
		u.reader.must("SELECT n FROM flags WHERE id = " + u.ids[1])
		if asked := u.w.outcomes.Load() - before; asked != 0 {
			t.Errorf("the reader asked for %d outcomes", asked)
		}
	})
}

// TestUnresolvedDefinitionWithNewPlan reads any table at the participant, through a router that has the new catalog.
func TestUnresolvedDefinitionWithNewPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUnresolved(t)
		defer u.commit(0, "TRUNCATE t")()
		u.reader.must("SELECT id FROM t WHERE id = " + u.ids[0])
		began := time.Now()
		u.reader.must("SELECT n FROM flags WHERE id = " + u.ids[1])
		if waited := time.Since(began); waited > 50*time.Millisecond {
			t.Errorf("the reader waited for %v", waited)
		}
	})
}

// TestDefinitionAboveOptimisticSnapshot reads through a router that has not heard of an acknowledged TRUNCATE.
// No row has a newer version that would restart the statement (T6).
func TestDefinitionAboveOptimisticSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUnresolved(t)
		u.reader.must("SELECT count(*) FROM t")
		u.writer.must("TRUNCATE t")
		if got := u.reader.must("SELECT count(*) FROM t"); got != "0\n" {
			t.Errorf("the count is %s", got)
		}
	})
}

// TestNameAboveOptimisticSnapshot is TestDefinitionAboveOptimisticSnapshot for what no fragment names: views, roles, and
// names that now mean another object.
func TestNameAboveOptimisticSnapshot(t *testing.T) {
	for _, x := range []struct{ name, definition, query, want string }{
		{"replaced view", "CREATE OR REPLACE VIEW v AS SELECT id, 2 AS n FROM t", "SELECT sum(n) FROM v", "42\n"},
		{"write by a view", "CREATE OR REPLACE VIEW v AS SELECT id, 2 AS n FROM t", "UPDATE flags SET n = 1 WHERE 1 IN (SELECT n FROM v); SELECT max(n) FROM flags", "0\n"},
		{"dropped view", "DROP VIEW v", "SELECT sum(n) FROM v", "42P01"},
		{"privilege on a view", "REVOKE SELECT ON v FROM readers", "SELECT sum(n) FROM v", "42501"},
		{"membership", "REVOKE readers FROM app", "SELECT count(*) FROM t", "42501"},
		{"hidden table", "CREATE VIEW app.t AS SELECT 1; GRANT SELECT ON app.t TO app", "SELECT count(*) = 1 FROM t", "t\n"},
	} {
		t.Run(x.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := newUnresolved(t)
				u.writer.must(`CREATE VIEW v AS SELECT id, 1 AS n FROM t; CREATE ROLE readers; CREATE ROLE app IN ROLE readers;
					CREATE SCHEMA app AUTHORIZATION app; GRANT ALL ON t, v, flags TO readers`)
				time.Sleep(2500 * time.Millisecond) // the reader's router loads that catalog, and next polls after the query
				u.reader.must("SET ROLE app")
				u.reader.must("SELECT sum(n) FROM v")
				u.writer.must(x.definition)
				if got := u.reader.run(x.query); !strings.Contains(got, x.want) {
					t.Errorf("%s: got %q, want %q", x.query, got, x.want)
				}
			})
		})
	}
}

// unresolved is two shards, and three clients with a router each.
type unresolved struct {
	w                     *world
	writer, reader, other *client
	ids                   []string // a key of each shard
}

func newUnresolved(t *testing.T) unresolved {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TYPE mood AS ENUM ('a'); CREATE TABLE t (id int PRIMARY KEY, mood mood); CREATE TABLE flags (id int PRIMARY KEY, n int)")
	c.must("INSERT INTO t SELECT g, 'a' FROM generate_series(1, 21) g; INSERT INTO flags SELECT id, 0 FROM t")
	c.must("CREATE TABLE p (id int, k int) PARTITION BY LIST (k) WITH (helios.shard_key = 'id'); CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1)")
	ids := strings.Fields(c.must("SELECT min(id) FROM t GROUP BY helios_slot % 2 ORDER BY helios_slot % 2"))
	time.Sleep(time.Second) // until those are resolved
	return unresolved{w, c, w.connect(w.newRouter(2)), w.connect(w.newRouter(3)), ids}
}

// commit writes a row of one shard and then a definition. The participant hears nothing until deliver is called.
func (u unresolved) commit(shard int, definition string) (deliver func()) {
	withhold := func(text string) {
		u.w.fault.mu.Lock()
		defer u.w.fault.mu.Unlock()
		u.w.fault.text, u.w.fault.every = text, true
	}
	u.writer.must("BEGIN; UPDATE flags SET n = 1 WHERE id = " + u.ids[shard] + "; " + definition)
	withhold("COMMIT PREPARED")
	var committing sync.WaitGroup
	committing.Go(func() { u.writer.run("COMMIT") })
	time.Sleep(100 * time.Millisecond)
	return func() {
		withhold("")
		committing.Wait()
	}
}
