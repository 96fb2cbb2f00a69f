package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/vector/deferral"
)

// A search that is one of several, on different shards, need not read the candidates that the others' rows beat. It counts
// each such candidate as a hit at a standard deviation beyond its estimate, so that it visits about the lists that it would
// otherwise. Whatever those stand-ins rule out is farther than a deferred candidate, so the caller loses no row by them
// unless Found.Deferred contests its result.

// mayDefer reports whether deferring pays: the vectors exceed the cache, and reads have long been slow.
func (s *search) mayDefer() bool {
	return s.Rivals != nil && s.v.x.cache.budget.pace.dear.Load() && s.v.c.Order == Own && s.v.exceedsCache()
}

func (s *search) rule() deferral.Rule {
	return deferral.Rule{Sigmas: s.sigmas, Slack: float32(s.Slack)}
}

// isBeaten reports whether the search is to defer a candidate, whose row is r. With a slack, the rivals of each
// pass decide which rows are missed. The search then ignores which vectors and fine codes are cached, so that a repetition
// gets the same rivals, as the pages of a result need.
func (s *search) isBeaten(r *row, c bounded, margin float32) bool {
	return s.defers && (s.Slack > 0 || r.vector.Load() == nil) && math.Abs(c.bound()+float64(margin)) < math.MaxFloat32 &&
		s.rule().Beats(s.Rivals, deferral.Candidate{Bound: float32(c.bound()), Margin: margin})
}

// deferRow leaves a candidate unread, and notes it in Found.Deferred if it could be a hit.
func (s *search) deferRow(r *row, c bounded, margin float32) {
	if c.bound() > s.worst || !s.sees(r) || s.skip(r.detached()) {
		return
	}
	s.Deferred.Candidates = append(s.Deferred.Candidates, deferral.Candidate{Bound: float32(c.bound()), Margin: margin})
	if forecast := s.forecast(c, margin); forecast <= s.worst {
		s.countHit(topEntry{forecast, s.v.state.measured != 0 && r.since() > s.v.state.measured})
	}
}

// deferBeaten defers the beaten ones among the candidates of a list, and returns the others.
func (s *search) deferBeaten(l *list, at ranked, near []bounded) []bounded {
	weight := s.terms(at).Error
	return slices.DeleteFunc(near, func(c bounded) bool {
		r, margin := l.row(c.row()), weight**factorAt(l.factors, distance.FactorError, c.row())
		beaten := s.isBeaten(r, c, margin)
		if beaten {
			s.deferRow(r, c, margin)
		}
		return beaten
	})
}

// forecast returns the distance at which a search expects an unread candidate: a standard deviation beyond its estimate.
func (s *search) forecast(c bounded, margin float32) float64 {
	return c.bound() + float64(margin) + float64(margin/s.sigmas)
}

// reportedBeyond is how many deferred candidates a search reports beyond twice its K.
const reportedBeyond = 32

// reportDeferred completes Found.Deferred.
func (s *search) reportDeferred() {
	d := &s.Deferred
	d.Rule, d.Candidates = s.rule(), slices.DeleteFunc(d.Candidates, func(c deferral.Candidate) bool { return float64(c.Bound) > s.worst })
	d.Trim(2*s.K + reportedBeyond)
}
