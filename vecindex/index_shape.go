package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// Shape is what the vectors of an index have in common.
type Shape struct {
	Metric distance.Metric // of lists and codes: L2, InnerProduct or Cosine
	Order  Order
	Dims   int
}

// Order is the distance by which rows are found. Lists and codes serve any that is never less than
// their metric: a row that is too far away by them is so by the other.
type Order uint8

// Orders. Bits are vectors of zeros and ones.
const (
	Own     Order = iota // the metric itself
	Taxicab              // over L2, which is so much less that codes rule out few rows of a list
	Hamming              // over L2, of which it is the square
	Jaccard              // over Cosine
)

// ShapeFor gives the shape of an index for one of pgvector's distance operators.
func ShapeFor(op string, dims int) (Shape, error) {
	switch op {
	case "<+>":
		return Shape{distance.L2, Taxicab, dims}, nil
	case "<~>":
		return Shape{distance.L2, Hamming, dims}, nil
	case "<%>":
		return Shape{distance.Cosine, Jaccard, dims}, nil
	}
	metric, err := distance.Parse(op)
	return Shape{metric, Own, dims}, err
}

// Bits tells whether the vectors stand for bits.
func (s Shape) Bits() bool { return s.Order == Hamming || s.Order == Jaccard }

// measure is the distance by which hits are ordered: what codes bound, and rising with the true one.
func (s Shape) measure(q, v []float32) float64 {
	switch {
	case s.Order == Taxicab:
		return s.measured(distance.L1.Distance(q, v))
	case s.Order == Jaccard:
		ones := float64(distance.Dot(q, q) + distance.Dot(v, v))
		return distance.L2Squared.Distance(q, v) / ones
	case s.Metric == distance.L2:
		return distance.L2Squared.Distance(q, v)
	}
	return s.Metric.Distance(q, v)
}

// measured is what measure gives for vectors at a true distance. For Jaccard's that is Dice's, the
// share of all ones that have no partner: it equals the cosine distance where both have as many.
func (s Shape) measured(d float64) float64 {
	switch {
	case math.IsInf(d, 1) || s.Order == Hamming:
		return d
	case s.Order == Jaccard:
		return min(d, 1) / (2 - min(d, 1))
	case s.Metric == distance.L2:
		return d * max(d, 0)
	}
	return d
}
