package vectorpart

import (
	"math"
	"slices"
)

// One threshold for all queries holds a target on the mean: the easy ones make up for the hard, and a
// kind of rows whose queries are all hard stays far below it. So queries are divided into strata by how
// hard they look, and each stratum has a threshold of its own, some steps from the common one.

// hardness is how little centroids and landmarks say of a query, from 0 to about 1: how outlying it is,
// times its distance from the nearest landmark over that from the last one blended.
func hardness(q queryView, variance float64) float64 {
	last := q.marks[len(q.marks)-1].Distance
	if x := outlying(q.near, variance) * q.marks[0].Distance / last; x < math.MaxFloat32 {
		return x
	}
	return 0
}

// strata are the greatest hardness of each stratum but the last, ascending; none: all queries are one.
type strata []float64

func (s strata) of(hardness float64) int {
	i, _ := slices.BinarySearch(s, hardness)
	return i
}

// noStratum has the common threshold.
const noStratum = -1

func (p *Partitioner) stratum(c *Coverage, q queryView) int {
	if p.validating {
		return noStratum
	}
	return c.strata.of(hardness(q, p.variance))
}

// stratumEnds are the shares of the queries at which strata end at first. The hard ones differ most.
var stratumEnds = []float64{0.3, 0.55, 0.75, 0.87, 0.94}

// stratumLeast is how many held-out queries a stratum has at least.
const stratumLeast = 30

// stratify divides the trials. Three rounds of k-means draw the ends into the gaps between kinds: a few
// hard queries among many easy ones would be made up for again.
func stratify(trials []trial, variance float64) (s strata) {
	n := len(trials)
	if n < 10*stratumLeast {
		return nil
	}
	all, sums := make([]float64, n), make([]float64, n+1)
	for i, t := range trials {
		all[i] = hardness(t.queryView, variance)
	}
	sorted := slices.Sorted(slices.Values(all))
	for i, x := range sorted {
		sums[i+1] = sums[i] + x
	}
	ends, least := []int{0}, max(n/25, stratumLeast)
	for _, share := range stratumEnds {
		ends = append(ends, int(share*float64(n)))
	}
	ends = append(ends, n)
	mean := func(i int) float64 { return (sums[ends[i+1]] - sums[ends[i]]) / float64(ends[i+1]-ends[i]) }
	for range 3 {
		for i := len(stratumEnds); i > 0; i-- {
			end, _ := slices.BinarySearch(sorted, (mean(i-1)+mean(i))/2)
			ends[i] = min(max(end, ends[i-1]+least), ends[i+1]-least)
		}
	}
	for _, end := range ends[1 : len(ends)-1] {
		s = append(s, (sorted[end-1]+sorted[end])/2)
	}
	s = slices.Compact(s)
	for i, x := range all {
		trials[i].stratum = s.of(x)
	}
	return s
}

// outcome is what some held-out queries found of their k nearest rows.
type outcome struct {
	queries             float64
	recall, error, cost series // the mean, its standard error, and the shards or cells asked
}

// series has a number for each threshold. Between these steps it goes straight.
type series []float64

func (s series) at(step float64) float64 {
	i := min(int(step), len(s)-2)
	return between(s[i], s[i+1], step-float64(i))
}

// reach gives the first step at which recall, less some standard errors, is as wanted; else the last.
func (o outcome) reach(recall, errors float64) (step float64, ok bool) {
	last := 0.0
	for i := range o.recall {
		switch r := o.recall[i] - errors*o.error[i]; {
		case !(r >= recall):
			last = r
		case i == 0:
			return 0, true
		default:
			return float64(i-1) + (recall-last)/(r-last), true
		}
	}
	return float64(len(o.recall) - 1), false
}

const (
	// margin is the standard errors by which held-out queries must pass a target.
	margin = 3
	// doubt is those by which a stratum must miss it, and slack, to be helped at any price.
	doubt = 2
	// evenPrice is how many more shards may be asked for the other strata to pass it.
	evenPrice = 0.03
	// A table has kinds that differ much if that help costs more than unevenPrice, or if a stratum misses
	// unevenJump times as much as the one before. There all strata pass the target, whatever it costs.
	unevenPrice, unevenJump = 0.1, 5
)

// shifts gives curve.shifts for what all queries found, and those of each stratum.
func shifts(all outcome, each []outcome) []float32 {
	out := make([]float32, len(each)*len(thresholds))
	for i, missed := range thresholds {
		if common, ok := all.reach(1-missed, margin); ok {
			for s, step := range balanceStrata(all, each, 1-missed, common) {
				out[s*len(thresholds)+i] = float32(step - common)
			}
		}
	}
	return out
}

// balanceStrata gives the step of each stratum for a target that all together pass at the common one: the strata
// are as sure to pass it as the price allows. Their mean stays, and half a standard error is added, since
// steps that are fitted to some queries flatter these.
func balanceStrata(all outcome, each []outcome, target, common float64) []float64 {
	steps, mean := make([]float64, len(each)), all.recall.at(common)+all.error.at(common)/2
	last := float64(len(thresholds) - 1)
	// price sets the steps; sure is from 0, for doubt and slack, to 1, for the margin.
	price := func(sure float64) (cost float64) {
		for s, o := range each {
			if o.queries > 0 {
				steps[s], _ = o.reach(target-slack*(1-sure), between(-doubt, margin, sure))
			} else {
				steps[s] = common
			}
		}
		least := bisect(last, func(least float64) bool {
			recall := 0.0
			for s, o := range each {
				recall += o.queries / all.queries * o.recall.at(max(steps[s], least))
			}
			return recall >= mean-1e-9
		})
		for s, o := range each {
			steps[s] = max(steps[s], min(least, common+1, last))
			cost += o.queries / all.queries * o.cost.at(steps[s])
		}
		return cost/all.cost.at(common) - 1
	}
	sure := 1.0
	if !hasOutlierStratum(each, target, common) && price(0) <= unevenPrice {
		sure -= bisect(1, func(less float64) bool { return price(1-less) <= evenPrice })
	}
	price(sure)
	return steps
}

// hasOutlierStratum tells whether at some step a stratum misses the target beyond doubt, and far more than the one
// before it.
func hasOutlierStratum(each []outcome, target, step float64) bool {
	for s, o := range each[1:] {
		recall := o.recall.at(step)
		if o.queries > 0 && recall+doubt*o.error.at(step) < target && 1-recall > unevenJump*(1-each[s].recall.at(step)) {
			return true
		}
	}
	return false
}

// bisect gives about the least number from 0 on that is enough, or most.
func bisect(most float64, enough func(float64) bool) float64 {
	if enough(0) {
		return 0
	}
	least := 0.0
	for range 10 {
		if x := (least + most) / 2; enough(x) {
			most = x
		} else {
			least = x
		}
	}
	return most
}

// shift is by how many steps the threshold of a stratum is below the common one for a recall.
func (c curve) shift(stratum int, recall float64) float64 {
	if len(c.shifts) == 0 || stratum == noStratum {
		return 0
	}
	step := math.Log((1-recall)/thresholds[0]) / math.Log(thresholdStep)
	step = min(max(step, 0), float64(len(thresholds)-1))
	i := min(int(step), len(thresholds)-2)
	own := c.shifts[stratum*len(thresholds):]
	return between(float64(own[i]), float64(own[i+1]), step-float64(i))
}
