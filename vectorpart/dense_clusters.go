package vectorpart

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/distance"
)

// nearness is how near to a query the rows of the sample have come. Rows that are nearer are a crowd
// that it did not have, and nothing that was learned says in which cells or copies they are.
type nearness struct {
	least [2]float64 // distance of the coverageK-th neighbour in each of the query's units; 0: any may be
	slope float64    // the distance of the k-th goes with k to this power

	outlying float64 // beyond it few rows were like a query, see [outlying]; 0: not known
}

// denseShare is the share of the held-out queries that is below each of the least distances.
const denseShare = 0.003

// units are what distances around a query grow with: its own from the nearest landmark, which shows a
// crowd where there were no rows, and that with the size of the landmarks, which shows one amid them.
func (m *model) units(q queryView) [2]float64 {
	radius := 0.0
	for _, mark := range q.marks {
		radius += m.landmarks.Cells[mark.Cell-1].Radius / float64(len(q.marks))
	}
	return [2]float64{q.marks[0].Distance, math.Hypot(q.marks[0].Distance, radius/2)}
}

// nearness measures with the trials.
func (l *calibrator) nearness(m *model, trials []trial) nearness {
	metric := l.set.Metric
	if metric == distance.InnerProduct {
		return l.products(trials)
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

// quantile sorts numbers, and gives the one that a share of them is below; 0 of none.
func quantile(numbers []float64, share float64) float64 {
	if len(numbers) == 0 {
		return 0
	}
	slices.Sort(numbers)
	return numbers[int(share*float64(len(numbers)))]
}

// denseBound is Route.Crowded in a table of so many rows.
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

// euclidean turns a distance by a metric into one like those of centroids.
func euclidean(metric distance.Metric, d float64) float64 {
	if metric == distance.Cosine { // of directions, whose squared distance is twice as much
		return math.Sqrt(max(0, 2*d))
	}
	return d
}

// Beyond is what to ask behind a route that has found all its rows, if they are farther or nearer than
// calibration predicts, young, or behind too many that a filter has rejected:
// those of the other cells that it now aims at and that such near rows reach, if any. Behind a route with
// Copies it is all to ask in its place: the shards that are new with all their cells, in place of their
// copies.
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

// reaches reports which cells may hold rows within distance d of q, by the metric of the set: those
// whose border with the cell of q is within a share of d. A share of 1 is exact. For a crowd less
// will do, because little of a step in many dimensions goes in any one direction: three standard
// deviations, as of no more than 100 dimensions, since rows seldom fill more. By inner product it
// is all cells.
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

// boundaryDistance is how far a query has to go until another centroid is as near as its own.
func boundaryDistance(set *centroids.Set, own, other centroids.Neighbour) float64 {
	if other.Distance <= own.Distance {
		return 0
	}
	between := distance.L2.Distance(set.Cells[indexOf(set, own.Cell)].Centroid, set.Cells[indexOf(set, other.Cell)].Centroid)
	return (square(other.Distance) - square(own.Distance)) / (2 * between)
}
