package vectorpart

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/resource/throttle"
)

// exact finds true nearest neighbours within a sample, by brute force.
type exact struct {
	metric distance.Metric
	rows   [][]float32
	stride int
	packed []float32
	halves []float64 // half the squared length of each row
}

// newExact returns a brute-force searcher over a copy of the rows, which it normalizes for cosine distance.
func newExact(metric distance.Metric, rows [][]float32) *exact {
	e := &exact{metric: metric, rows: rows, stride: (len(rows[0]) + 7) &^ 7, halves: make([]float64, len(rows))}
	e.packed = make([]float32, len(rows)*e.stride)
	for i, row := range rows {
		packed := e.row(i)
		copy(packed, row)
		if metric == distance.Cosine && !distance.Normalize(packed) {
			e.halves[i] = math.Inf(1) // a zero row is nobody's neighbour
			continue
		}
		e.halves[i] = float64(distance.Dot(packed, packed)) / 2
	}
	return e
}

func (e *exact) row(i int) []float32 { return e.packed[i*e.stride : (i+1)*e.stride] }

// nearest returns, for each row in [from, to), the indexes of the k other rows nearest to it, nearest first.
func (e *exact) nearest(from, to, k int) [][]int32 {
	out := make([][]int32, to-from)
	workers := throttle.Workers(len(out)/16 + 1)
	optional.Parallel(workers, func(w int) {
		e.eachKeys(from+len(out)*w/workers, from+len(out)*(w+1)/workers, func(i int, keys []float64) {
			keys[i] = math.Inf(1)
			out[i-from] = smallest(keys, min(k, len(keys)-1))
		})
	})
	return out
}

// blockQueries is how many queries share one pass over the sample, which is bound by memory.
const blockQueries = 64

// eachKeys calls f for each row in [from, to), with sort keys that order all rows by their distance from it.
// f may modify the keys.
func (e *exact) eachKeys(from, to int, f func(i int, keys []float64)) {
	n := len(e.rows)
	keys, dots := make([]float64, n), make([]float32, blockQueries*n)
	for ; from < to; from += blockQueries {
		count := min(blockQueries, to-from)
		if e.metric != distance.L1 {
			distance.CrossDots(dots, e.packed[from*e.stride:][:count*e.stride], e.packed, e.stride)
		}
		for q := range count {
			e.keys(from+q, keys, dots[q*n:][:n])
			f(from+q, keys)
		}
	}
}

// keys computes the sort keys for row i from its inner products with all rows.
func (e *exact) keys(i int, keys []float64, dots []float32) {
	if e.metric == distance.L1 {
		for j := range keys {
			keys[j] = distance.L1.Distance(e.rows[i], e.rows[j])
		}
		return
	}
	for j, d := range dots {
		keys[j] = -float64(d)
		if e.metric != distance.InnerProduct {
			keys[j] += e.halves[j]
		}
	}
}

// smallest returns the indexes of the k smallest keys, smallest first, the
// lower index where keys are equal.
func smallest(keys []float64, k int) []int32 {
	best := make([]int32, 0, k+1)
	for i, key := range keys {
		if len(best) == k && (k == 0 || !distance.Less(key, keys[best[k-1]])) {
			continue
		}
		at, _ := slices.BinarySearchFunc(best, key, func(j int32, key float64) int {
			if distance.Less(key, keys[j]) {
				return 1
			}
			return -1
		})
		best = slices.Insert(best, at, int32(i))
		best = best[:min(k, len(best))]
	}
	return best
}
