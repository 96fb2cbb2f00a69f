package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Sieve continues a search among rows that it has skipped because the view lacks their versions. It orders them by the
// codes in their entries, so that the caller reads only those that may change the result. It is for one goroutine.
type Sieve struct {
	s       *search
	waiting []bounded
	sorted  bool

	one    list // holds the code of the last entry
	bits   []uint64
	bounds [distance.CodeGroup]float32
}

// Sieve returns an empty sieve for the query of a search of this view, and its result.
func (v *View) Sieve(q Query, f Found) *Sieve {
	q.Effort, q.Bound = max(q.Effort, thorough), 0
	s := v.begin(q, nil)
	if f.hasRadius {
		s.worst = f.radius
	}
	for _, h := range f.Hits {
		s.nearest.add(topEntry{distance: h.Distance}, s.K)
	}
	return &Sieve{s: s}
}

// Add adds a row under a number of the caller's choice, below 2³¹. A row without an entry, or with one that the view cannot
// interpret, is never ruled out.
func (e *Sieve) Add(number int, entry []byte) {
	if b := boundedRow(e.bound(entry), number, false); !e.beyond(b) {
		e.waiting, e.sorted = append(e.waiting, b), false
	}
}

// Next removes the most promising row and returns its number. ok is false, and the sieve empty, if no row can change the result.
func (e *Sieve) Next() (number int, ok bool) {
	if !e.sorted {
		slices.Sort(e.waiting)
		e.sorted = true
	}
	if len(e.waiting) == 0 || e.beyond(e.waiting[0]) {
		e.waiting = nil
		return 0, false
	}
	number, e.waiting = e.waiting[0].row(), e.waiting[1:]
	return number, true
}

// Admit reports whether a row belongs to the result so far. It calls passes, the filter, unless the row's vector, which
// may be nil, is too far away. An admitted row helps to rule others out.
func (e *Sieve) Admit(vector []float32, passes func() (bool, error)) (bool, error) {
	s, d := e.s, math.NaN()
	if len(vector) == s.v.c.Dims {
		d = s.v.c.measure(s.Vector, vector)
	}
	if d > s.worst {
		return false, nil
	}
	if ok, err := passes(); !ok || err != nil || math.IsNaN(d) {
		return ok, err
	}
	if s.nearest.add(topEntry{distance: d}, s.K); len(s.nearest.heap) == s.K {
		s.worst = min(s.worst, s.nearest.heap[0].distance)
	}
	return true, nil
}

func (e *Sieve) beyond(b bounded) bool { return b.bound() > float64(e.s.codeLimit()) }

// bound returns a lower bound of the distance of an entry's row.
func (e *Sieve) bound(entry []byte) float32 {
	s, v := e.s, e.s.v
	number, k, ok := v.c.readEntryTo(e.bits[:0], entry)
	if !ok || number < FirstList || !s.codes {
		return -infinite
	}
	e.bits = k.bits
	at, known := v.position(number)
	if !known || !v.hasCentre(v.lists.at(at)) {
		return -infinite
	}
	dot := distance.Dot(s.rotated, v.centre(at))
	terms := s.codeQuery(ranked{at: at, square: max(0, v.squared(at-int(FirstList), s.rotated, s.square, dot)), dot: dot})
	e.one.encode(0, k)
	s.coded.Bounds(e.bounds[:1], e.one.codes, e.one.factors, terms)
	return e.bounds[0]
}
