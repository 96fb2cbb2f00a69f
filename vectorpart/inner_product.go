package vectorpart

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// The inner product has no geometry that bounds a search: a long row is the neighbour of queries in many
// directions. So a search whose results are unlike those of the held-out queries asks all cells.

// products is calibrator.nearness for the inner product. Distances are negated products, so nearness.least has
// upper bounds on a query's product with its coverageK-th neighbour, as multiples of each of productUnits.
func (l *calibrator) products(trials []trial) nearness {
	var along [2][]float64
	var slopes []float64
	for i, t := range trials {
		q := l.base[i]
		first, last := product(q, l.base[t.rows[0]]), product(q, l.base[t.rows[coverageK-1]])
		units := productUnits(q, t.queryView)
		if x := last / units[1]; !(last > 0 && x > 0 && x < math.MaxFloat32) {
			continue
		}
		for j, unit := range units {
			along[j] = append(along[j], last/unit)
		}
		if slope := math.Log(first/last) / math.Log(coverageK); slope >= 0 {
			slopes = append(slopes, min(slope, 1))
		}
	}
	most := 1 - denseShare
	return nearness{least: [2]float64{quantile(along[0], most), quantile(along[1], most)}, slope: quantile(slopes, 0.5)}
}

func product(a, b []float32) float64 { return -distance.InnerProduct.Distance(a, b) }

// productUnits returns two scales for the inner products of a query: its length, and its length along the
// nearest landmark.
func productUnits(q []float32, seen queryView) [2]float64 {
	length := math.Sqrt(product(q, q))
	return [2]float64{length, length * (1 - square(seen.marks[0].Distance)/2)}
}

// foreignHardness is the multiple of the last stratum's least hardness that hardly any query like the rows exceeds.
const foreignHardness = 1.3

// isForeign reports whether a query by inner product is unlike all those of the calibration. Its results would not show
// that, as they do with the other metrics, and its best rows may be in any cell.
func (p *Partitioner) isForeign(c *Coverage, q queryView) bool {
	if p.set.Metric != distance.InnerProduct || p.validating || len(c.strata) == 0 {
		return false
	}
	return hardness(q, p.variance) > foreignHardness*c.strata[len(c.strata)-1]
}

// denseProductBound computes Route.Crowded for the inner product. share is the scaled k as a fraction of
// coverageK.
func (n nearness) denseProductBound(q []float32, seen queryView, share float64) float64 {
	units := productUnits(q, seen)
	return -min(n.least[0]*units[0], n.least[1]*units[1]) * math.Pow(share, -n.slope)
}
