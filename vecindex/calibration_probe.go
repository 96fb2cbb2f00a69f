package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// probe is a search for the neighbours of a row. It believes the codes.
type probe struct {
	*search
	kind    queryKind
	home    uint32           // the row's list, which it has looked at first: most neighbours are there
	sampled []*sampledSearch // for more neighbours than it looks for itself

	horizon float64 // it passes over lists of a greater rank
}

// sampledSearch is a search among one row in so many: its nearest lie where so many times as many of all rows
// do, and are found with far fewer comparisons. It goes by the bounds that its probe has computed.
type sampledSearch struct {
	*search
	every int
	next  int // place of its first row in the next list
}

// Thin searches.
const (
	sampledNeighbours = 20
	sampledProbes     = 100 // that have one of each kind, about
)

// samplingSteps are their kinds: among one row in how many they look.
var samplingSteps = []int{5, 50}

// probeBudget is by how many searches through all lists the index is measured.
func (v *View) probeBudget() int { return max(20, v.probeBudgetFor(v.Rows())) }

// probeBudgetFor is by how many searches of so many rows each it can be.
func (v *View) probeBudgetFor(rows int) int {
	codes := probeCodes
	if v.c.Order == Taxicab { // most rows are compared, which takes so much longer
		codes /= 50
	}
	return min(probes, codes/max(rows, 1))
}

// probing says for which rows there are searches.
type probing struct {
	every int    // one in so many
	from  uint64 // if it was written then or later
	turns int    // one search in so many has a thin one of each kind; 0: none
	mixed bool   // queries are of all kinds in turn, not only like the rows
	lists int    // each looks at so many lists, the nearest; 0: all
}

// probes begins searches for rows from all over the index.
func (v *View) probes(how probing, load Load) (out []probe, err error) {
	n, turns, memory := 0, how.turns, new(scratch) // they take turns
	every := max(1, how.every)
	var vectors [][]float32
	for i, l := range v.lists.from(int(FirstList)) {
		if n%every+l.len() < every {
			n += l.len()
			continue
		}
		if l, _, err = v.resident(l); err != nil {
			return nil, err
		}
		for _, r := range l.rows {
			if n++; n%every != 0 || r.created < how.from {
				continue
			}
			x, ok, err := v.vector(r, load)
			if err != nil {
				return nil, err
			}
			if !ok {
				continue
			}
			p := probe{home: l.number, horizon: math.Inf(1)}
			if how.mixed {
				vectors, p.kind = append(vectors, x), queryKind(len(out))%queryKinds
				x = p.kind.query(x, vectors[len(out)/2])
			}
			p.search = v.begin(Query{Vector: x, K: neighbours, At: Never - 1}, memory)
			p.excludeSelf, p.loadVersion, p.Hits = true, load, make([]Hit, 0, fewHits)
			for kind, every := range samplingSteps {
				if turns > 0 && (len(out)+kind)%turns == 0 {
					s := *p.search
					s.K, s.Hits = sampledNeighbours, make([]Hit, 0, fewHits)
					p.sampled = append(p.sampled, &sampledSearch{search: &s, every: every, next: len(out) / turns % every})
				}
			}
			if err := p.start(l, i); err != nil {
				return nil, err
			}
			if how.lists > 0 {
				p.horizon = p.rankOf(how.lists)
			}
			out = append(out, p)
		}
	}
	return out, nil
}

// rankOf returns the rank of the n-th most promising list, or of the last.
func (p probe) rankOf(n int) (rank float64) {
	order := p.rank()
	for range min(n, p.v.Lists()) {
		next, _ := order.next(p.search)
		rank = next.rank
	}
	return rank
}

// start goes through the row's own list, the i-th with a centre, and the plain one.
func (p probe) start(l *list, i int) error {
	if err := p.look(l, i); err != nil {
		return err
	}
	plain, err := p.resident(p.v.lists.at(int(Plain)))
	if err != nil {
		return err
	}
	p.far, p.bounds = 0, p.bounds[:0]
	if err := p.plain(plain); err != nil {
		return err
	}
	return p.follow(plain)
}

