package shard

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A search among the few rows that a b-tree finds reads none of them, and is exact at any snapshot.
func TestFewMatchesUseCachedVectors(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, old := db.session(), db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, n int, e vector(256)); CREATE INDEX ON v (n)")
	s.run("INSERT INTO v SELECT g, g % 100, array_fill(g, '{256}')::vector FROM generate_series(1, 2000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	const order = " ORDER BY e <-> array_fill(700, '{256}')::vector, id LIMIT "
	searches := []string{
		"SELECT id FROM v WHERE n = 3" + order + "4", "SELECT id FROM v WHERE n = 3 AND id % 7 > 0" + order + "50",
		"SELECT id FROM v WHERE n = 3 OR id IN (703, 704)" + order + "4", "SELECT n FROM v WHERE id BETWEEN 690 AND 710" + order + "9",
		"SELECT id FROM v WHERE n = -1" + order + "4",
	}
	for _, search := range searches {
		s.awaitOrdered(search)
	}
	if plan := s.run("EXPLAIN ANALYZE " + searches[0]); !strings.Contains(plan, "rows read=0") {
		t.Error(plan)
	}
	old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	before := old.run(searches[0])
	for _, change := range []string{
		"UPDATE v SET e = NULL WHERE id = 603", "DELETE FROM v WHERE id = 803", "UPDATE v SET n = 4 WHERE id = 503",
		"BEGIN; UPDATE v SET n = 3 WHERE id = 700; UPDATE v SET e = e + e WHERE id = 703", "PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'",
	} {
		s.run(change)
		s.same(searches...)
		old.expect(searches[0], before)
	}
	old.run("COMMIT")
}
