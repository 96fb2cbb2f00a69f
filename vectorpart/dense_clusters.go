package vectorpart

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// nearness describes how near the neighbours of held-out queries were. Results that are nearer belong to a
// dense cluster which the sample lacked, so calibration does not know their cells or replicas.
type nearness struct {
	least [2]float64 // least usual distance of the coverageK-th neighbour, in each of model.units; 0: none
	slope float64    // the distance of the k-th neighbour grows with k to this power

	outlying float64    // a query whose [outlying] is greater resembles few rows; 0: unknown
	remote   remoteRows // by inner product
}

// denseShare is the share of the held-out queries whose neighbours are nearer than each bound in nearness.least.
const denseShare = 0.003

// units returns two lengths against which the distances of a query's results are judged. The first is the query's
// distance from the nearest landmark, which reveals a new dense cluster where the sample had no rows. The second
// also includes the mean radius of the nearby landmarks, which reveals a new cluster among the sampled rows.
func (m *model) units(q queryView) [2]float64 {
	radius := 0.0
	for _, mark := range q.marks {
		radius += m.landmarks.Cells[mark.Cell-1].Radius / float64(len(q.marks))
	}
	return [2]float64{q.marks[0].Distance, math.Hypot(q.marks[0].Distance, radius/2)}
}

// nearness measures how near the neighbours of the held-out queries are.
func (l *calibrator) nearness(m *model, trials []trial) nearness {
	metric := l.set.Metric
	if metric == distance.InnerProduct {
		n := l.products(trials)
		n.remote = l.remoteRows(m, trials)
		return n
	}
	if metric != distance.L2 && metric != distance.Cosine {
		return nearness{}
	}
	var near [2][]float64
	var slopes []float64
	for i, t := range trials {
		first := euclidean(metric, metric.Distance(l.base[i], l.base[t.rows[0]]))
		last := euclidean(metric, metric.Distance(l.base[i], l.base[t.rows[coverageK-1]]))
		units := m.units(t.queryView)
		if x := last / units[0]; !(x > 0 && x < math.MaxFloat32) {
			continue // equal rows, which are in one cell
		}
		for j, unit := range units {
			near[j] = append(near[j], last/unit)
		}
		if slope := math.Log(last/first) / math.Log(coverageK); slope >= 0 {
			slopes = append(slopes, min(slope, 1))
		}
	}
	return nearness{least: [2]float64{quantile(near[0], denseShare), quantile(near[1], denseShare)}, slope: quantile(slopes, 0.5)}
}

// quantile sorts numbers in place, and returns the one that the given share of them is below, or 0 if there
// are none.
func quantile(numbers []float64, share float64) float64 {
	if len(numbers) == 0 {
		return 0
	}
	slices.Sort(numbers)
	return numbers[int(share*float64(len(numbers)))]
}

// denseBound computes Route.Crowded, the distance below which results indicate a dense cluster, for a table
// of the given rows.
func (c *Coverage) denseBound(q []float32, seen queryView, k int, rows float64) float64 {
	n, share := c.nearness, min(c.scaled(k, rows)/coverageK, 1)
	if c.landmarks.Metric == distance.InnerProduct {
		return n.denseProductBound(q, seen, share)
	}
	units := c.units(seen)
	d := max(n.least[0]*units[0], n.least[1]*units[1]) * math.Pow(share, n.slope)
	if c.landmarks.Metric == distance.Cosine {
		return d * d / 2
	}
	return d
}

// euclidean converts a distance by a metric to the Euclidean scale on which centroids are compared.
func euclidean(metric distance.Metric, d float64) float64 {
	if metric == distance.Cosine { // of directions, whose squared distance is twice as much
		return math.Sqrt(max(0, 2*d))
	}
	return d
}

// Beyond returns the route for a search's second pass, given the route r of a first pass that has found as many
// rows as wanted, and its results f. The route is empty unless those rows are farther or nearer than calibration
// predicts, were written since calibration, or come after too many rows that a filter has rejected. Otherwise it
// has the cells of r.Rest that a higher recall target selects and that may hold nearer rows.
//
// If r has Copies, a route that is not empty replaces r instead of extending it. It asks all cells of each added
// shard and omits the replicas of that shard's rows, so that no row is found twice.
func (p *Partitioner) Beyond(r Route, q []float32, f Found) (Route, error) {
	aim, why := r.aim(p.set.Metric, f)
	if aim == 0 {
		return Route{}, nil
	}
	share := min(1, 3/math.Sqrt(float64(min(p.set.Dims, 100))))
	if f.Last > r.sparse || r.needsGeometry(f) {
		share = 1 // the nearest rows may all lie in one direction
	}
	reaches, err := p.reaches(q, f.Last, share)
	if err != nil {
		return Route{}, err
	}
	if aim < 1 {
		careful, err := p.Route(q, r.k, aim)
		if err != nil {
			return Route{}, err
		}
		for _, cell := range careful.Rest {
			reaches[cell] = false
		}
	}
	next := p.finish(Route{Cells: slices.DeleteFunc(slices.Clone(r.Rest), func(cell uint32) bool { return !reaches[cell] }), Reason: why})
	if len(next.Cells) == 0 || len(r.Copies) == 0 {
		return next, nil
	}
	b, whole := p.borders, Route{Cells: slices.Clone(r.Cells), Reason: why}
	added := make([]bool, len(b.floors))
	for _, cell := range r.Rest {
		o, _ := p.Owner(cell)
		isNew := slices.Contains(next.Shards, o.Shard) && !slices.Contains(r.Shards, o.Shard)
		if added[b.coverage.layout.of[indexOf(p.set, cell)]] = isNew; isNew || reaches[cell] {
			whole.Cells = append(whole.Cells, cell)
		}
	}
	whole.Copies = slices.DeleteFunc(slices.Clone(r.Copies), func(cell uint32) bool { return added[b.replicaCells[cell-b.First].from] })
	return p.finish(whole), nil
}

// reaches reports which cells may hold rows within distance d of q, by the metric of the set: those whose boundary
// with q's cell is within share × d. A share of 1 misses no such cell. A smaller share suffices for a dense
// cluster, because in many dimensions little of a row's offset from q points towards any one boundary. Beyond then
// passes three standard deviations, 3/√dims, with dims capped at 100 since rows seldom span more. For the inner
// product, all cells qualify.
func (p *Partitioner) reaches(q []float32, d, share float64) (map[uint32]bool, error) {
	reach := euclidean(p.set.Metric, d) * share
	if p.set.Metric == distance.InnerProduct {
		reach = math.Inf(1)
	}
	in := map[uint32]bool{}
	for at := p; at != nil; at = at.former {
		near, err := at.set.Ranked(q, len(at.set.Cells))
		if err != nil {
			return nil, err
		}
		for _, n := range near {
			in[n.Cell] = in[n.Cell] || boundaryDistance(at.set, near[0], n) <= reach
		}
	}
	return in, nil
}

// boundaryDistance returns the distance from a query to the boundary between its own cell and another.
func boundaryDistance(set *centroids.Set, own, other centroids.Neighbour) float64 {
	if other.Distance <= own.Distance {
		return 0
	}
	between := distance.L2.Distance(set.Cells[indexOf(set, own.Cell)].Centroid, set.Cells[indexOf(set, other.Cell)].Centroid)
	return (square(other.Distance) - square(own.Distance)) / (2 * between)
}
