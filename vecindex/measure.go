package vecindex

import (
	"cmp"
	"math"
	"slices"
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
	reached := make([][][]float64, len(limits))
	for _, p := range probes {
		for i, far := range p.reached() {
			if len(far) > 0 {
				reached[i] = append(reached[i], far)
			}
		}
	}
	state := State{Ready: v.state.Ready, Next: v.state.Next, Rows: uint64(v.Rows()), Reviewed: v.state.Reviewed}
	for _, far := range reached {
		state.Efforts = append(state.Efforts, efforts(far)...)
	}
	usual := slices.Index(limits, neighbours)
	state.Recall = recallAt(reached[usual], state.effortsFor(usual)[slices.Index(Targets, UsualTarget)])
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
