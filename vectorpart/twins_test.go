package vectorpart

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestNearlyEqualRowsByInnerProduct: they are too few for Train to keep them in one cell, and calibration sees few of them.
func TestNearlyEqualRowsByInnerProduct(t *testing.T) {
	if raceDetector {
		t.Skip("measured without the race detector")
	}
	const queries = 30
	for seed := range uint64(2) {
		rng := rand.New(rand.NewPCG(seed, 7))
		usual := scattered(rng, 3620, 0.6, scattered(rng, 20, 1)...)
		varyLengths(rng, usual, 0.35)
		alike := scattered(rng, 380+queries, 0.03, scattered(rng, 1, 1.7)...)
		rows := slices.Concat(usual, alike[queries:])
		p := stored(t, rows)
		for kind, asked := range map[string][][]float32{"among": alike[:queries], "near": scattered(rng, queries, 0.5, alike[0])} {
			s := newSearch(t, p, distance.InnerProduct, rows, asked, 10)
			copied, _ := s.copy(t, p, rows, 0.25)
			without, with := s.route(t, p, 0.95), s.route(t, copied, 0.95)
			if min(without.recall, with.recall) < 0.95 {
				t.Errorf("seed %d, queries %s them: recall %.3f, and %.3f with replicas", seed, kind, without.recall, with.recall)
			}
		}
	}
}
