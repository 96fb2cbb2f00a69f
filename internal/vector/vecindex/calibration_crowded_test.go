package vecindex

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/heliosdb/helios/distance"
)

// TestLargeClusterAmongSmallOnes: most queries find all their neighbours in one list. They must not make up for those in a
// cluster of many lists, and they stay cheap.
func TestLargeClusterAmongSmallOnes(t *testing.T) {
	const dims, n, queries = 48, 5000, 300
	random := rand.New(rand.NewPCG(1, 2))
	around := func(centres [][]float32, n int, width float64) (out [][]float32) {
		for range n {
			v := slices.Clone(centres[random.IntN(len(centres))])
			for i := range v {
				v[i] += float32(width * random.NormFloat64())
			}
			out = append(out, v)
		}
		return out
	}
	centres := normal(31, dims)
	for _, c := range []struct {
		metric distance.Metric
		rows   int
		width  float64
	}{{distance.Cosine, 1500, 0.08}, {distance.L2, 1500, 0.6}, {distance.L2, 600, 0.08}, {distance.Cosine, 4000, 0.3}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			small, large := around(centres[1:], n+queries, 0.6), around(centres[:1], c.rows+queries, c.width)
			rows := slices.Concat(small[queries:], large[queries:])
			x := built(t, c.metric, rows)
			for _, target := range []float64{0.9, UsualTarget, 0.99} {
				hard := examBy(c.metric, neighbours, rows, large[:queries]).aim(t, x, target)
				easy := examBy(c.metric, neighbours, rows, small[:queries]).aim(t, x, target)
				if t.Logf("target %v: %v, and in small clusters %v", target, hard, easy); hard.recall < target-0.01 || easy.codes > n/10 {
					t.Errorf("target %v is missed, or small clusters are dear", target)
				}
			}
		})
	}
}
