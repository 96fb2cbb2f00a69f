package vectorpart

import "math"

// filteredMisses is the share of the permitted misses that a filtered search plans for. The rest
// allows for a wrong estimate of the filter, and for one that depends on the vector.
const filteredMisses = 0.5

// RouteFiltered is Route for the k nearest of the rows that pass a filter, which is estimated to
// keep a share of the table. They lie where the k/share nearest of all rows do. The estimate is not
// trusted: if the rows found are farther than that many would be, [Partitioner.Beyond] asks every
// cell that can hold a nearer one.
func (p *Partitioner) RouteFiltered(q []float32, k int, share, recall float64) (Route, error) {
	if !p.bounded() || p.former != nil && !p.former.bounded() { // nothing could verify the estimate
		return p.Route(q, k, 1)
	}
	calibrated := float64(calibratedKs[len(calibratedKs)-1]) / p.coverage.scaled(1, p.rows)
	wide := max(k, int(min(math.Ceil(float64(k)/max(share, 1e-6)), calibrated-1)))
	narrow := *p
	narrow.fewest = k
	return narrow.Route(q, wide, 1-(1-recall)*filteredMisses)
}

// bounded reports whether calibration has measured how far a query's neighbours may be.
func (p *Partitioner) bounded() bool { return p.coverage != nil && len(p.coverage.ceilings) > 0 }
