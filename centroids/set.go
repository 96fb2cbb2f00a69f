// Package centroids trains a versioned set of cells by balanced k-means, splits and merges them, and measures
// their drift.
//
// A cell holds the rows whose nearest centroid is its own. Every node must find the same cell for the same
// row, so [Set.Nearest] decides near ties in arithmetic that rounds alike on every architecture.
//
// Distances to centroids are Euclidean in the placement space of the set's metric: the vectors themselves for L2
// and L1, their directions (scaled to length 1) for cosine and inner product. So the triangle inequality holds for
// every metric: no row that a cell's radius was measured on is nearer to a query than the centroid's distance less
// that radius.
//
// # Files
//
// set.go finds the nearest cells, with the help of quantized.go in large sets. train.go trains a balanced set, and
// subdivide.go bare centroids without a Set, both with the k-means primitives in kmeans.go. split.go splits and
// merges single cells, and adjust.go all cells that a sample shows to be too large or small. manager.go keeps the
// current set and measures its drift. encode.go has the stored form.
package centroids

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/vector/keysort"
)

// Limits of a set.
const (
	MaxDims  = 16_000
	MaxCells = 1 << 20
)

// NoCell is the ID of no cell. IDs start at 1, and are not reused when cells are split, merged or retrained.
const NoCell uint32 = 0

// ErrInvalid is wrapped when a set or its options contradict themselves.
var ErrInvalid = errors.New("invalid centroids")

// ErrNotFinite is wrapped when a vector holds NaN or Infinity.
var ErrNotFinite = errors.New("vector is not finite")

// DimsError reports a vector of the wrong length.
type DimsError struct{ Want, Got int }

// Error returns the same message as pgvector.
func (e *DimsError) Error() string {
	return fmt.Sprintf("expected %d dimensions, not %d", e.Want, e.Got)
}

// Set is one generation of cells. It is immutable, including its slices, and safe for concurrent use.
type Set struct {
	Dims       int
	Metric     distance.Metric
	Generation uint64
	NextID     uint32  // the id of the next new cell, above every one before
	Spread     float64 // mean distance of trained rows to their centroid
	Cells      []Cell  // ascending by ID

	stride  int        // floats from one centroid to the next in packed
	packed  []float32  // all centroids, contiguous
	norms   []float64  // squared length of each
	longest float64    // length of the longest
	bytes   *quantized // nil if packed is small enough to be read whole
}

// Cell describes the region that is nearest to one centroid, and its rows.
type Cell struct {
	ID       uint32
	Centroid []float32 // of length Dims; of length 1 for cosine and inner product
	Radius   float64   // greatest distance of a row, when it was last measured
	Rows     uint64    // number of rows, when they were last counted
}

// Neighbour is a cell and the distance of its centroid.
type Neighbour struct {
	Cell     uint32
	Distance float64
}

// New validates the cells and returns a set of them. It takes ownership of the slice.
func New(dims int, metric distance.Metric, generation uint64, cells []Cell) (*Set, error) {
	s := &Set{Dims: dims, Metric: metric, Generation: generation, NextID: 1, Cells: cells}
	slices.SortFunc(cells, func(a, b Cell) int { return cmp.Compare(a.ID, b.ID) })
	if n := len(cells); n > 0 {
		s.NextID = cells[n-1].ID + 1
	}
	if err := s.prepare(); err != nil {
		return nil, err
	}
	return s, nil
}

