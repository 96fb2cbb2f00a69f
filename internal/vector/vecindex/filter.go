package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// memoized looks up a row id in the memo: known reports whether the filter's result is recorded, and holds whether
// the row passes. It counts the result in the search's tally.
func (s *search) memoized(id uint32) (known, holds bool) {
	known, holds = s.Memo.get(id)
	if holds {
		s.passed++
		s.KnownPassed++
	} else if known {
		s.refused++
		s.KnownRefused++
	}
	return known, holds
}

// evaluate reports whether a hit passes the filter, and records the result in the memo under the row's id.
func (s *search) evaluate(h Hit, id uint32) (ok bool, err error) {
	if known, holds := s.Memo.get(id); known && !holds && s.Refusals > 0 { // only its distance was wanted
		s.rejects.add(topEntry{distance: h.Distance}, s.Refusals)
		return false, nil
	}
	if s.asked++; s.Most > 0 && s.asked > s.Most {
		return false, ErrMany
	}
	if ok, err = s.Rows.Accept(h); err != nil {
		return false, err
	}
	if s.Memo.set(id, ok); ok {
		s.passed++
		return true, nil
	}
	if s.refused++; s.Refusals > 0 {
		s.rejects.add(topEntry{distance: h.Distance}, s.Refusals)
	}
	return false, nil
}

// wantsRefused reports whether a rejected row with a lower bound on its distance may belong in Found.Refused.
func (s *search) wantsRefused(bound float32) bool {
	return s.Refusals > 0 && (len(s.rejects.heap) < s.Refusals || !(float64(bound) > s.rejects.heap[0].distance))
}

// refusedDistances returns Found.Refused.
func (s *search) refusedDistances() (out []float64) {
	for _, p := range s.rejects.heap {
		if s.v.c.Metric == distance.L2 {
			p.distance = math.Sqrt(p.distance)
		}
		out = append(out, p.distance)
	}
	return out
}
