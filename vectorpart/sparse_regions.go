package vectorpart

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/mat"

	"github.com/heliosdb/helios/distance"
)

// Coverage holds only while the rows around a query are as dense as they were at calibration. The
// distance of a search's last row tests that: it must lie between Route.Crowded and Route.sparse.
// Below, rows have been added around the query. Above, its neighbours have been deleted, set to
// NULL or moved, or the query is of a new kind. In both cases the second pass chooses cells by
// geometry instead of coverage. This file predicts the upper bound.

const (
	// sparseShare is the share of the held-out queries that exceed the upper bound.
	sparseShare = 0.005
	// predictors is the number of inputs of the regression, its constant included.
	predictors = 7
	// ridge regularizes the regression, whose inputs are strongly correlated.
	ridge = 1e-4
)

// ceiling bounds the distance of a query's k-th neighbour, on the scale of [scaledDistance], by a
// linear function of the query's predictors.
type ceiling [predictors]float64

// defaultCeiling is used for coverage that was stored without ceilings. It bounds the distance by 1.4 times the
// second result of model.units.
var defaultCeiling = ceiling{math.Log(1.4), 1}

func (c *ceiling) at(x [predictors]float64) (y float64) {
	for i, w := range c {
		y += w * x[i]
	}
	return y
}

// predictorsOf describes how sparse the sample is around a query: a constant, and the logarithms
// of the query's distances from some landmarks and of their radii.
func (m *model) predictorsOf(q queryView) [predictors]float64 {
	unit, last := m.units(q)[1], len(q.marks)-1
	radius := func(i int) float64 { return m.landmarks.Cells[q.marks[min(i, last)].Cell-1].Radius }
	x := [predictors]float64{1, unit, q.marks[0].Distance, q.marks[min(3, last)].Distance, q.marks[last].Distance, radius(0), radius(1)}
	for i := 1; i < predictors; i++ {
		x[i] = math.Log(max(x[i], unit/10, math.SmallestNonzeroFloat32)) // a query may equal a landmark
	}
	return x
}

// scaledDistance maps a distance from q to the scale on which ceilings are linear.
func scaledDistance(metric distance.Metric, q []float32, d float64) float64 {
	if metric == distance.InnerProduct {
		return d / math.Sqrt(product(q, q))
	}
	return math.Log(euclidean(metric, d))
}

// ceilings fits one ceiling for each of calibratedKs. It returns nil if the trials do not determine
// them, as when most rows are equal.
func (l *calibrator) ceilings(m *model, trials []trial) (out []ceiling) {
	for _, k := range slices.Backward(calibratedKs) {
		var xs [][predictors]float64
		var ys []float64
		for i, t := range trials {
			row := l.base[t.rows[min(k, len(t.rows))-1]]
			if y := scaledDistance(l.set.Metric, l.base[i], l.set.Metric.Distance(l.base[i], row)); math.Abs(y) < math.MaxFloat32 {
				xs, ys = append(xs, m.predictorsOf(t.queryView)), append(ys, y)
			}
		}
		c, ok := fitCeiling(xs, ys)
		switch {
		case !ok && len(out) == 0:
			return nil
		case !ok: // the nearest rows are duplicates; the bound of a greater k holds
			c = out[len(out)-1]
		}
		out = append(out, c)
	}
	slices.Reverse(out)
	return out
}

// fitCeiling fits ys as a linear function of xs by ridge regression, and turns the fit into an upper bound: it
// raises the constant by the residual that sparseShare of the points exceed. ok is false if there are
// too few points or no finite solution.
func fitCeiling(xs [][predictors]float64, ys []float64) (c ceiling, ok bool) {
	n := len(ys)
	if n < 10*predictors {
		return c, false
	}
	a, b := mat.NewDense(n+predictors-1, predictors, nil), mat.NewVecDense(n+predictors-1, nil)
	for i := range xs {
		a.SetRow(i, xs[i][:])
		b.SetVec(i, ys[i])
	}
	for j := 1; j < predictors; j++ {
		a.Set(n+j-1, j, math.Sqrt(ridge*float64(n)))
	}
	if err := mat.NewVecDense(predictors, c[:]).SolveVec(a, b); err != nil {
		return c, false
	}
	residuals := make([]float64, n)
	for i := range xs {
		residuals[i] = ys[i] - c.at(xs[i])
	}
	c[0] += quantile(residuals, 1-sparseShare)
	return c, !slices.ContainsFunc(c[:], func(w float64) bool { return !(math.Abs(w) <= math.MaxFloat32) })
}

// sparseBound computes Route.sparse, the distance above which results indicate an empty region, for a table
// of the given rows.
func (c *Coverage) sparseBound(q []float32, seen queryView, k int, rows float64) float64 {
	metric, bound := c.landmarks.Metric, &defaultCeiling
	at := slices.IndexFunc(calibratedKs, func(x int) bool { return float64(x) >= c.scaled(k, rows) })
	switch {
	case at >= 0 && len(c.ceilings) > 0:
		bound = &c.ceilings[at]
	case metric == distance.InnerProduct:
		return math.Inf(1)
	}
	y := bound.at(c.predictorsOf(seen))
	switch metric {
	case distance.InnerProduct:
		return y * math.Sqrt(product(q, q))
	case distance.Cosine:
		return square(math.Exp(y)) / 2
	}
	return math.Exp(y)
}
