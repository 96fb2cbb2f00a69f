package shard

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Between the resolved parts of a commit, each kind of index shows all of it to a new snapshot and none to an older one, also
// from its caches and after a vacuum. Readers resolve packed parts themselves, so those of rows may come first.
func TestIndexesBetweenResolvedParts(t *testing.T) {
	const (
		rows = `INSERT INTO t SELECT g, g % 7, ARRAY[g % 3, 10 + g % 5], ('w' || g % 4 || ' x' || g % 9)::tsvector, ARRAY[g, 1]::vector
			FROM generate_series(`
		change = `UPDATE t SET n = (n + 1) % 7, tags = ARRAY[id % 2, 11], words = 'w1 new' WHERE id <= 900; DELETE FROM t WHERE id > 1200;
			` + rows + "2001, 2300) g"
	)
	queries := []string{
		"SELECT sum(id) FROM t WHERE id BETWEEN 850 AND 950",
		"SELECT count(*), sum(id), sum(n) FROM t WHERE tags @> '{1,11}'",
		"SELECT count(*), sum(id) FROM t WHERE words @@ 'w1 & !new'",
		"SELECT id, n FROM t WHERE words @@ 'new | x2' ORDER BY bm25(words, 'new | x2') DESC, id LIMIT 5",
		"SELECT bm25_statistics(words, 'w1')::text FROM t",
		"SELECT count(*) FROM t WHERE n = 3",
		"SELECT count(*), sum(id), sum(tags[1]) FROM t WHERE n IN (2, 5) AND tags @> '{0}'",
	}
	answers := func(s *sqlSession, queries []string) (all []string) {
		for _, q := range queries {
			all = append(all, s.run(q))
		}
		return all
	}
	for name, vectorIndex := range map[string]string{"packed": "", "intents": "CREATE INDEX ON t USING hnsw (e vector_l2_ops)"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				db := openSQL(t, vfs.NewMem())
				defer closeShard(t, db.Shard)
				s, old := db.session(), db.session()
				s.run(`CREATE TABLE t (id int PRIMARY KEY, n int, tags int[], words tsvector, e vector(2));
					CREATE INDEX ON t (n); CREATE INDEX ON t USING gin (tags); CREATE INDEX ON t USING gin (words); ` + vectorIndex)
				s.run(rows + "1, 1500) g")
				db.arrive(3, db.moveAway()) // so that an index-only scan requests a vacuum
				s.run("BEGIN; SET LOCAL enable_indexscan = off; SET LOCAL enable_bitmapscan = off")
				before := answers(s, queries)
				s.run(change)
				after := answers(s, queries)
				s.run("ROLLBACK; SET enable_seqscan = off")
				old.run("SET enable_seqscan = off; BEGIN ISOLATION LEVEL REPEATABLE READ")
				check := func(s *sqlSession, when string, want []string) {
					t.Helper()
					for i, got := range answers(s, queries[:len(want)]) {
						if got != want[i] {
							t.Fatalf("%s: %s returns %q, want %q", when, queries[i], got, want[i])
						}
					}
				}
				for range 3 { // fills the cache of postings
					check(old, "before the commit", before)
				}
				parts, committed := db.commitInParts(t, change)
				check(s, "after the decision", after[:1])
				for _, part := range parts {
					if _, prepared, _ := db.store().PreparedAs(part); prepared {
						succeed(t, db.pipeline.LogResolution(t.Context(), part, committed))
					}
					db.Collect()
					check(old, "an older snapshot after "+part, before)
					check(s, "after "+part, after)
				}
			})
		})
	}
}
