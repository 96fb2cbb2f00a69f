package vecindex

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// measure finds out how far searches have to go, by searches for rows of the index. They all
// look at one list and then at the next: codes that are not in memory are read twice, however
// many searches there are, and none but one list's have to be there.
func (v *View) measure(load Load) (Work, bool, error) {
	probes, err := v.probes(load)
	if err != nil {
		return Work{}, false, err
	}
	for i, l := range v.lists.from(int(FirstList)) {
		if len(l.rows) == 0 {
			continue
		}
		if l, _, err = v.coded(l); err != nil {
			return Work{}, false, err
		}
		for _, p := range probes {
			if p.home != l.number {
				if err := p.look(l, i); err != nil {
					return Work{}, false, err
				}
			}
		}
	}
	var reached [][]float64
	for _, p := range probes {
		if far := p.reached(); len(far) > 0 {
			reached = append(reached, far)
		}
	}
	state := State{Ready: v.state.Ready, Next: v.state.Next, Rows: uint64(v.Rows()), Reviewed: v.state.Reviewed}
	state.Efforts = efforts(reached)
	state.Recall = recallAt(reached, state.Efforts[slices.Index(Targets, UsualTarget)])
	return Work{What: "measure", Ops: []Op{{Key: StateKey(), Value: state.Append(nil)}}}, true, nil
}

// efforts gives the effort for each target, of how far away the neighbours of each search were. A
// recall counts with the lower end of its confidence interval: other searches are to find as much.
func efforts(reached [][]float64) []float32 {
	type neighbour struct {
		far    float64
		search int
	}
	var seen []neighbour
	for i, far := range reached {
		for _, f := range far {
			seen = append(seen, neighbour{f, i})
		}
	}
	slices.SortFunc(seen, func(a, b neighbour) int { return cmp.Compare(a.far, b.far) })
	out := make([]float32, len(Targets))
	found, n := make([]float64, len(reached)), float64(len(reached)) // found has the recall of each search
	at, mean, squares := 0, 0.0, 0.0
	for _, s := range seen {
		share := 1 / float64(len(reached[s.search]))
		mean += share / n
		squares += share * (2*found[s.search] + share) / n
		found[s.search] += share
		recall := mean - certain*math.Sqrt(max(0, squares-mean*mean)/n)
		for at < len(Targets) && recall >= Targets[at]+(1-Targets[at])*0.15 { // a little more, for what the codes lose
			out[at] = float32(s.far * 1.0001)
			at++
		}
	}
	return out
}

// recallAt is the mean share of their neighbours that searches find with an effort.
func recallAt(reached [][]float64, effort float32) (recall float32) {
	sum := 0.0
	for _, far := range reached {
		found := 0
		for _, f := range far {
			if f <= float64(effort) {
				found++
			}
		}
		sum += float64(found) / float64(len(far))
	}
	return float32(sum / float64(max(1, len(reached))))
}

// probe is a search for the neighbours of a row. It believes the codes.
type probe struct {
	*search
	home uint32 // the row's list, which it has looked at first: most neighbours are there
}

// probes begins searches for rows from all over the index.
func (v *View) probes(load Load) (out []probe, err error) {
	rows := v.Rows()
	codes := int(probeCodes)
	if v.c.Order == Taxicab { // most rows are compared, which takes so much longer
		codes /= 50
	}
	every := max(1, rows/max(20, min(probes, codes/max(rows, 1))))
	n, memory := 0, new(scratch) // they take turns
	for i, l := range v.lists.from(int(FirstList)) {
		for _, r := range l.rows {
			if n++; n%every != 0 {
				continue
			}
			x, ok, err := v.vector(r, load)
			if err != nil {
				return nil, err
			}
			if !ok {
				continue
			}
			p := probe{home: l.number, search: v.begin(Query{Vector: x, K: neighbours, At: Never - 1}, memory)}
			p.others, p.since = true, load
			if err := p.look(l, i); err != nil {
				return nil, err
			}
			if err := p.plain(v.lists.at(int(Plain))); err != nil {
				return nil, err
			}
			out = append(out, p)
		}
	}
	return out, nil
}

// look goes through the i-th list with a centre. Until it is known how far away the list is,
// its hits have its place.
func (p probe) look(l *list, i int) error {
	p.far = float64(i + int(FirstList))
	dot := distance.Dot(p.rotated, p.v.centre(i+int(FirstList)))
	err := p.visit(l, p.ranked(i, dot))
	p.far = 0
	return err
}

// reached tells how far away the lists of the neighbours were, as seen from the last of them.
func (p probe) reached() (out []float64) {
	if p.settle(); len(p.Hits) == 0 {
		return nil
	}
	p.worst = p.Hits[len(p.Hits)-1].Distance
	reach := p.reach()
	if !(reach > 0) {
		return nil
	}
	left := map[int]int{} // hits by the places of their lists
	for _, h := range p.Hits {
		left[int(h.far)]++
	}
	add := func(place int, far float64) {
		for range left[place] {
			out = append(out, far/reach)
		}
		delete(left, place)
	}
	add(0, 0) // from the plain list
	order := p.rank()
	for i := 0; len(left) > 0; i++ {
		next, ok := order.next()
		if !ok {
			break
		}
		add(next.at, p.distant(i, next))
	}
	return out
}
