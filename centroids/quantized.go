package centroids

import (
	"math"
	"sync"

	"github.com/heliosdb/helios/distance"
)

// quantized is a copy of a set's centroids with one byte per dimension. Ranking a large set is bound by memory
// bandwidth, so it first computes lower bounds of all distances from this copy, and then reads only the nearest
// centroids. The copy is made on first use.
type quantized struct {
	once          sync.Once
	stride        int
	steps         []int8
	scales, norms []float32
}

// quantizedFrom is the number of elements in all centroids from which a set has a quantized copy.
const quantizedFrom = 1 << 16

// moderate reports whether float32 can hold the square of a length without overflow or underflow.
func moderate(length float64) bool { return length > 1e-12 && length < 1e12 }

func (z *quantized) fill(s *Set) {
	z.stride = (s.Dims + 63) &^ 63 // as the kernel requires
	z.steps, z.scales, z.norms = make([]int8, len(s.Cells)*z.stride), make([]float32, len(s.Cells)), make([]float32, len(s.Cells))
	padded := make([]float32, z.stride)
	for i, c := range s.Cells {
		copy(padded, c.Centroid)
		z.scales[i], z.norms[i] = distance.Roughen(z.steps[i*z.stride:], padded), float32(s.norms[i])
	}
}

// nearSquares is like squares, but may return only a lower bound for a centroid that is farther than the n-th
// nearest by more than q.slack. It also returns the n-th least squared distance.
func (q query) nearSquares(n int) (_ []float64, nth float64) {
	s, z := q.set, q.set.bytes
	if z == nil || 4*n > len(s.Cells) || !moderate(q.scale) || !moderate(math.Sqrt(q.norm)) || !moderate(s.longest) {
		squares := q.squares()
		return squares, nthSmallest(squares, n)
	}
	z.once.Do(func() { z.fill(s) })
	bounds, squares, scaled := q.buffers(z.stride)
	for i, x := range q.v {
		scaled[i] = x * float32(q.scale)
	}
	distance.SquaresAtLeast(bounds, scaled, z.steps, z.scales, z.norms)
	for i, bound := range bounds {
		squares[i] = float64(bound)
	}
	refined := make([]float64, 0, 128) // mostly on the stack
	refine := func(above, upTo float64) (greatest float64) {
		for i, bound := range bounds {
			if float64(bound) <= upTo && above < float64(bound) {
				squares[i] = q.norm - 2*q.scale*float64(distance.Dot(q.v, s.Cells[i].Centroid)) + s.norms[i]
				greatest, refined = max(greatest, squares[i]), append(refined, squares[i])
			}
		}
		return greatest
	}
	first := nthSmallest(squares, n)
	refine(first, refine(math.Inf(-1), first)+2*q.slack)
	return squares, nthSmallest(refined, n) // all other bounds are above n of these
}
