package shard

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/session"
)

// TestRollbackOfDDL holds that ROLLBACK TO SAVEPOINT takes the transaction's own catalog back:
// the catalog's lock is free again, and what others define meanwhile keeps its numbers.
func TestRollbackOfDDL(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("BEGIN; CREATE TABLE kept (id int); SAVEPOINT s; CREATE TABLE undone (id int); SAVEPOINT s; CREATE TABLE twice (id int)")
	a.run("ROLLBACK TO s; INSERT INTO undone VALUES (1); RELEASE s; ROLLBACK TO s; INSERT INTO kept VALUES (1)")
	a.refused("SELECT FROM undone", "42P01")
	a.run("ROLLBACK TO s; COMMIT")

	a.run("BEGIN; SAVEPOINT s; CREATE TABLE undone (id int); ROLLBACK TO s")
	b.run("CREATE TABLE b1 (id int); CREATE TABLE b2 (id int)")
	a.refused("SELECT FROM undone", "42P01")
	a.run("ROLLBACK TO s; CREATE TABLE a1 (id int); COMMIT")
	a.expect("SELECT count(*), count(DISTINCT oid) FROM pg_class WHERE relname IN ('kept', 'undone', 'b1', 'b2', 'a1')", "4 4")
	b.run("INSERT INTO b2 VALUES (1)")
	a.expect("SELECT count(*) FROM a1", "0")
}

// TestAddedColumnsReachAllRows adds a column with computed values while others write, and in a
// transaction whose snapshot lacks rows.
func TestAddedColumnsReachAllRows(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a, b := s.session(), s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	a.run("BEGIN; INSERT INTO t VALUES (2)")
	b.run("SET lock_timeout = '20ms'")
	b.refused("ALTER TABLE t ADD n serial", "55P03")
	b.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT id FROM t")
	a.run("COMMIT")
	b.run("ALTER TABLE t ADD n serial; COMMIT")
	a.expect("SELECT count(*), count(n) FROM t", "2 2")
}

// TestCompiledTables holds that what was compiled of tables that are gone does not stay.
func TestCompiledTables(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE kept (id int PRIMARY KEY)")
	for range 50 {
		c.run("CREATE TABLE gone (id int PRIMARY KEY); INSERT INTO gone VALUES (1); DROP TABLE gone")
		c.run("SELECT * FROM kept")
	}
	n := 0
	s.tables.Range(func(_, _ any) bool { n++; return true })
	if n > 5 {
		t.Errorf("%d compiled tables of 1 are kept", n)
	}
}

// TestUniqueIndexOfRows makes unique indexes over rows that there are, by the values of which none may be twice.
func TestUniqueIndexOfRows(t *testing.T) {
	s := openSQL(t, vfs.NewMem())
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, a int, b text)")
	c.run("INSERT INTO t SELECT i, i % 10, 'x' || i / 10 FROM generate_series(1, 99) i")
	c.run("INSERT INTO t VALUES (101, NULL, 'x1'), (102, NULL, 'x1'), (103, 1, NULL)")
	c.run("CREATE UNIQUE INDEX ON t (a, b)")
	c.run("CREATE UNIQUE INDEX ON t (b DESC, a) WHERE id < 102")
	c.refused("CREATE UNIQUE INDEX ON t (a, b) NULLS NOT DISTINCT", "23505")
	c.refused("CREATE UNIQUE INDEX ON t (b)", "23505")
	c.run("BEGIN; INSERT INTO t VALUES (104, 200, 'y')")
	c.run("CREATE UNIQUE INDEX ON t (a) WHERE a > 100")
	c.run("INSERT INTO t VALUES (105, 201, 'y')")
	c.refused("CREATE UNIQUE INDEX ON t (b) WHERE a > 100", "23505")
	c.run("ROLLBACK")
}

// TestDefinitionCost writes a table anew that is larger than what its transaction may hold in
// memory, with changes that the same transaction has made before.
func TestDefinitionCost(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	const mb = 1 << 20
	heap := profileHeap(t)
	s := sqlOn(t, openSlots(t, vfs.Default, testSlots, func(o *Options) {
		o.Dir, o.CacheBytes, o.TxSpillBytes = t.TempDir(), mb, 2*mb
	}))
	defer closeShard(t, s.Shard)
	c := s.session()
	c.run("CREATE TABLE t (id int PRIMARY KEY, a int, b text)")
	for i := range 16 {
		c.run(fmt.Sprintf("INSERT INTO t SELECT i, i, repeat('x', 400000) FROM generate_series(%d, %d) i", i*10, i*10+9))
	}
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	runtime.GC()
	before, most, done := heap.inUse(), 0, make(chan struct{})
	go func() {
		defer close(done)
		c.run("BEGIN; DELETE FROM t WHERE id < 5; INSERT INTO t SELECT i, i, repeat('x', 400000) FROM generate_series(160, 169) i")
		c.run("ALTER TABLE t ALTER a TYPE bigint; COMMIT")
	}()
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-time.After(5 * time.Millisecond):
			most = max(most, heap.inUse())
		}
	}
	if most < mb {
		t.Errorf("the heap profile shows only %d bytes", most)
	} else if !raced && most > before+32*mb { // the race detector keeps more
		t.Errorf("writing 64 MB anew took %d MB of memory", (most-before)/mb)
	}
	c.expect("SELECT count(*), sum(a), sum(length(b)) FROM t", "165 14355 66000000")
}

