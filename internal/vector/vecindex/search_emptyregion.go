package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// Efforts are calibrated with the index's own rows as queries, so they assume that a query has
// neighbours in the lists nearest to it. A query in an empty region has none, as after its topic was
// deleted: many lists are then about equally far, and the effort ends the search too early. The
// hits show this, by being much farther from the query than from the centres of their lists. Such
// a search continues through every list that may still hold a nearer row.

// sparse is the threshold for an empty region: a query is in one if its last hit's squared distance exceeds sparse
// times the mean squared distance of rows from their centre. For two rows of one list that ratio is at most about
// 2.
const sparse = 2.5

// noteHits records that l has yielded hits. It raises s.dense, the squared distance of the last hit beyond which
// the query is in an empty region, to suit the spread of l's rows.
func (s *search) noteHits(l *list) { s.dense = max(s.dense, sparse*l.squares/float64(l.len())) }

// inEmptyRegion reports whether the hits are too far for the calibrated effort to hold. A filter thins out
// the rows everywhere, which filterFactor allows for. An inner-product search needs no such rule: its gaps
// shrink with its last hit.
func (s *search) inEmptyRegion() bool {
	return s.Effort > 0 && s.codes && s.v.c.Metric != distance.InnerProduct &&
		(s.euclidean() > s.dense*s.filterFactor() || s.lacksContrast() || s.excludesNeighbours())
}

// excludesNeighbours reports whether the filter has rejected whole lists near the query, and passed most rows of the
// others. It then empties the query's region instead of thinning out all rows, however near the hits are.
func (s *search) excludesNeighbours() bool { return s.barred > s.K && s.refused-s.barred < s.passed }

// flat is the threshold of lacksContrast for the product of two ratios: the last hit's squared distance over the
// mean squared distance of rows from their centre, and over the query's mean squared distance from all centres.
// Ordinary queries of embeddings mostly stay below 1.5.
const flat = 1.65

// lacksContrast reports whether the last hit is hardly nearer than an average centre. That detects an empty
// region among lists that mix several small topics, which are so wide that a hit of the wrong topic stays
// below the ratio sparse.
func (s *search) lacksContrast() bool {
	fewer := math.Pow(min(1, float64(s.K)/neighbours), 0.2) // the last of fewer hits is nearer
	return s.euclidean()*s.euclidean() > fewer*flat*(s.dense/sparse)*s.prefilter.meanSquare()
}

// euclidean estimates the squared Euclidean distance of the last hit, as lists measure it.
func (s *search) euclidean() float64 {
	if s.v.c.Order == Taxicab { // for a difference that is spread over the dimensions
		return s.reach() * math.Pi / 2 / float64(s.v.c.Dims)
	}
	return s.reach()
}

// remaining visits next and all lists after it, except those that are unlikely to hold a nearer row.
func (s *search) remaining(next ranked, order *ranking) error {
	for ok := true; ok; next, ok = order.next(s) {
		if l := s.v.lists.at(next.at); l.len() > 0 && s.mayHoldNearer(l, next) {
			s.states[next.at-int(FirstList)].taken = true
			if err := s.checkAndVisit(l, next); err != nil {
				return err
			}
		}
	}
	return nil
}

// mayHoldNearer estimates whether a row of a list can be nearer than the last hit. In many dimensions a row's
// offset from its centre is almost orthogonal to the query's. The estimate assumes that their cosine is at most
// four standard deviations, 4/√d, where d is capped at 64 because rows seldom span more dimensions. If a
// filter excludes the neighbours, all hits are among the few rows that lean furthest towards the query, so d is capped at 50.
func (s *search) mayHoldNearer(l *list, at ranked) bool {
	spanned := 64
	if s.excludesNeighbours() {
		spanned = 50
	}
	cosine, radius := min(1, 4/math.Sqrt(float64(min(s.v.c.Dims, spanned)))), math.Sqrt(l.widest)
	away := math.Sqrt(float64(at.square))
	offset := min(radius, cosine*away) // of the row that comes nearest
	return away*away+offset*offset-2*cosine*away*offset <= s.euclidean()
}
