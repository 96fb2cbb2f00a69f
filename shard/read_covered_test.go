package shard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestCovered: a search for no more than primary keys and vectors reads no row, and returns what the
// rows have: at an older snapshot and beside a transaction's own changes, too.
func TestCovered(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, old := db.session(), db.session()
	for i, c := range []struct {
		typ, value string
		covered    bool
	}{
		{"bigint", "g - 150", true},
		{"text", `'é\ ' || g || ' '`, true},
		{"uuid", "md5(g::text)::uuid", true},
		{"bytea", `'\x00ff00'::bytea || g::text::bytea`, true},
		{"timestamptz", "to_timestamp(g * 1e5 + 0.25)", true},
		{"date", "date '1999-12-01' + g", true},
		{"numeric", "g * 1.00", false},
		{"bpchar", "g || '  '", false},
	} {
		v := fmt.Sprint("v", i)
		s.run(fmt.Sprintf("CREATE TABLE %s (e halfvec(3), n int, k %s, id smallint, PRIMARY KEY (id, k))", v, c.typ))
		s.run(fmt.Sprintf("INSERT INTO %s SELECT ARRAY[g * 7 %% 101, g * 13 %% 89, g / 3.0]::halfvec, g, %s, g %% 3 FROM generate_series(1, 300) g", v, c.value))
		s.run(fmt.Sprintf("CREATE INDEX %s_e ON %[1]s USING hnsw (e halfvec_l2_ops)", v))
		db.ready(v + "_e")
		const order = " ORDER BY e <-> '[50,40,30]' LIMIT 7"
		keys, some, whole := "SELECT k, id, e FROM "+v+order, "SELECT k, e FROM "+v+" WHERE id = 1 OR id + 0 = 2"+order, "SELECT * FROM "+v+order
		s.same(keys, some, whole)
		for query, want := range map[string]bool{keys: c.covered, some: c.covered, whole: false} {
			db.vectors.Reset() // forgets cached rows; the next search caches all vectors, and only a distant row
			db.ready(v + "_e")
			s.run("SELECT id FROM " + v + " ORDER BY e <-> '[0,0,0]' LIMIT 1")
			if plan := s.run("EXPLAIN ANALYZE " + query); strings.Contains(plan, "rows read=0") != want {
				t.Errorf("%s: %s\n%s", c.typ, query, plan)
			}
		}
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
		before := old.run(keys)
		s.run("BEGIN; UPDATE " + v + " SET e = e + '[1,1,1]' WHERE n % 2 = 0; DELETE FROM " + v + " WHERE n % 5 = 0")
		s.same(keys, some)
		s.run("COMMIT")
		s.same(keys, some)
		old.expect(keys, before)
		old.run("COMMIT")
	}
	db.sound()
}
