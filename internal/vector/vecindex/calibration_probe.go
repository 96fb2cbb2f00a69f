package vecindex

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// probe is a calibration search for the neighbours of a row. It takes its hits for the true neighbours, although it
// rules rows out by the bounds of their codes.
type probe struct {
	*search
	kind    queryKind
	home    uint32           // the row's list, which it visits first because most neighbours are there
	sampled []*sampledSearch // estimate the effort for more neighbours than the probe finds

	horizon float64 // it passes over lists of a greater rank
}

// sampledSearch is a search among every n-th row. Its k nearest are about as far away as the k×n nearest of
// all rows, and take far fewer comparisons to find. It reuses the bounds that its probe has computed.
type sampledSearch struct {
	*search
	every int
	next  int // position of its first row in the next list
}

// Sizes of sampled searches.
const (
	sampledNeighbours = 20
	sampledProbes     = 100 // roughly how many probes run a sampled search, for each of samplingSteps
)

// samplingSteps lists the strides of sampled searches: a search with stride n examines every n-th row.
var samplingSteps = []int{5, 50}

// probeBudget returns how many full probes, which scan all lists, a calibration runs.
func (v *View) probeBudget() int { return max(20, v.probeBudgetFor(v.Rows())) }

// probeBudgetFor returns how many probes a calibration can afford if each scans the given number of rows.
func (v *View) probeBudgetFor(rows int) int {
	codes := probeCodes
	if v.c.Order == Taxicab { // most rows are compared, which takes so much longer
		codes /= 50
	}
	return min(probes, codes/max(rows, 1))
}

// probing selects the rows that become probes, and how those search.
type probing struct {
	every int    // every n-th row
	from  uint64 // if it was written then or later
	turns int    // one probe in this many has a sampled search of each kind; 0: none
	mixed bool   // queries are of all kinds in turn, not only like the rows
	lists int    // each visits only this many nearest lists; 0: all
}

// probes returns a probe for each row that how selects, spread evenly over the index. Each probe has already
// visited its row's list and the plain list.
func (v *View) probes(how probing, load Load) (out []probe, err error) {
	n, turns, memory := 0, how.turns, new(scratch) // the probes run one at a time and share it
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

// start visits the probe's own list, which is the i-th with a centre, and the plain list.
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

// look visits l, the i-th list with a centre, unless its rank exceeds p.horizon. The hits from l carry the list's
// position in Hit.far, since its listDistance is not known yet.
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

// follow runs the probe's sampled searches over the list that it has just visited.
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

// reached returns, for each k in limits, the effort that a search needs to find each of the probe's k nearest rows,
// or nil if the probe has no hits to represent those. needed is the number of lists that a search must visit to
// find the probe's own hits.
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

// nearestOf returns the hits that represent the k nearest rows: the probe's own, or those of a sampled
// search. It returns nil if the probe has no suitable one.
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

// withTies returns the first k of the sorted hits, and any that tie with the last of those.
func withTies(hits []Hit, k int) []Hit {
	for k < len(hits) && hits[k].Distance == hits[k-1].Distance {
		k++
	}
	return hits[:min(k, len(hits))]
}

// listOrder is the order in which a search would visit the lists. It ranks them on demand.
type listOrder struct {
	*search
	order *ranking
	lists []ranked // in order
	ranks []int32  // by position in the view: 1 + the index in lists, or 0
}

// of returns, for each of a probe's sorted hits, the least effort at which a search visits the hit's list: that
// list's listDistance divided by the reach of the last hit. If borders is set, a list that searchBoundaries would
// visit anyway needs an effort of 0. It returns nil if the reach is 0.
func (s *listOrder) of(hits []Hit, borders bool) []float64 {
	s.worst = hits[len(hits)-1].Distance
	reach := s.reach()
	if !(reach > 0) {
		return nil
	}
	out := make([]float64, len(hits))
	for i, h := range hits {
		if h.far == 0 || !s.v.hasCentre(s.v.lists.at(int(h.far))) { // from a list that every search visits
			continue
		}
		turn := s.rankAt(int(h.far))
		if at := s.lists[turn]; !borders || !s.nearBoundary(at, s.lists[0]) {
			out[i] = s.listDistance(turn, at) / reach
		}
	}
	return out
}

// rankAt returns how many lists that count a search visits before the one at a position.
func (s *listOrder) rankAt(place int) int {
	for s.ranks[place] == 0 {
		next, _ := s.order.next(s.search)
		if len(s.lists) == 0 || s.lists[len(s.lists)-1].counts(s.v.lists.at(s.lists[len(s.lists)-1].at)) {
			s.lists = append(s.lists, next)
		} else { // it takes the rank of a list that does not count
			s.lists[len(s.lists)-1] = next
		}
		s.ranks[next.at] = int32(len(s.lists))
	}
	return int(s.ranks[place]) - 1
}
