package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// centres are rotated vectors of one size, behind each other.
type centres struct {
	exact  []float32
	norms  []float32 // their squared lengths; NaN for a list that has none
	rough  []int8    // see distance.Roughen
	scales []float32
}

func (c *centres) clone() centres {
	return centres{slices.Clone(c.exact), slices.Clone(c.norms), slices.Clone(c.rough), slices.Clone(c.scales)}
}

// insert makes room for the i-th, which lies nowhere.
func (c *centres) insert(i, size int) {
	c.exact, c.norms = slices.Insert(c.exact, i*size, make([]float32, size)...), slices.Insert(c.norms, i, float32(math.NaN()))
	c.rough, c.scales = slices.Insert(c.rough, i*size, make([]int8, size)...), slices.Insert(c.scales, i, 0)
}

func (c *centres) remove(i, size int) {
	c.exact, c.norms = slices.Delete(c.exact, i*size, (i+1)*size), slices.Delete(c.norms, i, i+1)
	c.rough, c.scales = slices.Delete(c.rough, i*size, (i+1)*size), slices.Delete(c.scales, i, i+1)
}

func (c *centres) set(i int, centre []float32) {
	copy(c.exact[i*len(centre):], centre)
	square := 0.0
	for _, x := range centre {
		square += float64(x) * float64(x)
	}
	c.norms[i], c.scales[i] = float32(square), distance.Roughen(c.rough[i*len(centre):], centre)
}

// atLeast writes for each centre a squared distance that it has at least from a vector of a squared
// length, and tells which of them is the least: -1 for none.
func (c *centres) atLeast(dst, v []float32, length float32) int {
	distance.DotsAtMost(dst, v, c.rough, c.scales)
	best, least := -1, float32(math.MaxFloat32)
	for i, norm := range c.norms[:len(dst)] {
		bound := (length+norm)*(1-1e-5) - 2*dst[i]
		if dst[i] = bound; bound < least {
			best, least = i, bound
		}
	}
	return best
}
