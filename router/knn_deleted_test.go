package router_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestSearchAfterTopicIsGone searches around topics whose rows were deleted, set to NULL or moved
// away after training. The table is not analyzed or trained again.
func TestSearchAfterTopicIsGone(t *testing.T) {
	const topics, each, dims = 30, 60, 16
	for _, index := range []string{"", "CREATE INDEX ON v USING hnsw (e vector_l2_ops)"} {
		b := &bordered{world: newWorld(t, 3), rng: rand.New(rand.NewPCG(3, 1))}
		b.r = b.newRouter(1)
		b.c = b.connect(b.r)
		b.c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(16)) WITH (helios.shard_key = 'e', helios.num_centroids = 18);" + index)
		centres := around(b.rng, make([]float32, dims), 1, topics)
		for _, centre := range centres {
			b.add(around(b.rng, centre, 0.3, each))
		}
		if err := b.r.Train(t.Context(), b.c.s.Info(), "v", 0); err != nil {
			t.Fatal(err)
		}
		far := slices.Repeat([]float32{100}, dims)
		for i, change := range []string{"DELETE FROM v", "UPDATE v SET e = NULL", "UPDATE v SET e = '" + literal(far) + "'"} {
			var queries [][]float32
			for topic := 2 * i; topic < 2*i+2; topic++ {
				b.c.must(fmt.Sprintf("%s WHERE id / %d = %d", change, each, topic))
				copy(b.data[topic*each:], slices.Repeat([][]float32{far}, each))
				queries = append(queries, around(b.rng, centres[topic], 0.3, 10)...)
			}
			b.finds(index+" "+change, 0.95, queries)
			said := func(q []float32) bool {
				return strings.Contains(b.c.must("EXPLAIN ANALYZE "+nearestSQL("id", q, 10)), "farther than calibration predicts")
			}
			if !slices.ContainsFunc(queries, said) {
				t.Errorf("%s: EXPLAIN ANALYZE does not say why more cells were asked", change)
			}
		}
	}
}
