package shard

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A shard that stores rows out of line answers like one that may not.
func TestOutOfLineRowsAnswerAlike(t *testing.T) {
	var dbs [2]*sqlShard
	var sessions [2]*sqlSession
	for i := range dbs {
		dbs[i] = sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) {
			o.OutOfLine, o.TxSpillBytes, o.VectorCacheBytes = func() bool { return i == 0 }, 1200<<10, 64<<10
		}))
		defer closeShard(t, dbs[i].Shard)
		sessions[i] = dbs[i].session()
		sessions[i].run(`CREATE TABLE v (id int PRIMARY KEY, gone text, n int, e vector(768), tags int[], body text);
			CREATE INDEX ON v (n); CREATE INDEX ON v USING gin (tags); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)`)
		dbs[i].ready("near")
	}
	const load = `INSERT INTO v (id, n, e, tags, body) SELECT g, g % 50, CASE WHEN g % 40 > 0 THEN array_fill(g, '{768}')::vector END,
		ARRAY[g % 30], repeat('x', CASE WHEN g % 7 = 0 THEN 4000 ELSE g % 9 END) FROM generate_series(1, 600) g`
	for _, change := range []string{
		load, "UPDATE v SET gone = 'g' || id WHERE id % 4 = 0", "ANALYZE v",
		"BEGIN; DELETE FROM v WHERE id % 90 = 3; UPDATE v SET e = e + e WHERE id % 60 = 3", "PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'",
		"BEGIN; UPDATE v SET n = 3; PREPARE TRANSACTION 'p'", "ROLLBACK PREPARED 'p'",
		"ALTER TABLE v DROP gone", "ALTER TABLE v ALTER n TYPE bigint", "ALTER TABLE v ADD h halfvec, ADD more text DEFAULT 'new'",
		"UPDATE v SET h = e WHERE id % 2 = 1", "ALTER TABLE v ALTER h TYPE text", "TRUNCATE v", load,
	} {
		sessions[0].run(change)
		sessions[1].run(change)
		for _, query := range []string{
			"SELECT count(*), sum(n), sum(length(body)) FROM v", "SELECT count(e), sum(vector_norm(e)) FROM v",
			"SELECT md5(v::text) FROM v WHERE id % 30 = 3", "SELECT id FROM v WHERE vector_norm(e) < 200",
			"SELECT vector_norm(e) FROM v WHERE id % 30 = (SELECT 3 WHERE v.e IS NOT NULL)",
			"SELECT tags FROM v WHERE n = 3", "SELECT md5(v::text) FROM v WHERE n = 3", "SELECT n FROM v WHERE tags @> '{3}'",
			"SELECT count(*) FROM v WHERE e IS NOT NULL", "SELECT id FROM v WHERE e IS NULL OR id % 99 = 0", "SELECT count(*) FROM v WHERE v IS NOT NULL",
			"SELECT e FROM v WHERE e IS NOT NULL AND id % 100 = 0", "SELECT count(*) FROM v WHERE e IS NOT NULL AND vector_norm(e) > 99",
			"SELECT tags, body FROM v WHERE id = 123", "SELECT e FROM v WHERE id = 123",
			"SELECT tags FROM v ORDER BY id DESC LIMIT 5", "SELECT vector_norm(e) FROM v WHERE n <> 3 ORDER BY id DESC LIMIT 5",
			"SELECT id FROM v WHERE n IN (3, 40) AND id <> 53 ORDER BY e <-> array_fill(63.2, '{768}')::vector, id LIMIT 22",
			"SELECT id, tags FROM v WHERE n <> 14 ORDER BY e <-> array_fill(63.2, '{768}')::vector LIMIT 5",
		} {
			if got, want := sessions[0].run(query), sessions[1].run(query); got != want {
				t.Errorf("after %s\n%s\n got %.200s\nwant %.200s", change, query, got, want)
			}
		}
	}
	dbs[0].sound()
	if with, without := dbs[0].store().HasOutOfLine(), dbs[1].store().HasOutOfLine(); !with || without {
		t.Errorf("rows are out of line: %t with permission, %t without", with, without)
	}
}
