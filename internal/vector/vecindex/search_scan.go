package vecindex

import (
	"math"
	"slices"
	"unsafe"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// scan searches one list: it filters the rows by their codes, and compares the candidates in the order of
// their bounds. The first hits rule out most others, so of many candidates it sorts only the best at first.
func (s *search) scan(l *list, at ranked) error {
	near := s.filterByCodes(l, at)
	if s.defers {
		near = s.deferBeaten(l, at, near)
	}
	if first := s.K + aheadRows; s.K <= foremostMax && len(near) > 2*first {
		partialSort(near, first)
		if err := s.compare(l, near[:first]); err != nil {
			return err
		}
		near = slices.DeleteFunc(near[first:], func(b bounded) bool { return b.bound() > s.worst })
	}
	slices.Sort(near)
	return s.compare(l, near)
}

// foremostMax is the greatest K for which partialSort is faster than a full sort.
var foremostMax = threshold.Of("vecindex.foremostMax", 50, 1, 8)

// partialSort moves the n least candidates to the front, in order.
func partialSort(near []bounded, n int) {
	slices.Sort(near[:n])
	for i := n; i < len(near); i++ {
		b := near[i]
		if b >= near[n-1] {
			continue
		}
		near[i] = near[n-1]
		at := n - 1
		for ; at > 0 && near[at-1] > b; at-- {
			near[at] = near[at-1]
		}
		near[at] = b
	}
}

// compare computes the exact distances of sorted candidates, until their bounds exceed the last hit's.
//
// Most of its time would be spent on cache misses, since a list, a row and its vector are separate
// allocations. So it prefetches all rows at once, and each vector a few rows ahead.
func (s *search) compare(l *list, near []bounded) error {
	for _, b := range near {
		distance.Prefetch(l.rows[b.row()], int(unsafe.Sizeof(row{})))
	}
	fetched := 0
	bytes := min(4*s.v.c.Dims, aheadBytes)
	for i, b := range near {
		if b.bound() > s.worst {
			break
		}
		for ; fetched < min(i+aheadRows, len(near)) && near[fetched].bound() <= s.worst; fetched++ {
			if v := l.row(near[fetched].row()).vector.Load(); v != nil {
				distance.Prefetch(v, bytes)
			}
		}
		if err := s.countRow(); err != nil {
			return err
		}
		if err := s.consider(l, b.row(), b.accepted()); err != nil {
			return err
		}
	}
	return nil
}

// A search prefetches aheadRows vectors ahead, and aheadBytes of each. The processor's prefetcher gets the
// rest.
const (
	aheadRows  = 6
	aheadBytes = 1024
)

// filterByCodes returns the candidates of a list: the rows whose bounds do not exceed the distance of the last hit.
// It omits those known to fail the filter, unless Found.Refused may need them.
func (s *search) filterByCodes(l *list, at ranked) []bounded {
	if capacity := inGroups(len(l.rows)); cap(s.bounds) < capacity {
		s.bounds = make([]float32, 2*capacity)
	}
	s.bounds = s.bounds[:len(l.rows)]
	places := s.nearRows(l, at)
	s.near = slices.Grow(s.near[:0], len(places))
	out, bounds := s.near, s.bounds
	for _, i := range places {
		known, holds := false, false
		if s.Memo != nil {
			known, holds = s.memoized(s.memoID(l, int(i)))
		}
		if !known || holds || s.wantsRefused(bounds[i]) {
			out = append(out, boundedRow(bounds[i], int(i), holds))
		}
	}
	return out
}

// nearRows returns the positions of the rows whose bounds do not exceed the distance of the last hit. It
// writes the bounds of all rows of l to s.bounds.
func (s *search) nearRows(l *list, at ranked) []int32 {
	n := len(l.rows)
	if s.Memo != nil && n > 0 {
		distance.Prefetch(&l.ids[0], min(4*n, aheadBytes))
	}
	distance.Prefetch(unsafe.SliceData(l.codes), min(8*len(l.codes), 2*aheadBytes))
	distance.Prefetch(unsafe.SliceData(l.factors), min(4*len(l.factors), aheadBytes))
	s.Codes += n
	s.coded.Bounds(s.bounds, l.codes, l.factors, s.codeQuery(at))
	s.places = distance.Within(s.places, s.bounds, s.codeLimit())
	return s.places
}

// codeQuery sets s.coded for the codes of a list, and returns their terms.
func (s *search) codeQuery(at ranked) distance.CodeTerms {
	if s.v.c.Metric != distance.InnerProduct { // for that metric, begin has set it once for all lists
		s.coded.Set(s.rotated, s.v.centre(at.at))
	}
	return s.terms(at)
}

// codeLimit returns the greatest code bound with which a row is still a candidate.
func (s *search) codeLimit() float32 { return math.Nextafter32(float32(s.worst), infinite) }

// bounded is a candidate row, packed to sort by the lower bound of its distance: 32 bits of bound, 31 of
// position in its list, and one that says that it is known to pass the filter.
type bounded uint64

func boundedRow(bound float32, row int, accepted bool) bounded {
	if bound != bound { // it rules nothing out
		bound = float32(math.Inf(-1))
	}
	bits := math.Float32bits(bound)
	b := bounded(bits^(uint32(int32(bits)>>31)|1<<31))<<32 | bounded(row)<<1
	if accepted {
		b |= 1
	}
	return b
}

func (b bounded) bound() float64 {
	bits := uint32(b >> 32)
	return float64(math.Float32frombits(bits ^ (^uint32(int32(bits)>>31) | 1<<31)))
}

func (b bounded) row() int { return int(uint32(b) >> 1) }

func (b bounded) withRow(row int) bounded { return b>>32<<32 | bounded(row)<<1 | b&1 }

func (b bounded) accepted() bool { return b&1 != 0 }
