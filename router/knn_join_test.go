package router_test

import (
	"regexp"
	"strings"
	"testing"
)

// TestSearchJoins checks that a join with very few rows becomes a search on the shards, and returns
// what the plain join returns.
func TestSearchJoins(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3), owner int, kind int)")
	c.must("INSERT INTO v SELECT g, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector, g % 50, g % 7 FROM generate_series(1, 2000) g")
	c.must("CREATE TABLE owners (id int PRIMARY KEY, name text UNIQUE); INSERT INTO owners SELECT g, 'o' || g FROM generate_series(0, 49) g")
	c.must("CREATE TABLE kinds (id int PRIMARY KEY, name text); INSERT INTO kinds SELECT g, 'k' || g FROM generate_series(0, 6) g")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops); CREATE INDEX ON v (owner); ANALYZE; SET helios.recall_target = 1")
	c.must("CREATE INDEX v_e_idx_half ON v USING hnsw ((e::halfvec(3)) halfvec_l2_ops)")
	shardLimit := regexp.MustCompile(`Shard Query: .*<->.* LIMIT `)
	at := strings.NewReplacer("POINT", "'[300,200,100]'::vector")
	for _, q := range []string{
		"WITH q AS (SELECT POINT AS e) SELECT id, 1 - (v.e <-> q.e) FROM v, q ORDER BY v.e <-> q.e, id LIMIT 5",
		"WITH q AS MATERIALIZED (SELECT POINT AS e) SELECT id FROM q, v ORDER BY 1 - (v.e <-> q.e) DESC, id LIMIT 5 OFFSET 2",
		"SELECT id, n FROM v, (VALUES (POINT, 7)) q (e, n) WHERE id > n ORDER BY v.e <-> q.e, id LIMIT 5",
		"SELECT id, n FROM v, (VALUES (POINT, 1), ('[9,9,9]', 2), (NULL, 3)) q (e, n) ORDER BY v.e <-> q.e, id LIMIT 9",
		"SELECT v.id, q.kind FROM v JOIN v q ON q.id = 5 AND v.id <> q.id ORDER BY v.e <-> q.e, v.id LIMIT 5",
		"SELECT v.id FROM v q JOIN v USING (kind) WHERE q.id = 5 ORDER BY q.e <-> v.e, v.id LIMIT 5",
		"SELECT v.id FROM v, v q WHERE q.id = -1 ORDER BY v.e <-> q.e, v.id LIMIT 5",
		"WITH q AS (SELECT avg(e) AS e FROM v WHERE id < 4) SELECT id FROM v CROSS JOIN q ORDER BY v.e <-> q.e, id LIMIT 5",
		"SELECT v.id, o.name FROM v JOIN owners o ON o.id = owner WHERE o.name = 'o7' ORDER BY e <-> POINT, v.id LIMIT 101",
		"SELECT v.id FROM v JOIN kinds k ON k.id = kind WHERE k.name = 'k3' ORDER BY e <-> POINT LIMIT 5",
		"SELECT v.id FROM v JOIN owners o ON o.id = kind WHERE o.name = 'o3' ORDER BY e <-> POINT LIMIT 5",
		"SELECT v.* FROM v JOIN owners o ON o.id = owner WHERE o.name = 'o7' ORDER BY e <-> POINT LIMIT 5",
		"SELECT v.id FROM v JOIN owners o ON o.id = kind WHERE o.name = 'o3' ORDER BY e::halfvec(3) <-> POINT::halfvec LIMIT 5",
		"SELECT v.id FROM v, v q WHERE q.id = 5 ORDER BY v.e::halfvec(3) <-> q.e::halfvec(3) LIMIT 5",
		"SELECT v.id, (SELECT name FROM kinds k WHERE k.id = kind) FROM v ORDER BY e <-> POINT LIMIT 5",
		"SELECT v.id, (SELECT name FROM kinds k WHERE k.id = kind) FROM v JOIN owners o ON o.id = kind WHERE o.name = 'o3' ORDER BY e <-> POINT LIMIT 5",
		"SELECT v.id, random() < 2 FROM v JOIN owners o ON o.id = kind WHERE o.name = 'o3' ORDER BY e <-> POINT LIMIT 5",
		"SELECT to_jsonb(v) FROM v ORDER BY e <-> POINT LIMIT 5",
		"SELECT to_jsonb(v) FROM v JOIN owners o ON o.id = kind WHERE o.name = 'o3' ORDER BY e <-> POINT LIMIT 5",
		"SELECT v.id, k.name FROM v JOIN owners o ON o.id = kind JOIN kinds k ON k.id = owner % 7 WHERE o.name = 'o3' ORDER BY e <-> POINT LIMIT 5",
		"SELECT id FROM v WHERE kind IN (SELECT id FROM owners WHERE name = 'o3') ORDER BY e <-> POINT LIMIT 5",
		"SELECT id FROM v WHERE kind = (SELECT id FROM owners WHERE name = 'o3') ORDER BY e <-> POINT LIMIT 5",
		"SELECT id FROM (SELECT kind, id, e FROM v) s WHERE kind = 3 ORDER BY e <-> POINT LIMIT 5",
		"SELECT k.id, n.* FROM kinds k, LATERAL (SELECT id FROM v WHERE kind = k.id ORDER BY e <-> POINT LIMIT 2) n ORDER BY 1, 2",
		"SELECT v.id FROM owners o JOIN v ON o.id = owner, v q WHERE o.name = 'o7' AND q.id = 9 ORDER BY v.e <-> q.e, v.id LIMIT 5",
		"SELECT v.id, k.name FROM v CROSS JOIN v q LEFT JOIN kinds k ON k.id = v.kind + 1 WHERE q.id = 9 ORDER BY v.e <-> q.e, v.id LIMIT 5",
		`SELECT k.id, n.* FROM kinds k, LATERAL (SELECT v.id FROM v, v q WHERE q.id = k.id AND v.kind = k.id ORDER BY v.e <-> q.e, v.id LIMIT 2) n
			ORDER BY 1, 2`,
	} {
		q = at.Replace(q)
		if plan := c.must("EXPLAIN " + q); !strings.Contains(plan, "Nearest Scan using v_e_idx") || !shardLimit.MatchString(plan) {
			t.Errorf("%s does not search the index:\n%s", q, plan)
		}
		got := c.must(q)
		c.must("SET enable_indexscan = off")
		if want := c.must(q); got != want {
			t.Errorf("%s returns\n%s\nwant\n%s", q, got, want)
		}
		c.must("RESET enable_indexscan")
	}
	const named = "EXPLAIN WITH q AS (SELECT '[1,2,3]'::vector x) SELECT id FROM v, q ORDER BY e <-> x LIMIT 5"
	if plan := c.must(named); !strings.Contains(plan, "Gather Nearest") {
		t.Errorf("placement by vector could not route this search:\n%s", plan)
	}
	const filtered = "EXPLAIN SELECT v.id FROM v JOIN owners o ON o.id = owner WHERE o.name = 'o7' ORDER BY e <-> '[1,2,3]' LIMIT 5"
	if plan := c.must(filtered); strings.Contains(plan, "Widening") || !strings.Contains(plan, "Index Cond: (owner =") {
		t.Errorf("the owner does not reach the scan:\n%s", plan)
	}
}
