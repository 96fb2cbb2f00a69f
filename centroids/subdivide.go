package centroids

import (
	"math"
	"math/rand/v2"
	"slices"
)

const (
	coarse          = 1024 // most centroids trained on all points at once; more come from subdividing
	subdivideRounds = 4    // rounds of subdividing cells that are too large
)

// Centroids returns about o.K centroids for the vectors, like [Train] but without a Set. It may return more,
// because it subdivides each cell with more than o.MaxRatio times the target size, the sample's rows divided by
// o.K, and removes no small cell in return. It returns fewer if there are fewer distinct vectors.
func Centroids(vectors [][]float32, o Options) ([][]float32, error) {
	pts, o, rng, err := prepare(vectors, o)
	if err != nil {
		return nil, err
	}
	cs := lloyd(seed(pts, min(o.K, coarse), rng), pts, o.Iterations)
	share := float64(pts.n) / float64(o.K)
	for range subdivideRounds {
		divided := cs.subdivide(pts, share, o.MaxRatio, rng)
		if divided.k <= cs.k {
			break
		}
		divided.assign(pts)
		cs = divided
	}
	var out [][]float32
	for c, size := range cs.sizes {
		if size > 0 {
			out = append(out, slices.Clone(cs.row(c)[:pts.dims]))
		}
	}
	return out, nil
}

// subdivide returns new centers, in which each center with more than maxRatio × share points is replaced by several
// with about share points each.
func (cs *centers) subdivide(pts *points, share, maxRatio float64, rng *rand.Rand) *centers {
	out := newCenters(pts, cs.k)
	for c, size := range cs.sizes {
		if float64(size) <= maxRatio*share {
			out.push(cs.row(c))
			continue
		}
		members := pts.members(cs.cell, c)
		parts := lloyd(seed(members, int(math.Round(float64(size)/share)), rng), members, 6)
		for i := range parts.k {
			out.push(parts.row(i))
		}
	}
	return out
}
