package vectorpart

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// Rows are young when they were written after the last sample that what was learned is known to hold
// for. They may be of any kind. So a search that meets them goes on: the more of them it has found,
// the higher it aims, and with a query that few of the old rows were like it trusts nothing.

// Found is what the first step of a search has found.
type Found struct {
	Last  float64 // distance of the last row wanted, by the metric of the set
	Young float64 // share of young rows among those wanted
	Met   bool    // some shard has answered with a young row, wanted or not
	// Refused counts the rows of the cells asked that a filter has rejected and that are no farther than
	// Last. If that is not known, it must be at least Route.Refusals.
	Refused int
}

const (
	// uncalibratedShareMax is the share of young rows up to which a search is content: a table that is written
	// to always has some.
	uncalibratedShareMax = 0.15
	// caution is the power of ten by which a search that finds only young rows lessens what it may miss.
	caution = 3
	// outlyingShare is the share of the held-out queries that count as outlying.
	outlyingShare = 0.1
)

// aim is the recall that a search is to be routed for after what it has found, and why; 0 if it stays.
func (r Route) aim(metric distance.Metric, f Found) (recall float64, why string) {
	switch {
	case r.needsGeometry(f):
		return 1, "rows that pass the filter may be in any cell within reach"
	case r.k == 0:
		return 0, ""
	case f.Last > r.sparse:
		return 1, "results are farther than calibration predicts"
	case r.Crowded != 0 && f.Last < r.Crowded:
		return 1, "results are closer than calibration predicts"
	case f.Met && r.outlying:
		return 1, "rows were written since calibration, and few older rows resemble the query"
	case f.Young > uncalibratedShareMax:
		return 1 - (1-r.recall)*math.Pow(10, -caution*f.Young), "the results were written since calibration"
	case f.Met && metric == distance.InnerProduct: // long rows are the neighbours of queries far from their cells
		return 1 - (1-r.recall)*math.Pow(10, -caution*uncalibratedShareMax), "some results were written since calibration"
	}
	return 0, ""
}

// outlying is how little the cells say of a query: its distance from the nearest centroid over that
// from their mean. Near are all cells by distance, variance is that of the centroids.
func outlying(near []centroids.Neighbour, variance float64) float64 {
	squares := -variance
	for _, n := range near {
		squares += square(n.Distance) / float64(len(near))
	}
	if x := near[0].Distance / math.Sqrt(squares); x < math.MaxFloat32 {
		return x
	}
	return 0
}

// varianceOf is the mean squared distance of the centroids from their mean.
func varianceOf(set *centroids.Set) (variance float64) {
	n, mean := float64(len(set.Cells)), make([]float64, set.Dims)
	for _, c := range set.Cells {
		for i, x := range c.Centroid {
			mean[i] += float64(x) / n
		}
	}
	for _, c := range set.Cells {
		for i, x := range c.Centroid {
			variance += square(float64(x)-mean[i]) / n
		}
	}
	return variance
}

// usualOutlying is nearness.outlying of the trials.
func (l *calibrator) usualOutlying(trials []trial) float64 {
	variance, all := varianceOf(l.set), make([]float64, len(trials))
	for i, t := range trials {
		all[i] = outlying(t.near, variance)
	}
	return quantile(all, 1-outlyingShare)
}

// firstPass is a route for the first step of a search, without its cells.
func (p *Partitioner) firstPass(c *Coverage, q []float32, seen queryView, k int, recall float64) Route {
	bound := c.nearness.outlying
	return Route{
		Crowded: c.denseBound(q, seen, cmp.Or(p.fewest, k), p.rows),
		sparse:  c.sparseBound(q, seen, k, p.rows),
		k:       k, recall: recall, outlying: bound > 0 && outlying(seen.near, p.variance) > bound,
	}
}

const (
	// YoungLeast is how many young rows it takes to tell anything of them, YoungMost how many are enough.
	YoungLeast, YoungMost = minSample, checkedQueries
	// slack is how much less than they aim at searches for young rows may find.
	slack = 0.01
)

// Holds tells whether what was learned holds for young rows, too: searches for them find what they aim
// at in their first step, with copies and without, by one standard error. Young are a random part of
// them; the sample is of all rows, as for [Learn]. Unlike [Partitioner.Outdated] it gives no benefit
// of the doubt, and the old rows do not make up for them.
func (p *Partitioner) Holds(sample, uncalibrated [][]float32) (bool, error) {
	if p.coverage == nil || len(sample) < minSample || len(uncalibrated) < YoungLeast {
		return false, nil
	}
	l, err := newCalibrator(p.set, sample, p.set.Generation)
	if err != nil {
		return false, err
	}
	var queries [][]float32
	for i, n := 0, min(len(uncalibrated), YoungMost); i < n; i++ {
		queries = append(queries, uncalibrated[i*len(uncalibrated)/n])
	}
	all := newExact(p.set.Metric, slices.Concat(l.base, queries))
	truth := make([][]int32, len(queries))
	all.eachKeys(len(l.base), len(all.rows), func(i int, keys []float64) {
		q := all.rows[i]
		near := smallest(keys[:len(l.base)], coverageK+1)
		if own := slices.IndexFunc(near, func(row int32) bool { return slices.Equal(l.base[row], q) }); own >= 0 {
			near = slices.Delete(near, own, own+1)
		}
		truth[i-len(l.base)] = near[:coverageK]
	})
	return p.validate(l, queries, truth, func(s score) bool {
		return s.mean-s.standardError >= checkedRecall-slack
	})
}
