// Package maxsim compares sets of vectors, as late-interaction models such as ColBERT produce them:
// exactly, and by the sketches that an index stores.
package maxsim

import (
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/types"
)

// Vectors returns the elements of an array of vectors that are not NULL.
func Vectors(array types.Value) [][]float32 {
	elems := array.AsArray().Elems
	out := make([][]float32, 0, len(elems))
	for _, e := range elems {
		if !e.IsNull() {
			out = append(out, e.AsVector())
		}
	}
	return out
}

// Fit reports whether there are vectors, and all have a length.
func Fit(vectors [][]float32, dims int) bool {
	return len(vectors) > 0 && !slices.ContainsFunc(vectors, func(v []float32) bool { return len(v) != dims })
}

// Query is a set of vectors of one length that is compared with many documents.
type Query struct {
	dims   int
	packed []float32
}

// NewQuery copies at least one vector.
func NewQuery(vectors [][]float32) Query { return Query{len(vectors[0]), slices.Concat(vectors...)} }

// Distance is the negated sum, over the query's vectors, of the greatest inner product with one of the
// document's. The document has at least one vector, and all have the query's length.
func (q Query) Distance(document [][]float32) float64 {
	n := len(q.packed) / q.dims
	buffer := make([]float32, 2*n)
	best, dots := buffer[:n], buffer[n:]
	distance.Dots(best, document[0], q.packed, q.dims)
	for _, v := range document[1:] {
		distance.Dots(dots, v, q.packed, q.dims)
		for i, d := range dots {
			if d > best[i] {
				best[i] = d
			}
		}
	}
	sum := 0.0
	for _, d := range best {
		sum -= float64(d)
	}
	return sum
}
