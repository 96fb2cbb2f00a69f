package vecindex

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// ranked is a list and how promising it is.
type ranked struct {
	at     int     // in the view's lists
	rank   float64 // less is better; -infinity for lists without a centre
	square float32 // squared distance of the centre to the query
	dot    float32 // inner product of the two
	spread float32 // see spreadOf; by inner product only
	block  bool    // it stands for the lists of a block that are not ranked yet; at and rank are of their least bound
}

// ranking gives the lists in order, and sorts no more of them than are asked for.
type ranking struct{ heap []ranked }

// roughFrom is the number of elements in all centres from which they outgrow the processor's caches,
// so that a search ranks by the rough ones and reads only the nearest exactly.
const roughFrom = 1 << 16

// rank orders the lists with centres for the query.
func (s *search) rank() *ranking {
	v := s.v
	r := &s.order
	s.dots, s.squares, s.taken = grow(s.dots[:0], v.Lists()), grow(s.squares[:0], v.Lists()), grow(s.taken[:0], v.Lists())
	clear(s.taken)
	if len(v.exact) >= roughFrom && s.codes && v.c.Metric != distance.InnerProduct {
		s.rankRoughly()
	} else {
		r.heap = grow(r.heap[:0], v.Lists())
		distance.Dots(s.dots, s.rotated, v.exact, v.c.size)
		for i, dot := range s.dots {
			r.heap[i] = s.ranked(i, dot)
			s.squares[i] = r.heap[i].square
		}
	}
	for i := len(r.heap)/2 - 1; i >= 0; i-- {
		r.sink(i)
	}
	return r
}

// blockLists is how many consecutive lists share one place in the heap until their turn comes. Of
// thousands a search needs a few dozen, and a heap of all would cost more than their distances.
const blockLists = 64

// rankRoughly fills the heap with blocks, and with the lists that have no centre.
func (s *search) rankRoughly() {
	v, r := s.v, &s.order
	distance.SquaresAtLeast(s.squares, s.rotated, v.rough, v.scales, v.norms)
	r.heap = r.heap[:0]
	for i, bound := range s.squares {
		if s.dots[i] = float32(math.NaN()); bound != bound {
			r.heap = append(r.heap, s.refined(i))
		}
	}
	for first := 0; first < v.Lists(); first += blockLists {
		if block, ok := s.block(first); ok {
			r.heap = append(r.heap, block)
		}
	}
}

// block returns what stands in the heap for the block of the i-th list with a centre; ok is false if
// all its lists are ranked.
func (s *search) block(i int) (_ ranked, ok bool) {
	first := i - i%blockLists
	at, least := -1, float32(math.Inf(1))
	for j, bound := range s.squares[first:min(first+blockLists, len(s.squares))] {
		if bound < least && s.dots[first+j] != s.dots[first+j] {
			at, least = first+j, bound
		}
	}
	return ranked{at: at + int(FirstList), rank: float64(least), block: true}, at >= 0
}

// refined returns the exact rank of the i-th list with a centre.
func (s *search) refined(i int) ranked {
	if s.dots[i] != s.dots[i] {
		s.dots[i] = distance.Dot(s.rotated, s.v.centre(i+int(FirstList)))
	}
	at := s.ranked(i, s.dots[i])
	s.squares[i] = at.square
	return at
}

// ranked tells how promising the i-th list with a centre is, by the centre's inner product with
// the query.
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

// next takes the most promising list that is left for a search.
func (r *ranking) next(s *search) (ranked, bool) {
	for len(r.heap) > 0 && r.heap[0].block {
		i := r.pop().at - int(FirstList)
		r.push(s.refined(i))
		if rest, ok := s.block(i); ok {
			r.push(rest)
		}
	}
	if len(r.heap) == 0 {
		return ranked{}, false
	}
	return r.pop(), true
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

// beyond tells whether an exact search can do without a list.
func (s *search) beyond(l *list, at ranked) bool {
	return s.Effort == Exact && s.v.c.Metric != distance.InnerProduct && at.rank > -math.MaxFloat32 && s.outOfReach(l, at)
}

// outOfReach tells whether no row of a list can be near enough: its centre is farther away than the
// farthest row from there and the greatest distance that counts together.
func (s *search) outOfReach(l *list, at ranked) bool {
	away := math.Sqrt(max(0, float64(at.square-s.rounding(at))))
	return away > (math.Sqrt(l.widest)+math.Sqrt(max(0, s.reach())))*(1+1e-5)
}
