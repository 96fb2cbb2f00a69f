package vecindex

import (
	"maps"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// Limits of one step of a review.
var (
	reviewRows  = threshold.Of("vecindex.reviewRows", 20_000, 128, 2<<10)          // vectors that are looked at
	reviewCodes = threshold.Of("vecindex.reviewCodes", 100_000_000, 4<<10, 64<<10) // codes that are compared with a new centre
)

// review returns the next step that reassigns rows to a nearer list which was made after they were placed. A
// split moves only the rows of its own list, but the new centres may also be the nearest for rows of adjacent
// lists, and a search for their neighbours would miss them (LIRE, arXiv 2410.14452).
//
// A row's code bounds its distance from a new centre, so few vectors are read. About one in forty of the rows
// that are barely nearer to a new centre may be missed.
func (x *Index) review(v *View, load Load) (Work, bool, error) {
	at := &x.reviewing
	if at.upto <= v.state.Reviewed { // the review of another node has come further meanwhile
		at.next = 0
	}
	if at.next == 0 {
		if v.state.Reviewed >= v.state.Next {
			return Work{}, false, nil
		}
		at.upto, at.next, at.reach = v.state.Next, FirstList, nil
	}
	w := Work{What: "review"}
	if at.reach == nil {
		at.reach = map[uint32]float32{}
	}
	r := reviewer{v: v, load: load, reach: at.reach, rotated: make([]float32, v.c.size)}
	r.first, _ = v.position(max(v.state.Reviewed, FirstList))
	r.last, _ = v.position(at.upto)
	r.centres = make([][]float32, r.last-r.first)
	from, _ := v.position(at.next)
	for _, l := range v.lists.from(from) {
		at.next = l.number
		if len(w.Ops) >= moveRows || r.compared >= reviewRows || r.codes >= reviewCodes {
			return w, true, nil
		}
		if !l.open || !v.hasCentre(l) {
			continue
		}
		ops, err := r.reassignRows(l)
		if err != nil {
			return Work{}, false, err
		}
		w.Ops = append(w.Ops, ops...)
	}
	state := v.state
	state.Reviewed = at.upto
	w.Ops = append(w.Ops, Op{Key: StateKey(), Value: state.Append(nil)})
	at.next = 0
	maps.DeleteFunc(x.turns.lastSibling, func(_, last uint32) bool { return last < at.upto })
	return w, true, nil
}

// reviewer compares rows with the centres of new lists.
type reviewer struct {
	v           *View
	load        Load
	reach       map[uint32]float32 // see Index.reviewing
	first, last int                // positions of the new lists: [first, last)
	codes       int                // that were compared with a new centre
	compared    int                // rows whose vectors were compared

	dots, bounds, rotated []float32
	centres               [][]float32 // of the new lists, unrotated; each is nil until needed
	near                  []ranked    // new lists that may be nearer for rows of the current list
	places                []int32
	coded                 distance.CodeQuery
	unsorted, candidates  []moveCandidate
	rows                  []*row // of the candidates
}

// moveCandidate packs a row's position in its list, in the high half, with the position of a new list that
// may be nearer.
type moveCandidate uint64

func (s moveCandidate) row() int  { return int(s >> 32) }
func (s moveCandidate) list() int { return int(uint32(s)) }

// reassignRows returns new entries for the rows of l that are nearer to a new list.
func (r *reviewer) reassignRows(l *list) (ops []Op, err error) {
	if r.neighbours(l); len(r.near) == 0 {
		return nil, nil
	}
	if l, _, err = r.v.coded(l); err != nil {
		return nil, err
	}
	r.findCandidates(l)
	for _, s := range r.candidates {
		distance.Prefetch(l.rows[s.row()], 1)
	}
	r.rows = r.rows[:0]
	for _, s := range r.candidates {
		r.rows = append(r.rows, l.rows[s.row()])
		distance.Prefetch(l.rows[s.row()].vector.Load(), 4*r.v.c.Dims)
	}
	rest := r.candidates
	for row := range r.v.prefetching(slices.Compact(r.rows)) {
		n := 1
		for n < len(rest) && rest[n].row() == rest[0].row() {
			n++
		}
		own := rest[:n]
		rest = rest[n:]
		vector, ok, err := r.v.vector(row, r.load)
		if err != nil {
			return nil, err
		}
		if r.compared++; !ok || !r.nearer(vector, own, row.square) || !r.v.c.rotate(r.rotated, vector) {
			continue
		}
		if at, _ := r.v.nearest(r.rotated); at >= 0 && r.v.lists.at(at).number != l.number {
			ops = append(ops, Op{Key: []byte(row.key), Value: r.v.entryIn(at, r.rotated), Time: row.created})
		}
	}
	return ops, nil
}

// neighbours sets r.near to the new lists that may be nearer for a row of l. A row at distance d from its
// centre cannot be nearer to a centre more than 2d away from that one. Nor is it nearer to a list that was opened
// before or with its own, since it was placed among those.
func (r *reviewer) neighbours(l *list) {
	v, size := r.v, r.v.c.size
	own, _ := v.position(l.number)
	from, to := r.first-int(FirstList), r.last-int(FirstList)
	r.dots = grow(r.dots[:0], to-from)
	distance.Dots(r.dots, v.centre(own), v.exact[from*size:to*size], size)
	r.near = r.near[:0]
	placedAmong := max(l.number, v.x.turns.lastSibling[l.number])
	for i, dot := range r.dots {
		if o := v.lists.at(r.first + i); o.number <= placedAmong || !o.open {
			continue
		}
		square := v.squared(from+i, v.centre(own), v.norms[own-int(FirstList)], dot)
		if float64(square)*(1-1e-4) <= 4*l.widest && square <= r.reachOf(r.first+i) {
			r.near = append(r.near, ranked{at: r.first + i, square: square})
		}
	}
}

// reviewedLists is the number of lists around a new centre whose rows a review checks. In many dimensions the strict
// bound excludes hardly any list, and a review would scan the whole index for each split.
const reviewedLists = 128

// reachOf returns the squared distance from the centre of a new list within which reviewedLists others lie.
func (r *reviewer) reachOf(at int) float32 {
	v, number := r.v, r.v.lists.at(at).number
	if len(v.norms) <= reviewedLists {
		return infinite
	}
	if reach, known := r.reach[number]; known {
		return reach
	}
	squares := make([]float32, len(v.norms))
	distance.Dots(squares, v.centre(at), v.exact, v.c.size)
	for i, dot := range squares {
		if squares[i] = v.squared(i, v.centre(at), v.norms[at-int(FirstList)], dot); squares[i] != squares[i] { // no centre
			squares[i] = infinite
		}
	}
	slices.Sort(squares)
	r.reach[number] = squares[reviewedLists]
	return squares[reviewedLists]
}

// findCandidates sets r.candidates to the pairs of a row of l and a list in r.near that, by the row's code, may be
// nearer to the row than l is. They are sorted by row.
func (r *reviewer) findCandidates(l *list) {
	own, _ := r.v.position(l.number)
	r.bounds = grow(r.bounds[:0], inGroups(len(l.rows)))[:len(l.rows)]
	r.codes += len(r.near) * len(l.rows)
	r.unsorted = r.unsorted[:0]
	for _, c := range r.near {
		r.coded.Set(r.v.centre(c.at), r.v.centre(own))
		r.coded.Bounds(r.bounds, l.codes, l.factors, distance.CodeTerms{ // how much farther than the own centre, squared
			Base: c.square * (1 - 1e-4), Product: 2,
			Error: 2 * sigmasMin * float32(math.Sqrt(float64(c.square))),
		})
		r.places = distance.Within(r.places, r.bounds, 0)
		for _, i := range r.places {
			r.unsorted = append(r.unsorted, moveCandidate(i)<<32|moveCandidate(c.at))
		}
	}
	r.sort(len(l.rows))
}

// sort orders r.unsorted by row into r.candidates, with a counting sort.
func (r *reviewer) sort(rows int) {
	ends := append(r.places[:0], make([]int32, rows+1)...)
	for _, s := range r.unsorted {
		ends[s.row()+1]++
	}
	for i := range rows {
		ends[i+1] += ends[i]
	}
	r.places, r.candidates = ends, append(r.candidates[:0], r.unsorted...)
	for _, s := range r.unsorted {
		r.candidates[ends[s.row()]] = s
		ends[s.row()]++
	}
}

// nearer reports whether a vector's squared distance from the centre of any of the lists is below square. It
// unrotates the few centres instead of rotating the many rows.
func (r *reviewer) nearer(vector []float32, lists []moveCandidate, square float32) bool {
	if r.v.c.Metric == distance.Cosine {
		if vector = append(r.rotated[:0], vector...); !distance.Normalize(vector) {
			return false
		}
	}
	return slices.ContainsFunc(lists, func(s moveCandidate) bool {
		centre := &r.centres[s.list()-r.first]
		if *centre == nil {
			*centre = r.v.c.unrotate(r.v.centre(s.list()))
		}
		return distance.L2Squared.Distance(vector, *centre) < float64(square)
	})
}
