package shard

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A repeated search reads no rows, and what it has cached follows changes of rows and columns.
func TestCachedRows(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, gone text, e vector(2), meta jsonb, n numeric)")
	s.run(`INSERT INTO v SELECT g, 'x' || g, ARRAY[g, 1]::vector, jsonb_build_object('g', g), nullif(g % 3, 0) / 2.0 FROM generate_series(1, 200) g`)
	s.run("CREATE INDEX v_e ON v USING hnsw (e vector_l2_ops)")
	db.ready("v_e")
	if plan := s.run("EXPLAIN ANALYZE SELECT * FROM v ORDER BY e <-> '[0,0]' LIMIT 5"); !strings.Contains(plan, "rows read=0") {
		t.Errorf("after the backfill:\n%s", plan)
	}
	for _, change := range []string{
		"SELECT 1", "UPDATE v SET n = 7.10 WHERE id = 2", "ALTER TABLE v ADD more text DEFAULT 'new'", "ALTER TABLE v DROP gone",
		"UPDATE v SET more = NULL WHERE id < 4", "ALTER TABLE v ALTER n TYPE text",
	} {
		if out := s.run(change); strings.Contains(out, "ERROR") {
			t.Fatal(out)
		}
		db.ready("v_e")
		const search = "SELECT * FROM v WHERE n IS NOT NULL ORDER BY (e <-> '[0,0]')"
		want := s.run(search + " + 0 LIMIT 5")
		for range 2 {
			if got := s.run(search + " LIMIT 5"); got != want {
				t.Errorf("after %s\n got %s\nwant %s", change, got, want)
			}
		}
		if plan := s.run("EXPLAIN ANALYZE " + search + " LIMIT 5"); !strings.Contains(plan, "rows read=0") {
			t.Errorf("after %s:\n%s", change, plan)
		}
	}
	if db.vectors.Reset(); db.vectors.Cache.Used() != 0 {
		t.Errorf("%d bytes remain in the cache", db.vectors.Cache.Used())
	}
}

// A search asks once whether it sees a prepared transaction, and reads none of its rows if not.
func TestSearchBesidePreparedLoad(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, ARRAY[g, 1]::vector FROM generate_series(1, 200) g")
	s.run("CREATE INDEX v_e ON v USING hnsw (e vector_l2_ops)")
	db.ready("v_e")
	s.run(`BEGIN; DELETE FROM v WHERE id = 1; INSERT INTO v SELECT -g, ARRAY[-g, 0]::vector FROM generate_series(1, 5000) g;
		PREPARE TRANSACTION 'load'`)
	const search = "SELECT id FROM v ORDER BY e <-> '[0,0]' LIMIT 2"
	if plan := s.run("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "rows read=0") {
		t.Error(plan)
	}
	s.expect(search, "1|2")
	s.run("COMMIT PREPARED 'load'")
	s.same(search)
}

// A search reads the rows of a small prepared transaction, and so asks for its outcome, only if the old or
// the new version of one is near enough to count.
func TestSearchBesidePreparedRows(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, ARRAY[g, 1]::vector FROM generate_series(1, 200) g")
	s.run("CREATE INDEX v_e ON v USING hnsw (e vector_l2_ops)")
	db.ready("v_e")
	const search = "SELECT id FROM v ORDER BY e <-> '[0,0]' LIMIT 2"
	for change, read := range map[string]string{
		"UPDATE v SET e = '[90,0]' WHERE id = 50; DELETE FROM v WHERE id = 60; INSERT INTO v VALUES (300, '[9,9]')": "0",
		"UPDATE v SET e = '[0,0]' WHERE id = 50": "1",
		"UPDATE v SET e = '[90,0]' WHERE id = 1": "1",
		"DELETE FROM v WHERE id = 2":             "1",
		"INSERT INTO v VALUES (300, '[2,1]')":    "1",
		"INSERT INTO v VALUES (300, NULL)":       "1",
	} {
		s.run("BEGIN; " + change + "; PREPARE TRANSACTION 'p'")
		if plan := s.run("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "rows read="+read) {
			t.Errorf("%s:\n%s", change, plan)
		}
		s.expect(search, "1|2")
		s.run("ROLLBACK PREPARED 'p'")
	}
}
