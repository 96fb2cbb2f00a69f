package vectorpart

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
)

var (
	// ErrUntrained is returned by Place while a table has no centroids.
	ErrUntrained = errors.New("vector placement is not trained")
	// ErrInvalid is wrapped when parts of a placement contradict one another.
	ErrInvalid = errors.New("invalid vector placement")
)

// DimsError reports a vector of the wrong length.
type DimsError = centroids.DimsError

// Partitioner is the placement of one vector-placed table: its cells, their owners, and the calibration by
// which queries are routed. It is immutable and safe for concurrent use.
type Partitioner struct {
	set        *centroids.Set // nil while untrained
	coverage   *Coverage      // nil until calibrated
	owners     cluster.CellSet
	layout     cellLayout   // of the set's cells
	retired    []uint32     // owned cells that the set no longer has
	former     *Partitioner // the placement from which rows are still moving, or nil
	borders    *Borders     // nil if routes use no boundary replicas
	rows       float64      // rows with a vector; 0 if unknown
	variance   float64      // of the set's centroids
	fewest     int          // the k of a filtered search, whose route is for more rows; 0 without a filter
	validating bool         // all queries get the common threshold

	curves []curve // the coverage's curves for the current layout
	twins  twins   // of the set's cells
}

// Route lists the cells and shards that a nearest-neighbour search asks.
type Route struct {
	Cells  []uint32          // to ask, most promising first
	Rest   []uint32          // all others, most promising first, for searches that find too few rows
	Copies []uint32          // replica cells to ask as well, on the same shards
	Shards []cluster.ShardID // owners of Cells, ascending
	Reason string            // why these cells, for EXPLAIN

	// WithFormer reports that Cells and Rest include the generation from which rows are moving, so
	// that no other cell has a vector to search.
	WithFormer bool

	// Crowded is a distance by the metric of the set. A search whose results are all nearer has met a dense
	// cluster that calibration did not see, and needs a second pass ([Partitioner.Beyond]).
	Crowded float64

	// Refusals is the number of rows rejected by the filter, nearest first, that a search must look for to fill
	// Found.Refused. If that many are no farther than its last result, it needs a second pass.
	Refusals int

	filtered bool    // it comes from RouteFiltered
	sparse   float64 // a last result beyond this distance calls for a second pass: rows are sparser than calibrated
	k        int     // number of nearest rows that the route is for; 0 unless it relies on calibration
	recall   float64 // its recall target
	outlying bool    // few rows of the calibration's sample resemble the query
}

// New returns the partitioner for a set of cells, its coverage and the cells' owners. A nil set means that
// the table is not trained yet, and a nil coverage that it is not calibrated. Every cell of the set must have
// an owner. An owned cell that the set no longer has still holds rows that are moving to others, so every
// query asks it.
func New(set *centroids.Set, coverage *Coverage, owners cluster.CellSet) (*Partitioner, error) {
	p := &Partitioner{set: set, coverage: coverage, owners: owners}
	if len(owners.Cells) == 0 {
		return nil, fmt.Errorf("%w: no cell has an owner", ErrInvalid)
	}
	if set == nil {
		if coverage != nil {
			return nil, fmt.Errorf("%w: coverage without centroids", ErrInvalid)
		}
		return p, nil
	}
	for _, c := range set.Cells {
		if o, ok := owners.Owner(c.ID); !ok || o.Shard == cluster.None {
			return nil, fmt.Errorf("%w: cell %d has no owner", ErrInvalid, c.ID)
		}
	}
	p.layout = layoutOf(set.Cells, func(cell uint32) cluster.ShardID {
		o, _ := owners.Owner(cell)
		return o.Shard
	})
	p.twins = newTwins(set)
	for _, o := range owners.Cells {
		if _, ok := set.Cell(o.Cell); !ok {
			p.retired = append(p.retired, o.Cell)
		}
	}
	if coverage != nil {
		if err := coverage.fits(set); err != nil {
			return nil, err
		}
		p.layout, p.curves = coverage.on(p.layout)
		p.variance = varianceOf(set)
	}
	return p, nil
}

// Holding returns a copy of p for a table with the given number of vectors. The more there are, the nearer a
// query's neighbours are. Without this call, the table is assumed to have its size at calibration.
func (p *Partitioner) Holding(rows float64) *Partitioner {
	next := *p
	if next.rows = rows; p.former != nil {
		next.former = p.former.Holding(rows)
	}
	return &next
}

// Set returns the centroids, nil while untrained.
func (p *Partitioner) Set() *centroids.Set { return p.set }

// Place returns the cell of a row's vector, the same one on every node. The
// errors are a *DimsError, centroids.ErrNotFinite and ErrUntrained.
func (p *Partitioner) Place(v []float32) (uint32, error) {
	if p.set == nil {
		return centroids.NoCell, ErrUntrained
	}
	near, err := p.set.Nearest(v)
	return near.Cell, err
}

// PlaceHash returns the cell of a row in an untrained table, by the top bits of its primary key's hash, as
// for slots.
func (p *Partitioner) PlaceHash(hash uint64) uint32 {
	i, _ := bits.Mul64(hash, uint64(len(p.owners.Cells)))
	return p.owners.Cells[i].Cell
}

// Owner returns the owner of a cell.
func (p *Partitioner) Owner(cell uint32) (cluster.Owner, bool) { return p.owners.Owner(cell) }

