package vectorpart

import (
	"math"

	"github.com/heliosdb/helios/distance"
)

// By inner product, long rows of any direction may beat the short rows of a tight cluster. All queries there then have the
// same few among their neighbours, of which the sample may have none. So calibration cannot tell where they are, but only
// how great their products are. A search whose results do not exceed those asks all cells.

const (
	// A cell is remote from a query if its centroid is over remoteUnits times as far as the second of model.units.
	remoteUnits = 2.5
	// remoteQueries is the most held-out queries whose products with remote rows are measured, and remoteShare the share of
	// them that exceed remoteRows.best.
	remoteQueries, remoteShare = 1000, 0.1
	// remoteMisses is how many rows a search misses on average if it trusts the likely best product of the table.
	remoteMisses = 0.4
)

// remoteRows describes the products of queries in tight clusters with the sample's remote rows, over the query's length.
type remoteRows struct {
	best  float64 // the greatest usual one; 0: none
	slope float64 // the k-th greatest falls with k to this power
}

// remoteFrom returns the distance beyond which cells are remote from a query. ok reports that the query is in a tight
// cluster: a quarter of the cells are remote, or, as the cluster may have most cells, one is twice as far.
func (m *model) remoteFrom(q queryView) (bound float64, ok bool) {
	bound = remoteUnits * m.units(q)[1]
	return bound, q.near[len(q.near)*3/4].Distance > bound || q.near[len(q.near)-1].Distance > 2*bound
}

// remoteRows measures nearness.remote.
func (l *calibrator) remoteRows(m *model, trials []trial) remoteRows {
	var greatest, slopes []float64
	remote := make([]bool, len(l.set.Cells))
	l.rows.eachKeys(0, min(len(trials), remoteQueries), func(i int, keys []float64) {
		bound, ok := m.remoteFrom(trials[i].queryView)
		if !ok {
			return
		}
		for _, n := range trials[i].near {
			remote[indexOf(l.set, n.Cell)] = n.Distance > bound
		}
		for row, cell := range l.cell {
			if !remote[cell] {
				keys[row] = math.Inf(1)
			}
		}
		near := smallest(keys, coverageK)
		first, last := -keys[near[0]], -keys[near[coverageK-1]]
		if x := first / distance.Norm(l.base[i]); math.Abs(x) < math.MaxFloat32 {
			greatest = append(greatest, max(x, 0))
		}
		if slope := math.Log(first/last) / math.Log(coverageK); last > 0 && slope >= 0 {
			slopes = append(slopes, min(slope, 1))
		}
	})
	best := quantile(greatest, 1-remoteShare)
	if best == 0 {
		return remoteRows{}
	}
	return remoteRows{best, quantile(slopes, 0.5)}
}

// longRowsBound returns the distance above which remote rows may beat a query's results, in a table of the given rows. seen
// is the view of m, which has other landmarks than c if it is that of replicas. The bound is infinite if the query is not in
// a tight cluster, for another metric, and for a nil c. misses is how many rows the search may miss on average.
func (c *Coverage) longRowsBound(q []float32, m *model, seen queryView, rows, misses float64) float64 {
	if c == nil || c.nearness.remote.best == 0 {
		return math.Inf(1)
	}
	if _, ok := m.remoteFrom(seen); !ok {
		return math.Inf(1)
	}
	// More rows have a greater best, and a search that may miss less must allow for a rarer one.
	rank := c.scaled(1, rows) * min(1, misses/remoteMisses)
	growth := math.Pow(rank, -c.nearness.remote.slope)
	return -growth * c.nearness.remote.best * distance.Norm(q)
}
