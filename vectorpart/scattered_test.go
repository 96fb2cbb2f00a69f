package vectorpart

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
)

// blobs returns n vectors around some random points that are far apart.
func blobs(rng *rand.Rand, centres, n int) (out [][]float32) {
	around := func(centre []float32, spread float64) []float32 {
		v := slices.Clone(centre)
		for i := range v {
			v[i] += float32(spread * rng.NormFloat64())
		}
		return v
	}
	var middles [][]float32
	for range centres {
		middles = append(middles, around(make([]float32, 64), 1))
	}
	for range n {
		out = append(out, around(middles[rng.IntN(centres)], 0.6))
	}
	return out
}

// TestScatteredMinority: one cluster has its cells on all shards, as after a burst of rows was split. Its queries look like
// those of the other clusters, which each need one shard, and must not pay for their surplus of recall.
func TestScatteredMinority(t *testing.T) {
	for seed, times := range []int{1, 1, 1, 8, 8} { // the table has so many times the rows of its sample
		rng := rand.New(rand.NewPCG(uint64(seed), 1))
		others, minority := blobs(rng, 20, 9500), blobs(rng, 1, 300+500*times)
		rows, queries := slices.Concat(others, minority[300:]), minority[:300]
		sample := rows[:10_000]
		set, err := Train(sample, centroids.Options{K: 100, Metric: distance.Cosine, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		coverage, err := Learn(set, sample, 1)
		if err != nil {
			t.Fatal(err)
		}
		shards := []Shard{{1, 100}, {2, 100}, {3, 100}, {4, 100}, {5, 100}}
		owners, err := Assign(set, coverage, shards)
		if err != nil {
			t.Fatal(err)
		}
		var dealt []uint32
		for _, v := range minority {
			if near, _ := set.Nearest(v); !slices.Contains(dealt, near.Cell) {
				owners[near.Cell], dealt = cluster.ShardID(1+len(dealt)%len(shards)), append(dealt, near.Cell)
			}
		}
		p, err := New(set, coverage.Settle(set, owners, shards), cellSet(owners))
		if err != nil {
			t.Fatal(err)
		}
		s := newSearch(t, p, distance.Cosine, rows, queries, 10)
		got := s.route(t, p.Holding(float64(times*len(sample))), 0.96) // the index may miss the rest
		if got.recall < 0.95 {
			t.Errorf("seed %d: recall %.3f on %.1f shards, in a cluster of %d cells", seed, got.recall, got.shards, len(dealt))
		}
	}
}
