package vecindex

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// calibrate measures the effort that each recall target needs, by searching for rows of the index. It returns
// the step that stores the result.
func (v *View) calibrate(load Load) (Work, bool, error) {
	count := v.probeBudget()
	how := probing{every: v.Rows() / count, turns: max(1, count/sampledProbes), mixed: v.c.Metric == distance.InnerProduct}
	if how.mixed && how.turns%int(queryKinds) == 0 { // so that each kind gets sampled searches
		how.turns--
	}
	var found findings
	err := found.add(v, how, load)
	if more, ok := v.extraProbes(how, count, found.lists); ok && err == nil {
		err = found.add(v, more, load)
	}
	if err != nil {
		return Work{}, false, err
	}
	kinds := found.reached
	state := State{Ready: v.state.Ready, Next: v.state.Next, Rows: uint64(v.Rows()), Reviewed: v.state.Reviewed}
	state.Efforts = make([]float32, len(limits)*len(Targets))
	for kind, reached := range kinds { // the hardest kind decides
		for i, far := range reached {
			own := state.effortsFor(i)
			for j, effort := range effortsForCrowded(far, found.room[kind][i]) {
				own[j] = max(own[j], effort)
			}
		}
	}
	usual := slices.Index(limits, neighbours)
	state.Recall = recallAt(kinds[likeRows][usual], state.effortsFor(usual)[slices.Index(Targets, UsualTarget)])
	return Work{What: "measure", Ops: []Op{{Key: StateKey(), Value: state.Append(nil)}}}, true, nil
}

// extraProbes plans cheaper, additional probes for an index so large that only a few probes can scan all lists,
// which would leave its efforts imprecise. first and count describe those full probes, and needed is the most lists
// that any of them needed. Each extra probe visits twice that many, and at least furtherLists. ok is false if there
// are none to run.
func (v *View) extraProbes(first probing, count, needed int) (_ probing, ok bool) {
	lists := max(2*needed, furtherLists)
	more := min(probes-count, v.probeBudgetFor(lists*v.Rows()/v.Lists()))
	return probing{every: v.Rows() / max(more, 1), mixed: first.mixed, lists: lists}, more > 0 && lists < v.Lists()
}

// validationProbes is roughly the number of searches for new rows by which the efforts are validated.
const validationProbes = 100

// writeMark is a point in time since calibration: the number of versions written by then, and the commit time
// of the last.
type writeMark struct {
	changed int
	newest  uint64
}

// effortsSuffice reports whether the current efforts reach their recall targets in probes for the rows written
// since a mark. It also returns false if it cannot run enough probes to tell. The check takes an eighth of the time
// of a calibration, which would run hardly more probes for those rows.
func (v *View) effortsSuffice(since writeMark, load Load) (bool, error) {
	if v.probeBudget() < 3*validationProbes {
		return false, nil
	}
	recent := probing{every: (v.changed - since.changed) / validationProbes, from: max(v.state.measured, since.newest) + 1}
	var found findings
	err := found.add(v, recent, load)
	reached, usual := found.reached[likeRows], slices.Index(limits, neighbours)
	if err != nil || len(reached[usual]) < validationProbes/2 {
		return false, err
	}
	for _, target := range []float64{UsualTarget, 0.99} {
		effort := v.state.effortsFor(usual)[slices.Index(Targets, target)]
		if float64(recallAt(reached[usual], effort)) < target-0.005 {
			return false, nil
		}
	}
	return true, nil
}

// findings are the results of probes.
type findings struct {
	reached [queryKinds][][][]float64 // by kind, limit and probe: the effort that each neighbour needed
	room    [queryKinds][][]float64   // by kind, limit and probe: see probe.room
	lists   int                       // the most that a search has needed for ten neighbours
}

// add runs the probes that how selects, and records their results. All probes visit one list before any goes to the
// next, so evicted codes are read at most twice however many probes there are, and only one list's codes need to be
// in memory.
func (f *findings) add(v *View, how probing, load Load) error {
	shared := sharedLoads{load: load, vectors: map[string][]float32{}}
	probes, err := v.probes(how, shared.get)
	if err != nil {
		return err
	}
	for i, l := range v.lists.from(int(FirstList)) {
		if l.len() == 0 {
			continue
		}
		if l, _, err = v.coded(l); err != nil {
			return err
		}
		clear(shared.vectors)
		for _, p := range probes {
			if p.home != l.number {
				if err := p.look(l, i); err != nil {
					return err
				}
			}
		}
	}
	for kind, byLimit := range f.reached {
		if byLimit == nil {
			f.reached[kind] = make([][][]float64, len(limits))
			f.room[kind] = make([][]float64, len(limits))
		}
	}
	for _, p := range probes {
		reached, needed := p.reached()
		f.lists = max(f.lists, needed)
		room := p.room()
		for i, far := range reached {
			if len(far) > 0 {
				f.reached[p.kind][i] = append(f.reached[p.kind][i], far)
				f.room[p.kind][i] = append(f.room[p.kind][i], room[i])
			}
		}
	}
	return nil
}

// sharedLoads memoizes the vectors of the list that the probes are visiting, so that each vector is read once even
// if the cache is full. The row's key suffices as the map key, because a view has one live version of each row.
type sharedLoads struct {
	load    Load
	vectors map[string][]float32
}

// sharedFloats bounds the memory of sharedLoads.
var sharedFloats = threshold.Of("vecindex.sharedFloats", 2<<20, 1<<10, 16<<10)

func (s sharedLoads) get(key string, since uint64) ([]float32, bool, error) {
	if v, ok := s.vectors[key]; ok {
		return v, true, nil
	}
	v, ok, err := s.load(key, since)
	if ok && err == nil {
		if len(s.vectors)*len(v) >= sharedFloats {
			clear(s.vectors)
		}
		s.vectors[key] = v
	}
	return v, ok, err
}

// efforts returns the effort for each of Targets, given the effort at which each search would have found each
// of its neighbours. It uses the lower end of the recall's confidence interval, so that other searches reach
// the target too.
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
		recall := mean - confidenceErrors*math.Sqrt(max(0, squares-mean*mean)/n)
		for at < len(Targets) && recall >= Targets[at]+(1-Targets[at])*0.15 { // a little more, for what the codes lose
			out[at] = float32(s.far * 1.0001)
			at++
		}
	}
	return out
}

// recallAt returns the mean recall of the searches in reached at an effort.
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