// TestDefinitionsPassOverRowsOfOthers holds that definitions take no offence at rows which a move
// has left behind: their new owner may have changed them since. Rows that are copied to here while
// their owner still has them look the same.
func TestDefinitionsPassOverRowsOfOthers(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, x int, y int, z int); CREATE INDEX ON t (y)")
	a.run("INSERT INTO t SELECT g, 1, NULL, 0 FROM generate_series(1, 100) g")
	s.turnUnits(2, record.UnitGone, slots()[:testSlots/2]...)
	a.run("UPDATE t SET x = id + 1, y = id, z = 1; UPDATE t SET x = 1 WHERE id = (SELECT min(id) FROM t)")
	rows := a.run("SELECT count(*) FROM t")
	if rows == "0" || rows == "100" {
		t.Fatalf("%s rows are left", rows)
	}
	for _, text := range []string{
		"ALTER TABLE t ALTER y SET NOT NULL", "ALTER TABLE t ADD CHECK (z > 0)",
		"CREATE UNIQUE INDEX ON t (x)", "CREATE UNIQUE INDEX CONCURRENTLY ON t (x, z)", "CREATE INDEX ON t ((10 / z))",
		"CREATE INDEX CONCURRENTLY ON t ((100 / z))", "ALTER TABLE t ALTER y TYPE text", "ALTER TABLE t ALTER x TYPE bigint USING x / z",
	} {
		if _, err := a.try(t.Context(), text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	a.expect("SELECT count(*) FROM t", rows)
	a.run("SET enable_seqscan = off")
	a.expect("SELECT count(*) FROM t WHERE y > ''", rows)
	a.expect("SELECT count(*) FROM t WHERE x > 0", rows)
}

// TestRowsFromBeforeConversion holds that a shard takes rows over whose older versions have a column
// in another type than it has now, and shows both.
func TestRowsFromBeforeConversion(t *testing.T) {
	disk := syncedRoot(t)
	s := openSQL(t, disk)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, x int); CREATE INDEX ON t (x); INSERT INTO t SELECT g, g FROM generate_series(1, 100) g")
	before := s.Visible()
	a.run("ALTER TABLE t ALTER x TYPE text USING 'text ' || x")
	copied := s.moveAway()
	closeShard(t, s.Shard)
	s = openSQL(t, disk) // which knows no more than a shard that has just joined
	defer closeShard(t, s.Shard)
	a = s.session()
	if err := s.Ingest(t.Context(), copied); err != nil {
		t.Fatal(err)
	}
	s.turnUnits(3, record.UnitOwned)
	a.run("SET enable_seqscan = off")
	a.expect("SELECT count(*), min(id) FROM t WHERE x = 'text 7'", "1 7")
	a.run(fmt.Sprintf("BEGIN; SELECT helios.ctx('t=%d f=1')", uint64(before)))
	a.expect("SELECT count(*), min(id) FROM t WHERE x = 7", "1 7")
	a.run("ROLLBACK")
}

// TestDefinitionsAnswerForTheirRows holds that a definition is not made when rows have moved to or
// from the shard since the router looked at the map: nobody, or two, would have looked at them.
func TestDefinitionsAnswerForTheirRows(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, x int); INSERT INTO t SELECT g, g FROM generate_series(1, 100) g")
	for _, text := range []string{
		"ALTER TABLE t ALTER x TYPE bigint", "ALTER TABLE t ALTER x SET NOT NULL", "ALTER TABLE t ADD CHECK (x > 0)", "CREATE UNIQUE INDEX ON t (x)",
	} {
		a.run("BEGIN; " + text)
		s.turnUnits(2, record.UnitGone, slots()[0])
		a.refused("COMMIT", "40001")
		s.turnUnits(3, record.UnitOwned, slots()[0])

		a.run("BEGIN; SELECT helios.ctx('v=1')")
		s.adopted(2)
		a.refused(text, "ZH001")
		a.run("ROLLBACK; SELECT helios.ctx('v=0')")
		s.adopted(0)
	}
	a.run("BEGIN; CREATE INDEX ON t (x)") // nothing is checked, and all rows stored here get entries
	s.turnUnits(2, record.UnitGone, slots()[0])
	a.run("COMMIT")
	s.turnUnits(3, record.UnitOwned, slots()[0])
	a.run("SET enable_seqscan = off")
	a.expect("SELECT count(*) FROM t WHERE x > 0", "100")
}

// adopted makes a version of the cluster map the newest that the shard has heard of.
func (s *sqlShard) adopted(version uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.adopted = version
}

// TestDefinitionOfOutdatedRouter: a router that has yet to learn of a full stop asks for rules that this shard lacks.
func TestDefinitionOfOutdatedRouter(t *testing.T) {
	s := openSQL(t, vfs.NewMem()).sessionOf(RouterRole)
	const set = "SET " + session.ProtocolSetting + " = %d"
	s.refused(fmt.Sprintf(set, protocol.Oldest-1), "55000")
	s.run(fmt.Sprintf(set, protocol.Oldest))
}
