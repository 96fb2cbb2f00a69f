package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// centres holds the rotated centres of the lists in contiguous arrays, both exact and quantized.
type centres struct {
	exact  []float32
	norms  []float32 // their squared lengths; NaN for a list that has none
	rough  []int8    // quantized by distance.Roughen
	scales []float32

	groupOf []int32 // the group of each in level
	level   *level  // nil for a small index
}

// at returns the i-th centre.
func (c *centres) at(i, size int) []float32 { return c.exact[i*size : (i+1)*size] }

func (c *centres) clone() centres {
	return centres{cloneWithSpare(c.exact), cloneWithSpare(c.norms), cloneWithSpare(c.rough), cloneWithSpare(c.scales), cloneWithSpare(c.groupOf), c.level}
}

// cloneWithSpare returns a copy of s with spare capacity.
func cloneWithSpare[T any](s []T) []T { return append(make([]T, 0, withSpare(len(s))), s...) }

// withSpare returns the capacity to allocate for n elements, since a slice that is rebuilt usually grows
// next.
func withSpare(n int) int { return n + n/8 }

// insert adds a slot at index i for a list whose centre is not known yet.
func (c *centres) insert(i, size int) {
	c.exact, c.norms = slices.Insert(c.exact, i*size, make([]float32, size)...), slices.Insert(c.norms, i, float32(math.NaN()))
	c.rough, c.scales = slices.Insert(c.rough, i*size, make([]int8, size)...), slices.Insert(c.scales, i, 0)
	c.groupOf = slices.Insert(c.groupOf, i, ungrouped)
}

func (c *centres) remove(i, size int) {
	c.exact, c.norms = slices.Delete(c.exact, i*size, (i+1)*size), slices.Delete(c.norms, i, i+1)
	c.rough, c.scales = slices.Delete(c.rough, i*size, (i+1)*size), slices.Delete(c.scales, i, i+1)
	c.groupOf = slices.Delete(c.groupOf, i, i+1)
}

func (c *centres) set(i int, centre []float32) {
	copy(c.exact[i*len(centre):], centre)
	square := 0.0
	for _, x := range centre {
		square += float64(x) * float64(x)
	}
	c.norms[i], c.scales[i] = float32(square), distance.Roughen(c.rough[i*len(centre):], centre)
	c.groupOf[i] = ungrouped
}
