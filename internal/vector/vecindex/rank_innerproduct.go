package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// By inner product the best rows need not be near the query: a long row wins in many directions, and
// long rows lie in wide lists. So a search judges a list by its centre and its spread together.
// The measure is the gap between the centre's product and that of the last hit, in units of the spread.
// It depends little on whether queries resemble the rows, and calibration tries several kinds.

const (
	// optimism is the share of a list's spread that counts towards its rank.
	optimism = 0.4
	// productUnit scales the efforts of inner-product indexes, so that they differ from those of earlier releases,
	// which are numbers of lists and all below leastProductEffort. Such a release reads a scaled effort as "all
	// lists".
	productUnit        = 1e9
	leastProductEffort = 1e6
)

// spreadOf returns the root mean square distance of the i-th list's rows from its centre, times the length of
// the query. It allows for rounding, so it is positive even for a list of equal rows.
func (s *search) spreadOf(i int) float32 {
	l := s.v.lists.at(i + int(FirstList))
	square := l.squares/float64(max(l.len(), 1)) + 1e-6*float64(s.v.norms[i])
	return s.length * float32(math.Sqrt(square))
}

// productDistance is search.listDistance for the inner product, for the i-th list in rank order with the given
// search.gap. Cubing the gap makes the result grow about as the number of lists does, as with the other metrics.
func productDistance(i int, gap float64) float64 {
	if !(gap > 0) {
		return leastProductEffort
	}
	root := math.Sqrt(float64(max(i, 0) + 1))
	return min(max(productUnit*gap*gap*gap*root*math.Sqrt(root), leastProductEffort), 1e30)
}

// gap returns by how many spreads a row's inner product must exceed its centre's to beat the last hit.
func (s *search) gap(at ranked) float64 { return (-s.worst - float64(at.dot)) / float64(at.spread) }

// minListDistance returns a lower bound on search.listDistance for the i-th list and all after it.
func (s *search) minListDistance(i int, at ranked) float64 {
	if s.v.c.Metric != distance.InnerProduct {
		return s.listDistance(i, at)
	}
	if !(at.rank > s.worst) {
		return 0
	}
	return productDistance(i, optimism+(at.rank-s.worst)/float64(s.widest))
}

// unpromising reports whether a search by inner product skips the i-th list in rank order, as too far for its
// effort. The search does not stop there, because a later list with a greater spread may still be near enough.
func (s *search) unpromising(i int, at ranked) bool {
	return s.v.c.Metric == distance.InnerProduct && at.rank > -math.MaxFloat32 && s.enoughAt(s.listDistance(i, at))
}

// countsLists reports whether an inner-product index has efforts that are numbers of lists, as an earlier release
// stored them. Such an index is treated as not calibrated.
func (v *View) countsLists() bool {
	e := v.state.Efforts
	return v.c.Metric == distance.InnerProduct && len(e) > 0 && e[0] > 0 && e[0] < leastProductEffort
}

// queryKind is how a calibration query is derived from a row.
type queryKind int

const (
	likeRows   queryKind = iota // the row itself
	difference                  // the row minus another: without the direction that all rows share
	opposite                    // the row negated: outside the data
	queryKinds
)

// query derives a query from a row's vector and that of another row.
func (k queryKind) query(row, other []float32) []float32 {
	if k == likeRows {
		return row
	}
	q := make([]float32, len(row))
	for i, x := range row {
		if q[i] = -x; k == difference {
			q[i] += other[i]
		}
	}
	return q
}
