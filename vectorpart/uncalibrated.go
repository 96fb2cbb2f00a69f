package vectorpart

import (
	"cmp"
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// Rows are uncalibrated if they were written after the last sample for which the calibration is known to
// hold. They may be of any kind, so a search that meets them makes a second pass. The more of them it has
// found, the higher that pass's recall target. If few older rows resemble the query, it does not rely on the
// calibration at all.

// Found describes the results of a search's first pass.
type Found struct {
	Last  float64 // distance of the last row wanted, by the metric of the set
	Young float64 // share of uncalibrated rows among those wanted
	Met   bool    // some shard has returned an uncalibrated row, wanted or not
	// Refused counts the rows of the cells asked that a filter has rejected and that are no farther than
	// Last. If that is not known, it must be at least Route.Refusals.
	Refused int
}

const (
	// uncalibratedShareMax is the share of uncalibrated results up to which a search needs no second pass. A
	// table that is being written always has some.
	uncalibratedShareMax = 0.15
	// caution sets how much uncalibrated results raise the recall target of the second pass: the share of
	// neighbours that it may miss is divided by 10^(caution × Found.Young).
	caution = 3
	// outlyingShare is the share of the held-out queries that count as outlying.
	outlyingShare = 0.1
)

// aim returns the recall target of a second pass after the results f, and the reason for it. It returns 0 if
// no second pass is needed.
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

// outlying measures how poorly the cells locate a query: the ratio of its distances from the nearest centroid
// and from the centroids' mean. near has all cells by distance, and variance is that of the centroids.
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

// usualOutlying returns the value of outlying that outlyingShare of the trials exceed, for nearness.outlying.
func (l *calibrator) usualOutlying(trials []trial) float64 {
	variance, all := varianceOf(l.set), make([]float64, len(trials))
	for i, t := range trials {
		all[i] = outlying(t.near, variance)
	}
	return quantile(all, 1-outlyingShare)
}

// firstPass returns a route without cells, with the bounds by which Beyond later judges its results.
func (p *Partitioner) firstPass(c *Coverage, q []float32, seen queryView, k int, recall float64) Route {
	bound, misses := c.nearness.outlying, float64(k)*(1-recall)
	return Route{
		Crowded: c.denseBound(q, seen, cmp.Or(p.fewest, k), p.rows),
		sparse:  min(c.sparseBound(q, seen, k, p.rows), p.coverage.longRowsBound(q, &c.model, seen, p.rows, misses)),
		k:       k, recall: recall, outlying: bound > 0 && outlying(seen.near, p.variance) > bound,
	}
}

const (
	// YoungLeast is the least number of uncalibrated rows that Holds can validate, and YoungMost the most
	// that it uses.
	YoungLeast, YoungMost = minSample, checkedQueries
	// slack is how far the recall of uncalibrated rows, or of a stratum, may be below the target.
	slack = 0.01
)

// Holds reports whether the calibration also holds for rows written since. uncalibrated is a random sample of those
// rows, and sample one of all rows, as for [Learn]. With the uncalibrated rows as queries, the first pass of
// searches for a recall of 0.95 must exceed that target less slack by one standard error, with and without boundary
// replicas. Unlike [Partitioner.Outdated], it gives the calibration no benefit of the doubt: it is false if there
// are too few rows, and old rows cannot make up for the new ones.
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
