package vecindex

import (
	"iter"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// sigmasCertain is the margin, in standard deviations of a code's error, of a bound that a search must be
// able to rely on. The rotation makes that error normal whatever the data, so such a bound fails less than
// once in 10¹¹ times.
const sigmasCertain = 7

// prefilter finds the centres that may be within a distance of a vector, without using the exact centres. To read a
// centre, here, is to compute a lower bound of its squared distance from its 8-bit quantized copy. If the index has
// a second level, the centres that its one-bit codes rule out need not be read.
type prefilter struct {
	centres *centres
	vector  []float32
	// squares has a lower bound of each centre's squared distance, which a caller may replace with the
	// exact one. It is NaN for a list without a centre, and infinite for a centre that is not read yet.
	squares []float32
	covered float32 // all centres within this squared distance are read
	read    int     // number of centres read

	coarse []float32 // in the level's order: the bounds by the codes; infinite once a centre is read
	mean   float64   // of the squared distances by the level

	places, passed []int32
	bounds         []float32
	coded          distance.CodeQuery
	gathered       centres // contiguous copies of some quantized centres, for the kernel
}

var infinite = float32(math.Inf(1))

// reset prepares the prefilter for a vector whose squared distances the caller writes to squares.
func (s *prefilter) reset(c *centres, vector []float32) {
	s.centres, s.vector, s.covered, s.read, s.mean = c, vector, infinite, 0, 0
	s.squares = grow(s.squares[:0], len(c.norms))
}

// release drops the references that would keep a version of the centres alive.
func (s *prefilter) release() { s.centres, s.vector = nil, nil }

// bound prepares the prefilter for a vector. It returns a lower bound of the squared distance to a centre that is
// probably among the nearest, for use as the first limit of within.
func (s *prefilter) bound(c *centres, vector []float32) (near float32) {
	if s.reset(c, vector); c.level == nil {
		return s.readRange(0, len(c.norms))
	}
	s.covered, s.squares[0] = -infinite, infinite
	for n := 1; n < len(s.squares); n *= 2 {
		copy(s.squares[n:], s.squares[:n])
	}
	for _, i := range c.level.unknown {
		s.squares[i] = float32(math.NaN())
	}
	return s.readSome(s.scanGroups(c.level))
}

// scanGroups fills s.coarse with lower bounds, by one-bit codes, of the squared distances to all grouped centres.
// It returns the indexes of a few promising centres: the one with the least bound in each group that is nearer than
// all groups before it.
func (s *prefilter) scanGroups(l *level) []int32 {
	s.coarse, s.passed = grow(s.coarse[:0], len(l.order)+distance.CodeGroup)[:0], s.passed[:0] // the kernel writes whole groups of codes
	nearest := math.Inf(1)
	for _, g := range l.groups {
		if len(g.members) == 0 {
			continue
		}
		square, bounds := distance.L2Squared.Distance(s.vector, g.centre), s.coarse[len(s.coarse):][:len(g.members)]
		s.coded.Set(s.vector, g.centre)
		s.coded.Bounds(bounds, g.coded.codes, g.coded.factors, distance.CodeTerms{
			Square: 1 - 1e-4, Base: float32(square * (1 - 1e-4)), Product: 2, Error: float32(2 * sigmasCertain * math.Sqrt(square)),
		})
		s.coarse = s.coarse[:len(s.coarse)+len(bounds)]
		s.mean += (square*float64(len(bounds)) + g.coded.squares) / float64(len(l.order))
		if square < nearest {
			nearest, s.passed = square, append(s.passed, g.members[leastAt(bounds)])
		}
	}
	return s.passed
}

// leastAt returns the index of the least of some numbers.
func leastAt(numbers []float32) (at int) {
	least := numbers[0]
	for i, x := range numbers {
		if x < least {
			at, least = i, x
		}
	}
	return at
}

// readRange bounds the distances of the centres in [first, end) by their quantized copies, and returns the
// least bound.
func (s *prefilter) readRange(first, end int) float32 {
	c := s.centres
	s.read += end - first
	return distance.SquaresAtLeast(s.squares[first:end], s.vector, c.rough[first*len(s.vector):], c.scales[first:], c.norms[first:])
}

// gatherBytes is how many bytes of quantized centres readSome copies at a time.
var gatherBytes = threshold.Of("vecindex.gatherBytes", 32<<10, 256, 4<<10)

// readSome is readRange for the centres with the given indexes.
func (s *prefilter) readSome(which []int32) (least float32) {
	const together = 4 // centres that the kernel takes at once
	c, g, size := s.centres, &s.gathered, len(s.vector)
	least, s.read = math.MaxFloat32, s.read+len(which)
	for part := range slices.Chunk(which, together*max(4, gatherBytes/size/together)) {
		n := (len(part) + together - 1) / together * together
		g.rough, g.scales, g.norms, s.bounds = grow(g.rough[:0], n*size), grow(g.scales[:0], n), grow(g.norms[:0], n), grow(s.bounds[:0], n)
		for _, i := range part {
			distance.Prefetch(&c.rough[int(i)*size], min(size, aheadBytes))
		}
		for at, i := range part {
			copy(g.rough[at*size:], c.rough[int(i)*size:][:size])
			g.scales[at], g.norms[at] = c.scales[i], c.norms[i]
		}
		distance.SquaresAtLeast(s.bounds, s.vector, g.rough, g.scales, g.norms)
		for at, i := range part {
			if s.squares[i] = s.bounds[at]; s.bounds[at] < least {
				least = s.bounds[at]
			}
		}
	}
	return least
}

// cover reads every centre that no earlier call has read, unless its one-bit code places it beyond the squared
// distance limit.
func (s *prefilter) cover(limit float32) {
	s.covered, s.passed = limit, distance.Within(s.passed, s.coarse, min(limit, math.MaxFloat32))
	for i, at := range s.passed {
		s.passed[i], s.coarse[at] = s.centres.level.order[at], infinite
	}
	s.readSome(s.passed)
}

// within returns the indexes in [first, end) of the centres whose squared distance from the vector may be at most
// limit, and of the lists that have no centre. The indexes ascend, and are valid until the next call.
func (s *prefilter) within(first, end int, limit float32) []int32 {
	switch {
	case !(limit > s.covered):
	case 16*(end-first) <= len(s.squares): // reading a short range is cheaper than cover with a high limit
		s.readRange(first, end)
	default:
		s.cover(limit)
	}
	s.places = distance.Within(s.places, s.squares[first:end], limit)
	for at := range s.places {
		s.places[at] += int32(first)
	}
	return s.places
}

// ascending yields, in index order, the indexes below end of the centres whose squared distance may be at most
// *limit. The caller lowers *limit as it finds near centres. They are examined in ranges of doubling length, so
// that most are tested against a limit that is already low.
func (s *prefilter) ascending(end int, limit *float32) iter.Seq[int] {
	return func(yield func(int) bool) {
		for first, last := 0, 16; first < end; first, last = last, 2*last {
			for _, i := range s.within(first, min(last, end), *limit) {
				if s.squares[i] <= *limit && !yield(int(i)) {
					return
				}
			}
		}
	}
}

// meanSquare estimates the mean squared distance of the centres.
func (s *prefilter) meanSquare() float64 {
	if s.covered < infinite {
		return s.mean
	}
	sum, count := 0.0, 0.0
	for _, square := range s.squares {
		if square >= 0 { // NaN for a list without a centre
			sum, count = sum+float64(square), count+1
		}
	}
	return sum / count
}
