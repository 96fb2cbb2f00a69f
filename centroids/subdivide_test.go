package centroids

import (
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestCentroids: there are about as many centroids as asked for, few of them and many, and none has
// more rows than it may have, though half of the rows are in one place.
func TestCentroids(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	rows := make([][]float32, 40_000)
	for i := range rows {
		rows[i] = make([]float32, 8)
		for j := range rows[i] {
			rows[i][j] = float32(random.NormFloat64())
			if i%2 == 0 {
				rows[i][j] = 5 + rows[i][j]/50
			}
		}
	}
	for _, k := range []int{1, 20, 200, 2 * coarse} {
		got, err := Centroids(rows, Options{K: k, Metric: distance.L2, Iterations: 4, Sample: len(rows), MaxRatio: 2.5, Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		pts := newPoints(8, len(rows))
		for _, v := range rows {
			pts.add(v, false)
		}
		cs := newCenters(pts, len(got))
		for _, c := range got {
			padded := make([]float32, pts.stride)
			copy(padded, c)
			cs.push(padded)
		}
		cs.assign(pts)
		largest := cs.ratio() / float64(cs.k) * float64(k) // in shares
		t.Logf("%d centroids for %d, the largest with %.2f shares", len(got), k, largest)
		if len(got) < k*3/4 || len(got) > k*2 || largest > 2.6 {
			t.Errorf("%d centroids for %d, the largest with %.2f shares", len(got), k, largest)
		}
	}
	equal := make([][]float32, 100)
	for i := range equal {
		equal[i] = []float32{1, 2}
	}
	if got, err := Centroids(equal, Options{K: 5, Metric: distance.L2}); err != nil || len(got) != 1 {
		t.Errorf("equal rows have %d centroids, %v", len(got), err)
	}
}
