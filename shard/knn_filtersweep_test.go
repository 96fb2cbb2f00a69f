package shard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestFilterIsSwept holds that searches with one selective filter soon read only rows that match, and
// that a sweep learns nothing from a transaction's own rows, an old snapshot or a row with an error.
func TestFilterIsSwept(t *testing.T) {
	db := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) {
		o.VectorCacheBytes, o.StoredLists = 300<<10, func() bool { return false }
	}))
	defer closeShard(t, db.Shard)
	s, writer, old := db.session(), db.session(), db.session()
	s.run(`CREATE TABLE v (id int PRIMARY KEY, meta jsonb, d int, e vector(256));
		INSERT INTO v SELECT g, jsonb_build_object('k', g % 40), 1, (ARRAY[g, g % 7] || array_fill(0, '{254}'))::vector FROM generate_series(1, 4000) g;
		UPDATE v SET d = 0 WHERE id = 4000;
		CREATE INDEX near ON v USING hnsw (e vector_l2_ops)`)
	db.ready("near")
	search := func(at int) string {
		return fmt.Sprintf(`SELECT id FROM v WHERE meta @> '{"k": 0}' AND 1 / d = 1 ORDER BY e <-> '[%d%s]' LIMIT 2`, at, strings.Repeat(",0", 255))
	}
	old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	s.run(`UPDATE v SET meta = '{"k": 0}' WHERE id = 3001`)
	writer.run(`BEGIN; UPDATE v SET meta = '{"k": 1}' WHERE id = 3200; UPDATE v SET meta = '{"k": 0}' WHERE id = 3201`)
	for at := 100; at < 1000; at += 200 {
		writer.run(search(at))
		old.run(search(at + 100))
	}
	writer.run("ROLLBACK")
	var read int
	_, note, _ := strings.Cut(s.run("EXPLAIN ANALYZE "+search(2010)), "rows read=")
	if _, err := fmt.Sscanf(note, "%d", &read); err != nil || read > 20 {
		t.Errorf("rows read=%.20s", note)
	}
	s.expect(search(3010), "3001|3000")
	old.expect(search(3010), "3000|3040")
	s.expect(search(3202), "3200|3240")
	s.refused(search(4000), "22012")
}
