package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// An effort knows the usual row, which lies in its nearest list and about as far from its neighbours
// as from that list's centre. Two kinds of rows are not so:
//
//   - Those of a crowd are so near one another that every other centre seems far away, though the
//     border between two lists may run right through them.
//   - Those that were placed before a nearer list was made: until they are moved, or for good if a
//     review has passed over them or their transaction ended after it.
//
// What holds of every row is this: its list was the nearest open one when it was placed. Centres do
// not move, numbers only grow and no list is opened again, so no open list with a lower number is
// nearer to it than its own. The nearest of those is a list's rival, and the list has no row beyond
// their border. Among lists that are reviewed, hardly any row is beyond the border with any other.

const (
	// denseRatio is the part of the squared distance from a centre below which hits are in a crowd.
	denseRatio = 0.4
	// boundaryShare is which part of the way to the last hit a search looks over a border, for each standard
	// deviation that it allows for: a neighbour seldom lies straight across.
	boundaryShare = 1 / sigmasMax
)

// searchBoundaries goes through the lists that are too far away by the effort, and may have near rows all
// the same.
func (s *search) searchBoundaries() error {
	reviewed, _ := s.v.position(max(s.v.state.Reviewed, FirstList))
	known := noRival // the nearest open list of those that are reviewed
	for i := range s.prefilter.ascending(reviewed-int(FirstList), &known.square) {
		if s.isNearerOpen(i, known) {
			known = s.refined(i)
		}
	}
	older := noRival // and of those before the one at hand
	limit := s.limit(older)
	for i := range s.prefilter.ascending(s.v.Lists(), &limit) {
		at := s.refined(i)
		if at.square > limit {
			continue
		}
		l, rival := s.v.lists.at(at.at), older
		if at.at < reviewed && l.open {
			rival = known
		}
		if !s.states[i].taken && l.len() > 0 && (s.mayHaveQuery(l, at, older) || !s.outOfReach(l, at) && s.nearBoundary(at, rival)) {
			if err := s.checkAndVisit(l, at); err != nil {
				return err
			}
		}
		if s.isNearerOpen(i, older) {
			older, limit = at, s.limit(at)
		}
	}
	return nil
}

// noRival is the rival of a list that has none.
var noRival = ranked{at: int(FirstList), square: math.MaxFloat32}

// isNearerOpen tells whether the i-th list with a centre is open, and nearer than another.
func (s *search) isNearerOpen(i int, other ranked) bool {
	return s.prefilter.squares[i] < other.square && s.v.lists.at(i+int(FirstList)).open && s.refined(i).square < other.square
}

// limit is a squared distance beyond which no list is of use that has this rival, or a nearer one.
func (s *search) limit(rival ranked) float32 {
	away := math.Sqrt(float64(rival.square)) + 2*s.margin(rival)
	return float32(min(away*away*(1+3*roundingShareMax), math.MaxFloat32))
}

// roundingShareMax is the greatest part of a squared distance from a centre that rounding may be.
const roundingShareMax = 1e-5 / cancelled

// roundingBound bounds the error of that distance, also where it is computed from the vectors.
func (s *search) roundingBound(at ranked) float32 {
	return min(s.rounding(at), roundingShareMax*at.square)
}

// mayHaveQuery tells whether the query may be the vector of a row of a list: it is on this side of
// the border, and a row is just as far from the centre. This rests on no review and no estimate.
func (s *search) mayHaveQuery(l *list, at, rival ranked) bool {
	low, high := at.square-s.roundingBound(at), at.square+s.roundingBound(at)
	return !(low-s.roundingBound(rival) > rival.square) && float64(low) <= l.widest && (l.evicted || l.hasSquare(low, high))
}

// hasSquare tells whether a row's squared distance from the centre is within a range.
func (l *list) hasSquare(low, high float32) bool {
	const group = distance.CodeGroup
	for i, r := range l.rows {
		square := float32(0)
		if l.codes != nil { // there they lie together
			square = l.factors[(i/group*int(distance.Factors)+int(distance.FactorSquare))*group+i%group]
		}
		if square == 0 { // the row may lack its code
			square = r.square
		}
		if square <= high && square >= low {
			return true
		}
	}
	return false
}

// nearBoundary tells whether the query is on a list's side of the border with another, or near that.
// The inner product knows no borders: the best rows need not be the nearest.
func (s *search) nearBoundary(at, other ranked) bool {
	if s.v.c.Metric == distance.InnerProduct {
		return false
	}
	gap, margin := float64(at.square-other.square), s.margin(other)
	return gap <= 0 || margin > 0 && gap <= 2*margin*distance.L2.Distance(s.v.centre(at.at), s.v.centre(other.at))
}

// margin is how far over the borders of a list a search looks: not at all unless it is in a crowd.
func (s *search) margin(at ranked) float64 {
	reach := s.euclidean()
	if s.v.c.Metric == distance.InnerProduct || !(reach > 0 && reach < denseRatio*float64(at.square)) {
		return 0
	}
	return boundaryShare * float64(s.sigmas) * math.Sqrt(reach)
}