// prepare validates the set and lays the centroids out for the kernels.
func (s *Set) prepare() error {
	switch {
	case s.Dims < 1 || s.Dims > MaxDims:
		return fmt.Errorf("%w: %d dimensions, not 1 to %d", ErrInvalid, s.Dims, MaxDims)
	case !s.Metric.Valid():
		return fmt.Errorf("%w: %v", ErrInvalid, s.Metric)
	case len(s.Cells) < 1 || len(s.Cells) > MaxCells:
		return fmt.Errorf("%w: %d cells, not 1 to %d", ErrInvalid, len(s.Cells), MaxCells)
	case math.IsNaN(s.Spread) || math.IsInf(s.Spread, 0) || s.Spread < 0:
		return fmt.Errorf("%w: spread %v", ErrInvalid, s.Spread)
	}
	s.stride = strideOf(s.Dims)
	s.packed = make([]float32, len(s.Cells)*s.stride)
	s.norms = make([]float64, len(s.Cells))
	if s.bytes = nil; len(s.packed) >= quantizedFrom {
		s.bytes = new(quantized)
	}
	for i, c := range s.Cells {
		switch {
		case c.ID == NoCell || c.ID >= s.NextID || (i > 0 && s.Cells[i-1].ID >= c.ID):
			return fmt.Errorf("%w: cell id %d is 0, there twice or not below %d", ErrInvalid, c.ID, s.NextID)
		case len(c.Centroid) != s.Dims || !distance.Finite(c.Centroid):
			return fmt.Errorf("%w: centroid of cell %d is not %d finite numbers", ErrInvalid, c.ID, s.Dims)
		case math.IsNaN(c.Radius) || math.IsInf(c.Radius, 0) || c.Radius < 0:
			return fmt.Errorf("%w: cell %d has radius %v", ErrInvalid, c.ID, c.Radius)
		}
		copy(s.packed[i*s.stride:], c.Centroid)
		s.norms[i] = exactDot(c.Centroid, c.Centroid)
		s.longest = max(s.longest, math.Sqrt(s.norms[i]))
	}
	return nil
}

// strideOf rounds dims up to whole registers of 8 floats.
func strideOf(dims int) int { return (dims + 7) &^ 7 }

// spherical reports whether a metric places vectors by their directions alone.
func spherical(m distance.Metric) bool { return m == distance.Cosine || m == distance.InnerProduct }

// Nearest returns the cell of v and the distance of its centroid, the lower id
// when two are equally far. Every node and architecture finds the same cell.
// The errors are a *DimsError and ErrNotFinite.
func (s *Set) Nearest(v []float32) (Neighbour, error) {
	near, err := s.Ranked(v, 1)
	if err != nil {
		return Neighbour{}, err
	}
	return near[0], nil
}

// Ranked returns the n cells nearest to v, nearest first, in a new slice. The first is what Nearest returns.
// The order of the others may differ between architectures where their distances differ only by rounding.
func (s *Set) Ranked(v []float32, n int) ([]Neighbour, error) { return s.ranked(v, n, false) }

// Closest is like Ranked, but returns the same cells and distances on every node and architecture. It
// computes each returned distance exactly, which is slower.
func (s *Set) Closest(v []float32, n int) ([]Neighbour, error) { return s.ranked(v, n, true) }

func (s *Set) ranked(v []float32, n int, exact bool) ([]Neighbour, error) {
	if len(v) != s.Dims {
		return nil, &DimsError{s.Dims, len(v)}
	}
	if !distance.Finite(v) {
		return nil, ErrNotFinite
	}
	q := s.query(v)
	q.scratch = scratches.Get().(*scratch)
	defer scratches.Put(q.scratch)
	n = max(1, min(n, len(s.Cells)))
	squares, cells := q.nearSquares(n)
	limit, near := nthSmallest(squares, n), make([]Neighbour, 0, n+1)
	close := nthSmallest(squares, 1) + q.slack
	if exact {
		close = limit + q.slack
	}
	for i, square := range squares {
		if cells != nil {
			i = int(cells[i])
		}
		if square <= close || q.overflows {
			near = append(near, Neighbour{s.Cells[i].ID, q.exact(i)})
		} else if square <= limit {
			near = append(near, Neighbour{s.Cells[i].ID, math.Sqrt(max(0, square))})
		}
	}
	q.scratch.sort(near)
	return near[:n], nil
}

// sort orders neighbours by distance and then cell. It first sorts their rounded distances as integers, which
// usually suffices.
func (m *scratch) sort(near []Neighbour) {
	m.keys, m.near = m.keys[:0], append(m.near[:0], near...)
	for i, n := range near {
		m.keys = append(m.keys, uint64(math.Float32bits(float32(n.Distance)))<<32|uint64(i))
	}
	keysort.Sort(m.keys)
	sorted := true
	for i, key := range m.keys {
		near[i] = m.near[uint32(key)]
		sorted = sorted && (i == 0 || near[i-1].Distance < near[i].Distance)
	}
	if !sorted {
		slices.SortFunc(near, func(a, b Neighbour) int {
			return cmp.Or(cmp.Compare(a.Distance, b.Distance), cmp.Compare(a.Cell, b.Cell))
		})
	}
}

