package centroids

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// Placement must not depend on whether a set ranks by its quantized copy, also among near ties.
func TestQuantizedRanksAlike(t *testing.T) {
	const dims = 250
	random := rand.New(rand.NewPCG(1, 2))
	around := func(centre []float32, spread float64) []float32 {
		v := slices.Clone(centre)
		for i := range v {
			v[i] += float32(random.NormFloat64() * spread)
		}
		return v
	}
	for _, metric := range []distance.Metric{distance.L2, distance.Cosine, distance.InnerProduct} {
		for _, scale := range []float64{1e-20, 1e-9, 1, 1e9, 1e20} {
			cells := make([]Cell, 300)
			for i := range cells {
				cells[i] = Cell{ID: uint32(i + 1), Centroid: around(make([]float32, dims), scale)}
				if i%3 > 0 {
					cells[i].Centroid = around(cells[i-1].Centroid, scale*1e-6*float64(i%2))
				}
			}
			s, err := New(dims, metric, 1, cells)
			if err != nil || s.bytes == nil {
				t.Fatalf("no quantized copy: %v", err)
			}
			plain := *s
			plain.bytes = nil
			for i := range 40 {
				q, n := around(cells[i].Centroid, scale*float64(i%4)), 1+i%5*6
				got, _ := s.Closest(q, n)
				if want, err := plain.Closest(q, n); err != nil || !slices.Equal(got, want) {
					t.Fatalf("%v at scale %g: got %v, want %v (%v)", metric, scale, got, want, err)
				}
			}
		}
	}
}
