package router_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// BenchmarkFanOut counts the shards, of 16, that searches through SQL ask, and what they find
// there by vector indexes: without copies of border rows, and with them.
func BenchmarkFanOut(b *testing.B) {
	for _, s := range vectordata.Sets(b, 100_000, 1000) {
		b.Run(s.Name, func(b *testing.B) {
			s.Rows = s.Rows[:min(len(s.Rows), fanOutNumbers/len(s.Rows[0]))]
			w := newWorld(b, 16)
			r := w.newRouter(1)
			c := w.connect(r)
			c.must(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d)) WITH (helios.shard_key = 'e', helios.num_centroids = 256)", len(s.Rows[0])))
			c.load("v", s.Rows, func(int) string { return "" })
			if err := r.Train(b.Context(), c.s.Info(), "v", 0); err != nil {
				b.Fatal(err)
			}
			c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
			c.must("ANALYZE v")
			w.indexed()
			var truth [][]int
			for _, q := range s.Queries {
				truth = append(truth, nearestOf(s.Rows, q, 10, nil))
			}
			keeper := r.NewCellKeeper()
			for _, share := range []float64{0, 0.25} {
				c.must(fmt.Sprintf("ALTER TABLE v SET (helios.border_copies = %v)", share))
				if err := keeper.Tend(b.Context()); err != nil {
					b.Fatal(err)
				}
				w.indexed()
				for _, target := range []float64{0.95, 0.99} {
					c.must(fmt.Sprintf("SET helios.recall_target = %v", target))
					b.Run(fmt.Sprintf("copies=%v/target=%v", share, target), func(b *testing.B) {
						var recall, shards float64
						for b.Loop() {
							recall, shards = c.fanOut(s.Queries, truth)
						}
						b.ReportMetric(recall, "recall@10")
						b.ReportMetric(shards, "shards")
					})
				}
			}
		})
	}
}

// fanOutNumbers bounds the rows of long vectors: all shards are in one process.
const fanOutNumbers = 768 * 40_000

// fanOut searches table v, and tells what share of the true rows it finds on how many shards.
func (c *client) fanOut(queries [][]float32, truth [][]int) (recall, shards float64) {
	for i, q := range queries {
		query := fmt.Sprintf("SELECT id FROM v ORDER BY e <-> '%s' LIMIT %d", literal(q), len(truth[i]))
		near := strings.Fields(c.must(query))
		for _, row := range truth[i] {
			if slices.Contains(near, strconv.Itoa(row)) {
				recall += 1 / float64(len(truth[i]))
			}
		}
		_, asked, _ := strings.Cut(c.must("EXPLAIN ANALYZE "+query), "shards=") // a second step counts
		asked, _, _ = strings.Cut(asked, "/")
		n, err := strconv.Atoi(asked)
		if err != nil {
			c.t.Fatal(err)
		}
		shards += float64(n)
	}
	return recall / float64(len(queries)), shards / float64(len(queries))
}
