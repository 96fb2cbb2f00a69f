package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// ranked is a list with its rank for a query.
type ranked struct {
	at     int     // in the view's lists
	rank   float64 // less is better; -infinity for lists without a centre
	square float32 // squared distance of the centre to the query
	dot    float32 // inner product of the two
	spread float32 // see spreadOf; by inner product only
	bound  bool    // rank is only a lower bound, and nothing else but at is set
}

// counts reports whether the ranked list l counts towards the effort of a search. Lists that are empty or lack a centre come and
// go with splits, and would make a search stop earlier than its calibration expects.
func (at ranked) counts(l *list) bool { return l.len() > 0 && at.rank > -math.MaxFloat32 }

// ranking yields the lists in the order of their ranks, and sorts no more than are asked for. A search needs
// a few dozen of thousands, so the heap has only those that may be within a limit, which grows.
type ranking struct {
	heap  []ranked
	limit float32 // of the squared distance; MaxFloat32 once the heap has had all lists
}

// listState is a search's progress with one list that has a centre.
type listState struct {
	refined bool // scratch.dots has the product with its centre, and the prefilter the exact distance
	queued  bool // it has entered the ranking's heap
	taken   bool // the search has visited it or ruled it out

	prefetched bool // see prefetchLists
}

// roughFrom is the total size of the centres (lists × dimensions) from which they outgrow the processor's caches. A
// search then ranks them with the prefilter, and reads only the nearest exactly.
var roughFrom = threshold.Of("vecindex.roughFrom", 1<<16, 16, 1<<10)

// rank returns the ranking of the lists with centres for the query.
func (s *search) rank() *ranking {
	v, r := s.v, &s.order
	s.dots, s.states, r.heap = grow(s.dots[:0], v.Lists()), grow(s.states[:0], v.Lists()), r.heap[:0]
	if (len(v.exact) >= roughFrom || v.level != nil) && s.codes && v.c.Metric != distance.InnerProduct {
		clear(s.states)
		r.admit(s, s.prefilter.bound(&v.centres, s.rotated))
		return r
	}
	s.prefilter.reset(&v.centres, s.rotated)
	r.heap, r.limit = grow(r.heap, v.Lists()), math.MaxFloat32
	distance.Dots(s.dots, s.rotated, v.exact, v.c.size)
	for i, dot := range s.dots {
		r.heap[i] = s.ranked(i, dot)
		s.prefilter.squares[i], s.states[i] = r.heap[i].square, listState{refined: true, queued: true}
	}
	for i := len(r.heap)/2 - 1; i >= 0; i-- {
		r.sink(i)
	}
	return r
}

// admit raises r.limit to limit, and adds to the heap the lists whose centres may be within that squared distance.
func (r *ranking) admit(s *search, limit float32) {
	r.limit = limit
	for _, i := range s.prefilter.within(0, s.v.Lists(), limit) {
		if s.states[i].queued {
			continue
		}
		bound := s.prefilter.squares[i]
		if s.states[i].queued = true; bound != bound {
			r.push(s.refined(int(i)))
		} else {
			r.push(ranked{at: int(i) + int(FirstList), rank: float64(bound), bound: true})
		}
	}
}

// refined returns the exact rank of the i-th list with a centre, which the prefilter must have yielded.
func (s *search) refined(i int) ranked {
	if !s.states[i].refined {
		s.dots[i], s.states[i].refined = distance.Dot(s.rotated, s.v.centre(i+int(FirstList))), true
	}
	at := s.ranked(i, s.dots[i])
	s.prefilter.squares[i] = at.square
	return at
}

// ranked computes the rank of the i-th list with a centre, from the centre's inner product with the query.
func (s *search) ranked(i int, dot float32) ranked {
	v := s.v
	square := max(0, v.squared(i, s.rotated, s.square, dot))
	x := ranked{at: i + int(FirstList), rank: float64(square), square: square, dot: dot}
	if v.c.Metric == distance.InnerProduct {
		x.spread = s.spreadOf(i)
		if x.rank = -float64(dot + optimism*x.spread); x.spread > s.widest {
			s.widest = x.spread
		}
	}
	if v.norms[i] != v.norms[i] {
		x.rank = math.Inf(-1)
	}
	return x
}

// limitGrowth is the factor by which a ranking's limit grows, at first.
const limitGrowth = 1.1

// next removes and returns the most promising remaining list.
func (r *ranking) next(s *search) (ranked, bool) {
	for growth := limitGrowth; ; {
		switch {
		case r.limit < math.MaxFloat32 && (len(r.heap) == 0 || r.heap[0].rank > float64(r.limit)):
			least := 1e-3*float64(s.square) + 1e-30 // bounds are too imprecise below this
			r.admit(s, float32(min(max(float64(r.limit), least)*growth, math.MaxFloat32)))
			growth *= growth
		case len(r.heap) == 0:
			return ranked{}, false
		case r.heap[0].bound:
			r.push(s.refined(r.pop().at - int(FirstList)))
		default:
			return r.pop(), true
		}
	}
}

func (r *ranking) pop() ranked {
	top, last := r.heap[0], len(r.heap)-1
	r.heap[0], r.heap = r.heap[last], r.heap[:last]
	r.sink(0)
	return top
}

func (r *ranking) push(x ranked) {
	i := len(r.heap)
	for r.heap = append(r.heap, x); i > 0 && x.rank < r.heap[(i-1)/2].rank; i = (i - 1) / 2 {
		r.heap[i] = r.heap[(i-1)/2]
	}
	r.heap[i] = x
}

func (r *ranking) sink(i int) {
	for {
		child := 2*i + 1
		if child >= len(r.heap) {
			return
		}
		if child+1 < len(r.heap) && r.heap[child+1].rank < r.heap[child].rank {
			child++
		}
		if r.heap[i].rank <= r.heap[child].rank {
			return
		}
		r.heap[i], r.heap[child] = r.heap[child], r.heap[i]
		i = child
	}
}

// beyond reports whether an exact search can skip a list because the triangle inequality rules out all its rows. It
// is false for approximate searches, for the inner product, and for a list without a centre.
func (s *search) beyond(l *list, at ranked) bool {
	return s.Effort == Exact && s.v.c.Metric != distance.InnerProduct && at.rank > -math.MaxFloat32 && s.outOfReach(l, at)
}

// outOfReach reports whether the triangle inequality rules out all rows of a list: its centre is farther from
// the query than the list's radius plus the distance of the last hit.
func (s *search) outOfReach(l *list, at ranked) bool {
	away := math.Sqrt(max(0, float64(at.square-s.rounding(at))))
	return away > (math.Sqrt(l.widest)+math.Sqrt(max(0, s.reach())))*(1+1e-5)
}