// Route chooses the cells to ask for the k nearest rows of q, so that searches reach the recall on average. A
// recall of 1 or more asks all cells, so the answer is exact. The errors are a *DimsError and
// centroids.ErrNotFinite.
func (p *Partitioner) Route(q []float32, k int, recall float64) (Route, error) {
	r, err := p.route(q, k, recall)
	if err != nil || p.former == nil {
		return r, err
	}
	was, err := p.former.route(q, k, recall)
	return r.union(was), err
}

func (p *Partitioner) route(q []float32, k int, recall float64) (Route, error) {
	if p.set == nil {
		all := make([]uint32, len(p.owners.Cells))
		for i, o := range p.owners.Cells {
			all[i] = o.Cell
		}
		return p.finish(Route{Cells: all, Reason: "all cells: not trained yet"}), nil
	}
	near, err := p.set.Ranked(q, len(p.set.Cells))
	if err != nil {
		return Route{}, err
	}
	order := make([]uint32, len(near))
	for i, n := range near {
		order[i] = n.Cell
	}
	ask, reason, r := len(order), "all cells: exact", Route{}
	some := "" // the reason, if not all cells are asked
	switch {
	case recall >= 1 || recall != recall:
	case p.coverage == nil:
		ask = int(math.Ceil(distanceShare(recall) * float64(len(order))))
	default:
		seen, err := p.coverage.observe(q, near)
		if err != nil {
			return Route{}, err
		}
		if p.isForeign(p.coverage, seen) {
			reason = "all cells: few rows resemble the query"
			break
		}
		predicted := p.coverage.predict(p.coverage.shape, seen)
		if threshold, ok := p.coverage.threshold(p.curves, k, p.rows, p.layout.aim(recall), p.stratum(p.coverage, seen)); ok {
			most := p.uncoveredMax(p.coverage, p.coverage.curves, seen, k, recall)
			ask, r = p.gather(order, predicted, threshold, most), p.firstPass(p.coverage, q, seen, k, recall)
			some = fmt.Sprintf("enough for the recall target, threshold %.2g", threshold)
		} else {
			reason = fmt.Sprintf("all cells: recall %g for %d rows is outside the calibrated range", recall, k)
			for i, m := range predicted {
				order[i] = p.set.Cells[m.cell].ID
			}
		}
	}
	ask = max(1, min(ask, len(order)))
	if ask, err = p.includeNearest(order, ask, near[0].Cell); err != nil {
		return Route{}, err
	}
	if some != "" {
		reason = fmt.Sprintf("%d of %d cells: %s", ask, len(order), some)
	} else if p.coverage == nil && recall < 1 {
		reason = fmt.Sprintf("%d nearest cells: not calibrated yet", ask)
	}
	r.Cells, r.Rest, r.Reason = slices.Concat(order[:ask:ask], p.retired), order[ask:], reason
	return p.finish(r), nil
}

// includeNearest moves a query's nearest cell and its twins among the first n of order, and returns their new number. A
// stored vector thus finds its own row.
func (p *Partitioner) includeNearest(order []uint32, n int, nearest uint32) (int, error) {
	if n == len(order) {
		return n, nil
	}
	twins, err := p.twins.of(nearest)
	if err != nil {
		return 0, err
	}
	for _, cell := range append([]uint32{nearest}, twins...) {
		if at := slices.Index(order, cell); at >= n {
			copy(order[n+1:], order[n:at])
			order[n] = cell
			n++
		}
	}
	return n, nil
}

// gather fills order with the IDs of the predicted cells, first those that cellLayout.choose selects, and returns their
// number.
func (p *Partitioner) gather(order []uint32, predicted []cellMass, threshold, most float64) (n int) {
	c, rest := p.layout.choose(predicted, threshold, most), len(order)
	for i, m := range predicted {
		if c.has(m.cell, i) {
			order[n] = p.coverage.cells[m.cell]
			n++
		} else {
			rest--
			order[rest] = p.coverage.cells[m.cell]
		}
	}
	slices.Reverse(order[n:])
	return n
}

// finish fills in the route's Shards from its Cells.
func (p *Partitioner) finish(r Route) Route {
	for i := range p.owners.Indexes(r.Cells) {
		shard := p.owners.Cells[i].Shard
		if at, ok := slices.BinarySearch(r.Shards, shard); !ok {
			r.Shards = slices.Insert(r.Shards, at, shard)
		}
	}
	return r
}

// distanceShare returns the share of the cells, nearest centroids first, that a search must ask to reach a recall
// without calibration. It was measured on vectors without clusters, the hardest case, so on easier data a search
// asks more cells than necessary rather than losing recall.
func distanceShare(recall float64) float64 {
	points := []struct{ recall, share float64 }{
		{0, 0.02}, {0.5, 0.1}, {0.8, 0.31}, {0.9, 0.48}, {0.95, 0.63}, {0.99, 0.84}, {1, 1},
	}
	i, found := slices.BinarySearchFunc(points, recall, func(p struct{ recall, share float64 }, r float64) int { return cmp.Compare(p.recall, r) })
	switch {
	case found:
		return points[i].share
	case i == 0:
		return points[0].share
	case i == len(points):
		return 1
	}
	a, b := points[i-1], points[i]
	return a.share + (b.share-a.share)*(recall-a.recall)/(b.recall-a.recall)
}
