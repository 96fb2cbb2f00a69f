package centroids

import (
	"math"
	"slices"
	"sync"

	"github.com/viterin/vek/vek32"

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

// nearSquares is like squares, but may omit a centroid that is farther than the n-th nearest by more than q.slack. It
// also returns the indexes of the others, or nil if it omits none.
func (q query) nearSquares(n int) (squares []float64, cells []int32) {
	s, z := q.set, q.set.bytes
	if z == nil || 4*n > len(s.Cells) || !moderate(q.scale) || !moderate(math.Sqrt(q.norm)) || !moderate(s.longest) {
		return q.squares(), nil
	}
	z.once.Do(func() { z.fill(s) })
	bounds, squares, scaled := q.buffers(z.stride)
	for i, x := range q.v {
		scaled[i] = x * float32(q.scale)
	}
	distance.SquaresAtLeast(bounds, scaled, z.steps, z.scales, z.norms)
	squares, cells = squares[:0], q.scratch.cells[:0]
	refine := func(above, upTo float64) {
		for i, bound := range bounds {
			if float64(bound) <= upTo && above < float64(bound) {
				cells = append(cells, int32(i))
			}
		}
		for _, i := range cells[len(squares):] {
			dot := distance.Dot(q.v, s.packed[int(i)*s.stride:][:s.Dims])
			squares = append(squares, q.norm-2*q.scale*float64(dot)+s.norms[i])
		}
	}
	first := q.scratch.aboveLeast(bounds, n)
	refine(math.Inf(-1), first)
	refine(first, nthSmallest(squares, n)+2*q.slack)
	q.scratch.cells = cells
	return squares, cells
}

// aboveLeast returns a number that n of the values do not exceed, and usually few more. It is the n-th least of the
// minima of some groups of them, which are much cheaper to find than the n least values.
func (m *scratch) aboveLeast(values []float32, n int) float64 {
	groups := min(max(2*n, 64), len(values))
	m.minima = append(m.minima[:0], values[:groups]...)
	for part := range slices.Chunk(values[groups:], groups) {
		vek32.Minimum_Inplace(m.minima[:len(part)], part)
	}
	return float64(nthSmallest(m.minima, n))
}
