package shard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// scattered makes a table v of vectors that lie all over a cube, a NULL and a zero among them.
func (s *sqlSession) scattered(rows int) {
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
	s.run(fmt.Sprintf(`INSERT INTO v SELECT g, ARRAY[g * 7919 %% 1009, g * 6101 %% 997, g * 5381 %% 991]::vector, g %% 500
		FROM generate_series(1, %d) g`, rows))
	s.run("INSERT INTO v VALUES (-1, NULL, 1), (-2, '[0,0,0]', 2)")
}

// indexed holds whether queries are answered without reading all of v, and that they return what
// comparing all rows returns.
func (s *sqlSession) indexed(want bool, queries ...string) {
	s.t.Helper()
	for _, q := range queries {
		plan := s.run("EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) " + q)
		if got := strings.Contains(plan, "Vector Index") && !strings.Contains(plan, "Seq Scan on v (actual"); got != want {
			s.t.Errorf("%s goes by an index: %v\n%s", q, got, strings.ReplaceAll(plan, "|", "\n"))
		}
	}
	s.same(queries...)
}

// TestScores holds that what rises or falls with a distance is ordered and bounded by the index, and
// that rows without a distance come and pass as they do without it.
func TestScores(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.scattered(3000)
	for _, class := range []string{"l2", "ip", "cosine"} {
		s.run(fmt.Sprintf("CREATE INDEX %s ON v USING hnsw (e vector_%[1]s_ops)", class))
		db.ready(class)
	}
	written := strings.NewReplacer("L2", "(e <-> '[300,200,100]')", "IP", "(e <#> '[3,2,1]')", "COS", "(e <=> '[3,2,1]')")
	for clauses, want := range map[string]bool{
		"ORDER BY 1 - COS DESC, id LIMIT 7":                               true,
		"ORDER BY 1 - COS DESC NULLS LAST, id LIMIT 7":                    true,
		"ORDER BY 100 * (1 - COS / 2) DESC, id LIMIT 7":                   true,
		"ORDER BY (SELECT 1::float8) - COS DESC, id LIMIT 7":              true,
		"ORDER BY IP * -1 DESC, id LIMIT 7":                               true,
		"ORDER BY -IP DESC, id LIMIT 7 OFFSET 3":                          true,
		"ORDER BY 1 / (1 + L2) DESC, id LIMIT 7":                          true,
		"ORDER BY L2 * 2 - 5, id LIMIT 7":                                 true,
		"ORDER BY L2 NULLS FIRST, id LIMIT 7":                             true,
		"WHERE 1 - COS > 0.999 ORDER BY id":                               true,
		"WHERE 99.9 <= 100 * (1 - COS) ORDER BY id":                       true,
		"WHERE -IP >= 5500 ORDER BY id":                                   true,
		"WHERE (L2 + 10) / 2 < 50 ORDER BY id":                            true,
		"WHERE 1 - COS > 0.9999 ORDER BY COS, id LIMIT 50":                true,
		"WHERE 1 - COS > 0.999 AND k < 250 ORDER BY 1 - COS DESC LIMIT 5": true,
		"WHERE COS < 0.001 ORDER BY 1 - COS DESC, id LIMIT 5":             true,
		"ORDER BY 1 - COS, id LIMIT 7":                                    false,
		"ORDER BY L2 DESC, id LIMIT 7":                                    false,
		"ORDER BY L2 + 0, id LIMIT 7":                                     false,
		"ORDER BY L2 * 0, id LIMIT 7":                                     false,
		"ORDER BY L2 + k, id LIMIT 7":                                     false,
		"ORDER BY L2 * (SELECT -1::float8), id LIMIT 7":                   false,
		"ORDER BY (SELECT NULL::float8) - L2 DESC, id LIMIT 7":            false,
		"ORDER BY 1 / (1000.5 + IP) DESC, id LIMIT 7":                     false,
		"ORDER BY round(L2 / 100), id LIMIT 7":                            false,
		"WHERE 1 - COS < 0.4 ORDER BY id":                                 false,
		"WHERE 1 / (1 + L2) > 0.01 ORDER BY id":                           false,
	} {
		s.indexed(want, "SELECT id FROM v "+written.Replace(clauses))
	}
}

// TestOtherDistances holds that indexes find rows by the distances of bits and by L1 as comparing all
// does, with the many ties that these have, and that they leave lists out.
func TestOtherDistances(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), b bit(24))")
	s.run(`INSERT INTO v SELECT g, ARRAY[g * 7919 % 1009 - 500, g * 6101 % 997 - 500, g * 5381 % 991 - 500]::vector,
		(g % 12 * 2654435761)::bit(24) # ((g * 40503)::bit(24) & (g * 9973)::bit(24) & (g::bigint * g * 131)::bit(24)) FROM generate_series(1, 3000) g`)
	s.run("INSERT INTO v VALUES (-1, NULL, NULL), (-2, '[0,0,0]', 0::bit(24))")
	for name, on := range map[string]string{
		"taxi": "e vector_l1_ops", "hamming": "b bit_hamming_ops", "jaccard": "b bit_jaccard_ops",
		"signs": "(binary_quantize(e)::bit(3)) bit_hamming_ops",
	} {
		s.run(fmt.Sprintf("CREATE INDEX %s ON v USING hnsw (%s)", name, on))
		db.ready(name)
	}
	s.run("UPDATE v SET b = ~b, e = e + e WHERE id % 100 = 7")
	for _, c := range []struct{ distance, most string }{
		{"e <+> '[300,-200,100]'", "150"},
		{"b <~> (3 * 2654435761)::bit(24)", "2"},
		{"b <%> (3 * 2654435761)::bit(24)", "0.2"},
		{"binary_quantize(e)::bit(3) <~> binary_quantize('[1,-2,3]'::vector)", "-1"},
	} {
		s.indexed(true,
			fmt.Sprintf("SELECT id, b FROM v ORDER BY %s, id LIMIT 20", c.distance),
			fmt.Sprintf("SELECT id, b FROM v WHERE id %% 3 = 1 ORDER BY 1 - (%s) DESC, id LIMIT 20", c.distance),
			fmt.Sprintf("SELECT id FROM v WHERE %s <= %s ORDER BY id", c.distance, c.most))
		if plan := s.run(fmt.Sprintf("EXPLAIN ANALYZE SELECT id FROM v ORDER BY %s LIMIT 3", c.distance)); !strings.Contains(plan, "too far away") {
			t.Errorf("%s goes through all lists: %s", c.distance, plan)
		}
	}
	s.same("SELECT id FROM v WHERE id < 30 AND b <%> 1::bit(24) <= 1 ORDER BY id",
		"SELECT id FROM v WHERE b IS NULL OR bit_count(b & 1::bit(24)) = 0 ORDER BY b <%> 1::bit(24), id LIMIT 3")
	db.sound()
}
