package vectorpart

import (
	"math"
	"slices"

	"github.com/heliosdb/helios/distance"
)

// Coverage says where a query's nearest rows are, and nothing about which of them pass a filter: the few
// that a route misses may be the only ones that do, as when the filter names another tenant than the
// query's. A filtered search therefore stops by one of two rules, neither of which assumes anything of the
// filter.
//
//   - By rank. If the filter has rejected only r rows that are nearer than the k-th result, the results are
//     among the k+r nearest of all rows. A route for k+r rows that may miss as many rows as the search for
//     k may is then enough, even if every row that it misses would have passed.
//   - By geometry, otherwise: the search asks every cell whose boundary is nearer than the k-th result.

// refusalsMax is the most rejected rows for which a search uses the rule by rank. It bounds the number of distances
// of rejected rows that shards must report.
const refusalsMax = 256

// RouteFiltered is Route for the k nearest rows that pass a filter, which is estimated to keep the given share of
// the table. The search must also look for the Route.Refusals nearest rows that the filter rejects, and pass its
// results to [Partitioner.Beyond]. A wrong estimate then affects only the cost.
func (p *Partitioner) RouteFiltered(q []float32, k int, share, recall float64) (Route, error) {
	if recall >= 1 || p.set == nil {
		return p.Route(q, k, 1)
	}
	// The rows rejected before the k-th passes have a negative binomial distribution.
	share = min(max(share, 1e-6), 1)
	expected := float64(k) * (1 - share)
	if allowed := math.Ceil((expected + 3*math.Sqrt(expected)) / share); allowed <= refusalsMax && p.former == nil {
		narrow, rank := *p, k+int(allowed)
		narrow.fewest = k
		r, err := narrow.Route(q, rank, 1-(1-recall)*float64(k)/float64(rank))
		if err != nil || r.k != 0 {
			r.filtered, r.Refusals = true, int(allowed)+1
			return r, err
		}
	}
	r, err := p.Route(q, k, 1)
	if err != nil || p.set.Metric == distance.InnerProduct { // it has no geometry
		return r, err
	}
	nearest := Route{Cells: slices.Concat(r.Cells[:1], p.retired), WithFormer: r.WithFormer, filtered: true}
	nearest.Rest, nearest.Reason = without(r.Cells, nearest.Cells), "the nearest cell: the filter may reject many rows"
	return p.finish(nearest), nil
}

// needsGeometry reports whether a filtered search has met too many rejected rows to stop by rank, and so must ask
// every cell whose boundary is nearer than its last result.
func (r Route) needsGeometry(f Found) bool { return r.filtered && f.Refused >= r.Refusals }