// look goes through the i-th list with a centre. Until it is known how far away the list is,
// its hits have its place.
func (p probe) look(l *list, i int) error {
	p.far, p.bounds = float64(i+int(FirstList)), p.bounds[:0]
	at := p.ranked(i, distance.Dot(p.rotated, p.v.centre(i+int(FirstList))))
	if at.rank > p.horizon {
		return nil
	}
	if err := p.visit(l, at); err != nil {
		return err
	}
	return p.follow(l)
}

// follow takes the thin searches through the list that the probe has just been through.
func (p probe) follow(l *list) error {
	for _, t := range p.sampled {
		near := p.near[:0]
		for ; t.next < len(l.rows); t.next += t.every {
			bound := float32(math.Inf(-1))
			if len(p.bounds) > 0 {
				bound = p.bounds[t.next]
			}
			if !(float64(bound) > t.worst) {
				near = append(near, boundedRow(bound, t.next, false))
			}
		}
		t.next, t.far, p.near = t.next-len(l.rows), p.far, near
		slices.Sort(near)
		if err := t.compare(l, near); err != nil {
			return err
		}
	}
	return nil
}

// reached tells for each of the limits how far away the lists of so many neighbours were, as seen from
// the last of them: nothing where the probe cannot tell. needed is how many lists it takes to find its own hits.
func (p probe) reached() (out [][]float64, needed int) {
	out = make([][]float64, len(limits))
	lists := listOrder{search: p.search, order: p.rank(), ranks: make([]int32, p.v.lists.len())}
	p.sortHits()
	for _, t := range p.sampled {
		t.sortHits()
	}
	for i, k := range limits {
		if hits := p.nearestOf(k); len(hits) > 0 {
			out[i] = lists.of(hits, k < neighbours)
		}
		if k <= p.K {
			needed = len(lists.lists)
		}
	}
	return out, needed
}

// nearestOf gives the hits that stand for the k nearest rows, if the probe has the search for that.
func (p probe) nearestOf(k int) []Hit {
	if k <= p.K {
		return withTies(p.Hits, k)
	}
	every := samplingSteps[slices.IndexFunc(samplingSteps, func(every int) bool { return k <= every*sampledNeighbours })]
	for _, t := range p.sampled {
		if t.every == every {
			return withTies(t.Hits, k/every)
		}
	}
	return nil
}

// withTies gives the first k of hits that are in order, and those as far away as the last of them.
func withTies(hits []Hit, k int) []Hit {
	for k < len(hits) && hits[k].Distance == hits[k-1].Distance {
		k++
	}
	return hits[:min(k, len(hits))]
}

// listOrder are the lists as a search comes to them. No more are ranked than it takes.
type listOrder struct {
	*search
	order *ranking
	lists []ranked // in order
	ranks []int32  // by the places of lists: which of those it is, from 1 on
}

// of gives how far away the lists of hits are, as seen from the last hit. With borders, those that a
// search comes to by a border ask for no effort.
func (s *listOrder) of(hits []Hit, borders bool) []float64 {
	s.worst = hits[len(hits)-1].Distance
	reach := s.reach()
	if !(reach > 0) {
		return nil
	}
	out := make([]float64, len(hits))
	for i, h := range hits {
		if h.far == 0 { // from the plain list
			continue
		}
		turn := s.rankAt(int(h.far))
		if at := s.lists[turn]; !borders || !s.nearBoundary(at, s.lists[0]) {
			out[i] = s.listDistance(turn, at) / reach
		}
	}
	return out
}

// rankAt tells how many lists come before the one at a place.
func (s *listOrder) rankAt(place int) int {
	for s.ranks[place] == 0 {
		next, _ := s.order.next(s.search)
		s.lists = append(s.lists, next)
		s.ranks[next.at] = int32(len(s.lists))
	}
	return int(s.ranks[place]) - 1
}
