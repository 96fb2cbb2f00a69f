package vectorpart

import (
	"fmt"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/vectordata"
)

// BenchmarkFanOut counts the shards that searches ask, of 16 and of 64, of a table whose cells
// are trained, dealt and chosen as the router does it. The cells themselves are searched exactly.
func BenchmarkFanOut(b *testing.B) {
	for _, s := range vectordata.Sets(b, 100_000, 1000) {
		for _, n := range []int{16, 64} {
			b.Run(fmt.Sprintf("%s/shards=%d", s.Name, n), func(b *testing.B) {
				p, balance := placed(b, s.Rows, n)
				found := newSearch(b, p, distance.L2, s.Rows, s.Queries, 10)
				for _, target := range []float64{0.9, 0.95, 0.99} {
					b.Run(fmt.Sprintf("target=%v", target), func(b *testing.B) {
						var m measured
						for b.Loop() {
							m = found.route(b, p, target)
						}
						b.ReportMetric(m.recall, "recall@10")
						b.ReportMetric(m.shards, "shards")
						b.ReportMetric(m.cells, "cells")
						b.ReportMetric(m.rows, "rows")
						b.ReportMetric(balance, "balance")
					})
				}
			})
		}
	}
}

// placed trains the cells of a table and deals them to n shards; balance is the rows of the
// fullest over the mean.
func placed(tb testing.TB, rows [][]float32, n int) (p *Partitioner, balance float64) {
	tb.Helper()
	set, err := centroids.Train(rows, centroids.Options{K: 16 * n, Metric: distance.L2, Seed: 1, HoldOut: true})
	if err != nil {
		tb.Fatal(err)
	}
	coverage, err := Learn(set, rows, 1)
	if err != nil {
		tb.Fatal(err)
	}
	var shards []Shard
	for id := range n {
		shards = append(shards, Shard{cluster.ShardID(id + 1), 100})
	}
	owners, err := Assign(set, coverage, shards)
	if err != nil {
		tb.Fatal(err)
	}
	if p, err = New(set, coverage.Settle(set, owners), cellSet(owners)); err != nil {
		tb.Fatal(err)
	}
	for _, load := range loads(set, owners) {
		balance = max(balance, load*float64(n)/float64(len(rows)))
	}
	return p, balance
}
