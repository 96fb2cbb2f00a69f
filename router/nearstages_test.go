package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// The distance bound from the first shard drops no row of another that belongs to the result, ties
// included. Each index has so few rows that it compares them all.
func TestBoundKeepsTies(t *testing.T) {
	b := &bordered{world: newWorld(t, 3)}
	b.r = b.newRouter(1)
	b.c = b.connect(b.r)
	b.c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e', helios.num_centroids = 12)")
	b.c.must("INSERT INTO v SELECT g, ARRAY[g % 30, g / 30]::vector FROM generate_series(0, 899) g")
	b.c.must("CREATE TABLE kinds (kind int PRIMARY KEY) WITH (helios.strategy = 'reference'); INSERT INTO kinds VALUES (0), (2), (3)")
	b.train()
	b.c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	b.filled()
	b.c.must("SET helios.recall_target = 0.99999")
	for _, from := range []string{"v", "v WHERE id % 3 = 0", "v JOIN kinds ON kind = id % 7"} {
		for at := range 30 {
			search := fmt.Sprintf("SELECT id FROM %s ORDER BY (e <-> '[%d,%d]')", from, at, at*7%30)
			const rest = ", id DESC LIMIT 15 OFFSET 2"
			if got, want := b.c.must(search+rest), b.c.must(search+" + 0"+rest); got != want {
				t.Errorf("%s\n got %s\nwant %s", search, got, want)
			}
		}
	}
	if plan := b.c.must("EXPLAIN ANALYZE SELECT id FROM v ORDER BY e <-> '[15,15]' LIMIT 15"); !strings.Contains(plan, "nearest shard first") {
		t.Error(plan)
	}
}
