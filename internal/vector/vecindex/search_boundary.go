package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// The calibrated effort holds for typical rows, which are in their nearest list and about as far from their
// neighbours as from that list's centre. Two kinds of rows differ:
//   - Rows of a dense cluster are so near one another that every other centre seems far away, though the
//     boundary between two lists may run through the cluster.
//   - Rows that were placed before a nearer list was made stay in their list until they are reassigned, or
//     for good if a review has missed them or their transaction ended after it.
//
// One invariant holds for every row: its list was the nearest open one when it was placed. Centres do not move,
// list numbers only grow and no list is reopened, so no open list with a lower number is nearer to the row than its
// own. Of the open lists with lower numbers, the one nearest to the query is a list's rival. The list has no row on
// the rival's side of their boundary, the plane halfway between their centres. Among reviewed lists, hardly any row
// is beyond the boundary with any other.

const (
	// denseRatio is the ratio of the last hit's squared distance to that of a centre, below which the hits
	// are in a dense cluster.
	denseRatio = 0.4
	// boundaryShare is how far a search looks across a boundary, as a share of the last hit's distance for
	// each standard deviation that it allows for. A neighbour is seldom straight across.
	boundaryShare = 1 / sigmasMax
)

// searchBoundaries visits the lists that the effort has excluded, but that may have near rows because the
// query is on their side of a boundary, or close to it.
func (s *search) searchBoundaries() error {
	reviewed, _ := s.v.position(max(s.v.state.Reviewed, FirstList))
	known := noRival // the nearest open list among the reviewed ones
	for i := range s.prefilter.ascending(reviewed-int(FirstList), &known.square) {
		if s.isNearerOpen(i, known) {
			known = s.refined(i)
		}
	}
	older := noRival // the nearest open list among those before the current one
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

// noRival stands for the rival of a list that has none. It is farther than any list.
var noRival = ranked{at: int(FirstList), square: math.MaxFloat32}

// isNearerOpen reports whether the i-th list with a centre is open, and nearer to the query than other.
func (s *search) isNearerOpen(i int, other ranked) bool {
	return s.prefilter.squares[i] < other.square && s.v.lists.at(i+int(FirstList)).open && s.refined(i).square < other.square
}

// limit returns the squared distance from the query to a centre beyond which searchBoundaries can skip that
// centre's list, provided that the list's rival is no farther than the given one.
func (s *search) limit(rival ranked) float32 {
	away := math.Sqrt(float64(rival.square)) + 2*s.margin(rival)
	return float32(min(away*away*(1+3*roundingShareMax), math.MaxFloat32))
}

// roundingShareMax is the greatest rounding error of a squared distance from a centre, as a share of it.
const roundingShareMax = 1e-5 / cancelled

// roundingBound bounds the rounding error of a centre's squared distance, even if that was computed directly
// from the vectors.
func (s *search) roundingBound(at ranked) float32 {
	return min(s.rounding(at), roundingShareMax*at.square)
}

// mayHaveQuery reports whether l may have a row whose vector equals the query: the query is on l's side of the
// boundary with rival, and some row may be as far from l's centre as the query is. The test depends neither on
// reviews nor on estimates from codes.
func (s *search) mayHaveQuery(l *list, at, rival ranked) bool {
	low, high := at.square-s.roundingBound(at), at.square+s.roundingBound(at)
	return !(low-s.roundingBound(rival) > rival.square) && float64(low) <= l.widest && l.mayHaveSquare(low, high)
}

// mayHaveSquare is hasSquare for a list that may be evicted.
func (l *list) mayHaveSquare(low, high float32) bool {
	if l.compact == nil || len(l.rows) > 0 {
		return l.evicted || l.hasSquare(low, high)
	}
	for i := range l.compact.rows {
		if square := *factorAt(l.compact.factors, distance.FactorSquare, i); square == 0 || square <= high && square >= low {
			return true
		}
	}
	return false
}

// hasSquare reports whether any row's squared distance from the centre is in [low, high].
func (l *list) hasSquare(low, high float32) bool {
	for i, r := range l.rows {
		square := float32(0)
		if l.codes != nil { // the factors are contiguous in memory
			square = *factorAt(l.factors, distance.FactorSquare, i)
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

// nearBoundary reports whether the query is on a list's side of its boundary with another list, or within the
// margin of it. It is false for the inner product, whose best rows need not be the nearest.
func (s *search) nearBoundary(at, other ranked) bool {
	if s.v.c.Metric == distance.InnerProduct {
		return false
	}
	gap, margin := float64(at.square-other.square), s.margin(other)
	return gap <= 0 || margin > 0 && gap <= 2*margin*distance.L2.Distance(s.v.centre(at.at), s.v.centre(other.at))
}

// margin returns how far a search looks across the boundaries of a list. It is 0 unless the hits are in a
// dense cluster.
func (s *search) margin(at ranked) float64 {
	reach := s.euclidean()
	if s.v.c.Metric == distance.InnerProduct || !(reach > 0 && reach < denseRatio*float64(at.square)) {
		return 0
	}
	return boundaryShare * float64(s.sigmas) * math.Sqrt(reach)
}
