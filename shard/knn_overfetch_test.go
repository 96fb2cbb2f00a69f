package shard

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestOverFetch holds that joins, groups and ranks above a table's rows are computed of the nearest ones
// where that yields their first rows, of more where these are too few, and else of all.
func TestOverFetch(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.scattered(4000)
	s.run("INSERT INTO v SELECT g, '[700,700,700]', g % 500 FROM generate_series(5001, 5060) g")
	s.run("CREATE TABLE doc (k int PRIMARY KEY, kind int); INSERT INTO doc SELECT g, g % 4 FROM generate_series(0, 449) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE")
	db.ready("near")
	written := strings.NewReplacer("L2", "(e <-> '[300,200,100]')", "TIED", "(e <-> '[700,700,700]')")
	s.run(written.Replace("PREPARE some_of(int) AS SELECT id FROM v JOIN doc USING (k) WHERE kind = 2 ORDER BY L2, id LIMIT $1"))
	for _, q := range []string{
		"SELECT id, kind FROM v JOIN doc USING (k) WHERE kind = 2 ORDER BY L2, id LIMIT 5",
		"SELECT id, kind FROM doc JOIN v USING (k) WHERE kind < 3 AND id > 100 ORDER BY 1 - L2 DESC, id LIMIT 5 OFFSET 2",
		"SELECT id, kind FROM doc RIGHT JOIN v ON v.k = kind ORDER BY L2, id, doc.k LIMIT 5",
		"EXECUTE some_of(5)",
		"SELECT id FROM v JOIN doc USING (k) ORDER BY TIED, doc.k DESC LIMIT 5",
		"SELECT id FROM v WHERE k IN (SELECT k FROM doc WHERE kind = 1) ORDER BY L2, id LIMIT 5",
		"SELECT id FROM v WHERE k = 7 OR NOT EXISTS (SELECT FROM doc WHERE doc.k = v.k AND kind = 1) ORDER BY L2, id LIMIT 5",
		"SELECT id, g FROM v, LATERAL generate_series(1, k % 3) g ORDER BY L2, id, g LIMIT 5",
		"SELECT * FROM (SELECT DISTINCT ON (k) k, id, L2 d FROM v ORDER BY k, d, id) best ORDER BY d, id LIMIT 5",
		"SELECT DISTINCT k, TIED d FROM v ORDER BY d, k LIMIT 5",
		"SELECT k, min(L2) FROM v GROUP BY k ORDER BY 2, 1 LIMIT 5",
		"SELECT id, rank() OVER (ORDER BY L2) FROM v ORDER BY L2, id LIMIT 5",
		"SELECT id, row_number() OVER (ORDER BY L2) n FROM v ORDER BY n LIMIT 5",
		"SELECT id, row_number() OVER (ORDER BY TIED, id DESC) FROM v ORDER BY TIED, id LIMIT 5",
		"SELECT * FROM (SELECT id, rank() OVER (ORDER BY L2) n FROM v) s WHERE n <= 5 ORDER BY id",
		"SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY TIED) n FROM v) s WHERE n <= 3 ORDER BY id",
		"SELECT * FROM (SELECT id, dense_rank() OVER (ORDER BY TIED, k % 2) n FROM v) s WHERE n <= 3 ORDER BY id",
		"SELECT * FROM (SELECT id FROM v ORDER BY TIED OFFSET 0 FETCH FIRST 5 ROWS WITH TIES) s ORDER BY id",
		"SELECT DISTINCT ON (TIED) id FROM v ORDER BY TIED, id LIMIT 5",
		"SELECT sum(k) OVER (ORDER BY TIED) FROM v LIMIT 5",
		"SELECT TIED d FROM v WHERE k < 300 UNION SELECT TIED FROM v WHERE k > 20 ORDER BY d LIMIT 5",
		`SELECT doc.k, n.id FROM doc, LATERAL (SELECT id FROM v JOIN doc d USING (k) WHERE d.kind = doc.kind ORDER BY L2, id LIMIT 2) n
			WHERE doc.k < 2 ORDER BY 1, 2`,
	} {
		s.indexed(true, written.Replace(q))
	}
	for _, q := range []string{
		"SELECT id FROM v JOIN doc USING (k) WHERE kind * L2 > 3000 ORDER BY L2, id LIMIT 5",
		"EXECUTE some_of(NULL)", "EXECUTE some_of(2000000000)",
		"SELECT id, doc.k FROM v RIGHT JOIN doc ON doc.k = v.id - 3990 ORDER BY L2 NULLS FIRST, doc.k LIMIT 5",
		"SELECT * FROM (SELECT DISTINCT ON (k) k, id, L2 d FROM v ORDER BY k, id) best ORDER BY d, id LIMIT 5",
		"SELECT DISTINCT ON (k) k, id FROM v ORDER BY k, L2 LIMIT 5",
		"SELECT k, min(L2), count(*) FROM v GROUP BY k ORDER BY 2, 1 LIMIT 5",
		"SELECT k, max(L2) FROM v GROUP BY k ORDER BY 2, 1 LIMIT 5",
		"SELECT id, count(*) OVER () FROM v ORDER BY L2, id LIMIT 5",
		"SELECT id, percent_rank() OVER (ORDER BY L2) FROM v ORDER BY L2, id LIMIT 5",
		"SELECT id, rank() OVER (ORDER BY id) FROM v ORDER BY L2, id LIMIT 5",
	} {
		s.indexed(false, written.Replace(q))
	}
}
