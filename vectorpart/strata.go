package vectorpart

import (
	"math"
	"slices"
)

// One threshold for all queries meets a recall target only on average. Easy queries make up for hard ones,
// and a kind of rows whose queries are all hard stays far below the target. So queries are divided into
// strata by their predicted hardness, and each stratum has its own threshold, some steps from the common one.

// hardness estimates how poorly centroids and landmarks locate a query, from 0 to about 1. It is the result of the
// function outlying, times the ratio of the query's distances from the nearest and the farthest blended landmark.
// variance is that of the centroids.
func hardness(q queryView, variance float64) float64 {
	last := q.marks[len(q.marks)-1].Distance
	if x := outlying(q.near, variance) * q.marks[0].Distance / last; x < math.MaxFloat32 {
		return x
	}
	return 0
}

// strata has the greatest hardness of each stratum but the last, ascending. If it is empty, all queries are
// in one stratum.
type strata []float64

func (s strata) of(hardness float64) int {
	i, _ := slices.BinarySearch(s, hardness)
	return i
}

// noStratum selects the common threshold.
const noStratum = -1

func (p *Partitioner) stratum(c *Coverage, q queryView) int {
	if p.validating {
		return noStratum
	}
	return c.strata.of(hardness(q, p.variance))
}

// stratumEnds are the quantiles of hardness at which the strata initially end. They are closer among hard
// queries, which differ most.
var stratumEnds = []float64{0.3, 0.55, 0.75, 0.87, 0.94}

// stratumLeast is how many held-out queries a stratum has at least.
const stratumLeast = 30

// stratify divides the trials into strata by hardness, and sets each one's stratum. Three rounds of k-means
// move the bounds into the gaps between kinds of queries, so that many easy ones do not mask a few hard ones.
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

// outcome summarizes how some held-out queries did for their k nearest rows, by threshold.
type outcome struct {
	queries             float64
	recall, error, cost series // the mean, its standard error, and the shards or cells asked
}

// series has one value for each of thresholds. Its method at interpolates linearly at a fractional step.
type series []float64

func (s series) at(step float64) float64 {
	i := min(int(step), len(s)-2)
	return between(s[i], s[i+1], step-float64(i))
}

// reach returns the first, possibly fractional, step at which the mean recall, less the given number of standard
// errors, is at least recall. If there is none, it returns the last step and false.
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
	// margin is the number of standard errors by which held-out queries must exceed a target.
	margin = 3
	// doubt is the number of standard errors by which a stratum's recall must fall below the target less slack to
	// count as failing. A failing stratum gets a lower threshold whatever that costs.
	doubt = 2
	// evenPrice is the relative increase in shards or cells asked that balanceStrata may spend to bring all strata
	// closer to passing the target by the full margin.
	evenPrice = 0.03
	// A table has very different kinds of rows if correcting only the failing strata raises the cost by more than
	// the fraction unevenPrice, or if a stratum misses unevenJump times as many neighbours as the next easier one.
	// All strata must then pass the target by the full margin, at any cost.
	unevenPrice, unevenJump = 0.1, 5
)

// shifts computes curve.shifts from the outcome of all queries and those of the strata.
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

// balanceStrata returns the threshold step of each stratum for a recall target. all is the outcome of all trials,
// which reach the target at the step common, and each has the outcomes of the strata.
//
// It holds every stratum to one standard, the strictest that raises the cost by at most evenPrice. The laxest
// standard is that the stratum is not failing (see doubt), and the strictest that it exceeds the target by margin
// standard errors. A table with very different kinds of rows gets the strictest at any cost. It then raises the
// lowest steps, to at most common + 1, until the overall recall is that at common plus half a standard error. That
// extra is needed because steps fitted to the trials overestimate the recall of other queries.
func balanceStrata(all outcome, each []outcome, target, common float64) []float64 {
	steps, mean := make([]float64, len(each)), all.recall.at(common)+all.error.at(common)/2
	last := float64(len(thresholds) - 1)
	// price sets steps for a strictness sure, and returns their relative extra cost. At 0 a stratum need only not
	// be failing (see doubt); at 1 it must exceed the target by margin standard errors.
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

// hasOutlierStratum reports whether, at a step, some stratum misses the target significantly, and by far more
// than the stratum before it.
func hasOutlierStratum(each []outcome, target, step float64) bool {
	for s, o := range each[1:] {
		recall := o.recall.at(step)
		if o.queries > 0 && recall+doubt*o.error.at(step) < target && 1-recall > unevenJump*(1-each[s].recall.at(step)) {
			return true
		}
	}
	return false
}

// bisect approximates the least number in [0, most] for which enough is true, and returns most if there is
// none.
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

// shift returns by how many steps the threshold of a stratum is below the common one, for a recall target.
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
