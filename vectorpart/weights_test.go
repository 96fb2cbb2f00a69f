package vectorpart

import (
	"bytes"
	"math"
	"os"
	"slices"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// requestsOf counts by shard, from 1 on, the queries whose first pass asks it.
func requestsOf(t *testing.T, p *Partitioner, queries [][]float32, recall float64) []float64 {
	t.Helper()
	requests := make([]float64, p.layout.shards)
	for _, q := range queries {
		r, err := p.Route(q, 10, recall)
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range r.Shards {
			requests[id-1]++
		}
	}
	return requests
}

// TestWeights: searches spare a shard that would be too busy for its Shard.Weight, and reach their recall on the others.
func TestWeights(t *testing.T) {
	all := clustered(9000, 24, 30, 1)
	rows, queries := all[:8000], all[8000:]
	set, err := Train(rows, centroids.Options{K: 64, Metric: distance.L2, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := Learn(set, rows, 1)
	if err != nil {
		t.Fatal(err)
	}
	shards := []Shard{{1, 100}, {2, 100}, {3, 100}, {4, 100}, {5, 100}, {6, 100}, {7, 100}, {8, 100}}
	owners, err := Assign(set, nil, shards)
	if err != nil {
		t.Fatal(err)
	}
	requests := func(shards []Shard) []float64 {
		p, err := New(set, coverage.Settle(set, owners, shards), cellSet(owners))
		if err != nil {
			t.Fatal(err)
		}
		if got := newSearch(t, p, distance.L2, rows, queries, 10).route(t, p, 0.95); got.recall < 0.95 {
			t.Errorf("weights %.1f: recall %.3f", p.layout.weights, got.recall)
		}
		return requestsOf(t, p, queries, 0.95)
	}
	plain, even := requests(nil), requests(shards)
	t.Logf("requests without weights: %v; with: %v", plain, even)
	if slices.Max(even) > 0.95*slices.Max(plain) {
		t.Errorf("the busiest shard gets %v requests, and %v without weights", slices.Max(even), slices.Max(plain))
	}
	shards[0].Weight = 50
	if spared := requests(shards); spared[0] > 0.9*even[0] {
		t.Errorf("at half the weight a shard gets %v requests, and %v before", spared[0], even[0])
	}
}

// TestStoredCoverage: each version routes as it did when it was written.
func TestStoredCoverage(t *testing.T) {
	queries := clustered(2200, 12, 10, 1)[2000:]
	for name, want := range map[string][]float64{"coverage7": {132, 138, 127, 163}, "coverage8": {128, 148, 139, 153}} {
		raw, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		set, coverage, err := Decode(raw)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(Encode(set, coverage), raw) {
			t.Errorf("%s is written otherwise than it was read", name)
		}
		p, err := New(set, coverage, ownersOf(set, 4))
		if err != nil {
			t.Fatal(err)
		}
		got := requestsOf(t, p, queries, 0.9)
		if !slices.EqualFunc(got, want, func(x, y float64) bool { return math.Abs(x-y) <= 1 }) { // machines round differently
			t.Errorf("%s: requests %v, want %v", name, got, want)
		}
	}
}

// TestStoredRemoteRows reads the fields of version 8 that only a table with tight clusters has, by inner product.
func TestStoredRemoteRows(t *testing.T) {
	raw, err := os.ReadFile("testdata/coverage8-ip")
	if err != nil {
		t.Fatal(err)
	}
	set, coverage, err := Decode(raw)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := coverage.nearness.remote, (remoteRows{best: 12.040192563796149, slope: 0.27839974720393873}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if !bytes.Equal(Encode(set, coverage), raw) {
		t.Error("it is written otherwise than it was read")
	}
}
