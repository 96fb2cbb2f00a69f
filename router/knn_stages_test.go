package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// The distance bound from the first shard drops no row of another that belongs to the result, ties
// included. The limit makes the router ask all cells, and each index is too small for lists.
func TestBoundKeepsTies(t *testing.T) {
	b := &bordered{world: newWorld(t, 3)}
	b.r = b.newRouter(1)
	b.c = b.connect(b.r)
	b.c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e', helios.num_centroids = 12)")
	b.c.must("INSERT INTO v SELECT g, ARRAY[g % 45, g / 45]::vector FROM generate_series(0, 2024) g")
	b.c.must("CREATE TABLE kinds (kind int PRIMARY KEY) WITH (helios.strategy = 'reference'); INSERT INTO kinds VALUES (0), (2), (3)")
	b.train()
	b.c.must("ANALYZE v")
	b.c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	b.filled()
	b.c.must("SET helios.recall_target = 0.99999")
	for _, from := range []string{"v", "v WHERE id % 3 = 0", "v JOIN kinds ON kind = id % 7"} {
		for at := range 30 {
			search := fmt.Sprintf("SELECT id FROM %s ORDER BY (e <-> '[%d,%d]')", from, at, at*7%45)
			const rest = ", id DESC LIMIT 120 OFFSET 2"
			if got, want := b.c.must(search+rest), b.c.must(search+" + 0"+rest); got != want {
				t.Errorf("%s\n got %s\nwant %s", search, got, want)
			}
		}
	}
	if plan := b.c.must("EXPLAIN ANALYZE SELECT id FROM v ORDER BY e <-> '[15,15]' LIMIT 120"); !strings.Contains(plan, "outside the calibrated range; nearest shard first") {
		t.Error(plan)
	}
	const lateral = "EXPLAIN ANALYZE SELECT n.id FROM v q, LATERAL (SELECT id FROM v ORDER BY e <-> q.e LIMIT 120) n WHERE q.id < 5"
	plan := b.c.must(lateral)
	if !strings.Contains(plan, "Vector Searches") {
		t.Errorf("batched searches lack the plan that a shard ran:\n%s", plan)
	}
	if !strings.Contains(plan, "shards=3/3 cells=12/12") || strings.Contains(plan, "nearest shard first") {
		t.Errorf("batched searches ask all shards at once:\n%s", plan)
	}
}