// query is a vector whose nearest centroids are being found.
type query struct {
	set       *Set
	v         []float32
	norm      float64 // squared length of v
	scale     float64 // 1, or the factor that normalizes v
	slack     float64 // bounds the rounding error of a difference of two squared distances
	overflows bool    // float32 sums would overflow, so all distances are computed exactly

	scratch *scratch
}

// scratch is the memory that ranking the cells needs for one vector.
type scratch struct {
	floats  []float32
	squares []float64
	cells   []int32
	minima  []float32
	keys    []uint64
	near    []Neighbour
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// buffers returns scratch slices: two with an element for each cell, and a zeroed vector of length stride.
func (q query) buffers(stride int) (floats []float32, squares []float64, zeros []float32) {
	m, cells := q.scratch, len(q.set.Cells)
	m.floats, m.squares = slices.Grow(m.floats[:0], cells+stride)[:cells+stride], slices.Grow(m.squares[:0], cells)[:cells]
	clear(m.floats[cells:])
	return m.floats[:cells], m.squares, m.floats[cells:]
}

func (s *Set) query(v []float32) query {
	q := query{set: s, v: v, norm: exactDot(v, v), scale: 1}
	length := math.Sqrt(q.norm)
	if spherical(s.Metric) {
		q.scale = 0
		if length > 0 {
			q.scale = 1 / length
		}
		q.norm = q.norm * q.scale * q.scale
	}
	q.slack = float64(s.Dims+8) * 0x1p-21 * length * q.scale * s.longest
	q.overflows = length > 1e18 || s.longest > 1e18
	return q
}

// squares returns the squared distance of each centroid, accurate to within q.slack.
func (q query) squares() []float64 {
	s := q.set
	dots, squares, padded := q.buffers(s.stride)
	copy(padded, q.v)
	distance.Dots(dots, padded, s.packed, s.stride)
	for i, d := range dots {
		squares[i] = q.norm - 2*q.scale*float64(d) + s.norms[i]
	}
	return squares
}

// exact returns the distance of the i-th centroid, with the same result on every machine.
func (q query) exact(i int) float64 {
	centroid := q.set.Cells[i].Centroid
	if spherical(q.set.Metric) {
		product := float64(2 * q.scale * exactDot(q.v, centroid))
		return math.Sqrt(max(0, float64(q.norm-product)+q.set.norms[i]))
	}
	sum := 0.0
	for j, x := range q.v {
		d := float64(x) - float64(centroid[j])
		sum += float64(d * d) // rounded here: no fused add
	}
	return math.Sqrt(sum)
}

// exactDot returns the inner product in float64, summed in order and without fused multiply-adds, so that it
// is the same on every machine. The product of two float32 is exact.
func exactDot(a, b []float32) float64 {
	sum := 0.0
	for i, x := range a {
		sum += float64(float64(x) * float64(b[i]))
	}
	return sum
}

// nthSmallest returns the n-th smallest value, n from 1 to their number.
func nthSmallest[F float32 | float64](values []F, n int) F {
	if n == len(values) {
		return slices.Max(values)
	}
	if n > 64 {
		sorted := slices.Clone(values)
		slices.Sort(sorted)
		return sorted[n-1]
	}
	smallest := make([]F, 0, 65) // ascending
	for _, v := range values {
		if len(smallest) == n && v >= smallest[n-1] {
			continue
		}
		at := len(smallest)
		for smallest = append(smallest, v); at > 0 && smallest[at-1] > v; at-- {
			smallest[at] = smallest[at-1]
		}
		smallest[at] = v
		smallest = smallest[:min(n, len(smallest))]
	}
	return smallest[n-1]
}

// Cell returns a cell by its id.
func (s *Set) Cell(id uint32) (Cell, bool) {
	i, ok := s.index(id)
	if !ok {
		return Cell{}, false
	}
	return s.Cells[i], true
}

func (s *Set) index(id uint32) (int, bool) {
	return slices.BinarySearchFunc(s.Cells, id, func(c Cell, id uint32) int { return cmp.Compare(c.ID, id) })
}
