package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// Shape has the parameters of an index: its metric, result order and dimensions.
type Shape struct {
	Metric distance.Metric // of lists and codes: L2, InnerProduct or Cosine
	Order  Order
	Dims   int
}

// Order is the distance by which results are ordered. Lists and codes can serve any distance that is never
// less than their metric, since a row that the metric rules out is also too far by that distance.
type Order uint8

// The orders. Hamming and Jaccard treat bit strings as vectors of zeros and ones.
const (
	Own     Order = iota // the metric itself
	Taxicab              // L1, with L2 lists; L2 is so much less that codes rule out few rows of a list
	Hamming              // with L2 lists; it is the square of L2
	Jaccard              // with Cosine lists
)

// ShapeFor returns the shape of an index for one of pgvector's distance operators.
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

// Bits reports whether the vectors represent bit strings.
func (s Shape) Bits() bool { return s.Order == Hamming || s.Order == Jaccard }

// measure returns the distance between two vectors on the scale of Hit.Distance, which the codes bound. It grows
// with the distance that the index's operator returns: for L2, it is the square.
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

// measured converts a distance as the index's operator returns it to the scale of measure. For Jaccard that is the
// Dice distance: the share of both vectors' set bits that the other vector lacks. It equals the cosine distance if
// both have equally many set bits.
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
