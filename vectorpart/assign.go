package vectorpart

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
)

// slackRatio is the capacity of a shard, as a multiple of its share of the rows by weight.
const slackRatio = 1.05

// groupRounds bounds the rounds of grouping and of improving a grouping.
const groupRounds = 12

// Shard describes a shard to Assign and Rebalance. The usual weight is 100. A shard of weight 0 gets no
// cells, so it is drained.
type Shard struct {
	ID     cluster.ShardID
	Weight int
}

// Assign returns a shard for every cell of a set. Neighbouring cells share a shard, and no shard has more than 5 %
// over its share of the rows, unless single cells are too large for that. coverage may be nil. If it is a result of
// [Learn], and not of [Coverage.Settle], Assign also groups the cells that the same queries ask, and spreads
// the work of those queries.
//
// Outline:
//
//	choose a center for each shard among the centroids, farthest first
//	repeat: assign each cell to the nearest center with free capacity, those with
//	        the worst second choice first; move the centers to their cells' mean
//	move and swap cells while that brings them nearer, within the capacities
//	with coverage, anneal so that queries ask few shards, and keep them evenly busy
func Assign(set *centroids.Set, coverage *Coverage, shards []Shard) (map[uint32]cluster.ShardID, error) {
	g, err := grouped(set, coverage, shards)
	if err != nil {
		return nil, err
	}
	return g.owners(), nil
}

func (g *grouping) owners() map[uint32]cluster.ShardID {
	owners := make(map[uint32]cluster.ShardID, len(g.cells))
	for i, c := range g.cells {
		owners[c.ID] = g.shards[g.group[i]].ID
	}
	return owners
}

// grouped implements Assign, and returns the assignment by indexes of cells and shards.
func grouped(set *centroids.Set, coverage *Coverage, shards []Shard) (*grouping, error) {
	g, err := newGrouping(set, shards)
	if err != nil {
		return nil, err
	}
	g.seedCenters()
	for range groupRounds {
		before := slices.Clone(g.group)
		g.assignCells()
		g.moveCenters()
		if slices.Equal(before, g.group) {
			break
		}
	}
	g.improve()
	if coverage == nil || coverage.heldOut == nil {
		return g, nil
	}
	forecasts, err := coverage.forecasts(set)
	if err == nil {
		g.anneal(forecasts, annealHeat, rand.New(rand.NewPCG(coverage.Generation, 3)))
	}
	return g, err
}

// grouping is an assignment of cells to shards while it is being optimized.
type grouping struct {
	cells   []centroids.Cell
	rows    []float64 // by cell, 1 at least: an empty cell costs something too
	shards  []Shard   // of weight above 0, ascending by ID
	target  []float64 // by shard, its exact share of the rows
	load    []float64 // rows by shard
	group   []int     // by cell, index of its shard, -1 for none
	centers [][]float32
}

func newGrouping(set *centroids.Set, shards []Shard) (*grouping, error) {
	g := &grouping{cells: set.Cells}
	seen, weights := map[cluster.ShardID]bool{}, 0
	for _, s := range shards {
		if s.ID == cluster.None || seen[s.ID] || s.Weight < 0 || s.Weight > 10_000 {
			return nil, fmt.Errorf("%w: shard %d of weight %d is reserved, there twice or out of range", ErrInvalid, s.ID, s.Weight)
		}
		seen[s.ID] = true
		weights += s.Weight
		if s.Weight > 0 {
			g.shards = append(g.shards, s)
		}
	}
	if weights == 0 {
		return nil, fmt.Errorf("%w: no shard has a weight above 0", ErrInvalid)
	}
	slices.SortFunc(g.shards, func(a, b Shard) int { return cmp.Compare(a.ID, b.ID) })
	total := 0.0
	for _, c := range g.cells {
		g.rows = append(g.rows, float64(max(c.Rows, 1)))
		total += g.rows[len(g.rows)-1]
		g.group = append(g.group, -1)
	}
	for _, s := range g.shards {
		g.target = append(g.target, total*float64(s.Weight)/float64(weights))
	}
	g.load = make([]float64, len(g.shards))
	return g, nil
}

// seedCenters chooses the shards' initial centers among the centroids, farthest first: the centroid with the most
// rows, and then each time the one whose cost from the nearest chosen center is greatest.
func (g *grouping) seedCenters() {
	far := make([]float64, len(g.cells))
	next := 0
	for i, r := range g.rows {
		far[i] = math.Inf(1)
		if r > g.rows[next] {
			next = i
		}
	}
	for range g.shards {
		g.centers = append(g.centers, slices.Clone(g.cells[next].Centroid))
		for i := range far {
			far[i] = min(far[i], g.cost(i, len(g.centers)-1))
			if far[i] > far[next] {
				next = i
			}
		}
	}
}

// cost returns the squared distance of cell i from a shard's center, weighted by the cell's rows.
func (g *grouping) cost(i, shard int) float64 {
	return g.rows[i] * distance.L2Squared.Distance(g.cells[i].Centroid, g.centers[shard])
}

// fits reports whether a shard stays within its capacity if it gains the given number of rows.
func (g *grouping) fits(shard int, rows float64) bool {
	return g.load[shard]+rows <= slackRatio*g.target[shard]
}

// assignCells assigns each cell to the nearest center with free capacity, or else to the emptiest shard.
// Cells that would lose most by their second choice go first.
func (g *grouping) assignCells() {
	clear(g.load)
	order := make([]int, len(g.cells))
	regret := make([]float64, len(g.cells))
	for i := range order {
		order[i] = i
		first, second := math.Inf(1), math.Inf(1)
		for s := range g.shards {
			c := g.cost(i, s)
			first, second = min(first, c), min(second, max(first, c))
		}
		if len(g.shards) > 1 {
			regret[i] = second - first
		}
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(regret[b], regret[a]), cmp.Compare(a, b)) })
	for _, i := range order {
		best, bestCost, emptiest := -1, math.Inf(1), 0
		for s := range g.shards {
			if c := g.cost(i, s); g.fits(s, g.rows[i]) && c < bestCost {
				best, bestCost = s, c
			}
			if g.load[s]/g.target[s] < g.load[emptiest]/g.target[emptiest] {
				emptiest = s
			}
		}
		if best < 0 {
			best = emptiest
		}
		g.group[i] = best
		g.load[best] += g.rows[i]
	}
}

// moveCenters moves each shard's center to the mean of its cells' centroids, weighted by rows.
func (g *grouping) moveCenters() {
	for s, center := range g.centers {
		if g.load[s] == 0 {
			continue
		}
		sums := make([]float64, len(center))
		for i, c := range g.cells {
			if g.group[i] != s {
				continue
			}
			for d, x := range c.Centroid {
				sums[d] += g.rows[i] * float64(x)
			}
		}
		for d := range center {
			center[d] = float32(sums[d] / g.load[s])
		}
	}
}

// improve moves single cells and swaps pairs, as long as that brings cells nearer to their centers within the
// capacities, or relieves an overfull shard.
func (g *grouping) improve() {
	for range groupRounds {
		changed := false
		for i := range g.cells {
			for to := range g.shards {
				changed = g.tryMove(i, to) || changed
			}
			for j := range i {
				changed = g.trySwap(i, j) || changed
			}
		}
		if !changed {
			return
		}
	}
}

func (g *grouping) tryMove(i, to int) bool {
	from := g.group[i]
	if from == to {
		return false
	}
	over := g.load[from] > slackRatio*g.target[from]
	relief := over && (g.load[to]+g.rows[i])/g.target[to] < g.load[from]/g.target[from]
	nearer := g.fits(to, g.rows[i]) && g.cost(i, to) < g.cost(i, from)*(1-1e-9)
	if !relief && !nearer {
		return false
	}
	g.put(i, to)
	return true
}

func (g *grouping) trySwap(i, j int) bool {
	a, b := g.group[i], g.group[j]
	if a == b || !g.maySwap(i, j) {
		return false
	}
	if g.cost(i, b)+g.cost(j, a) >= (g.cost(i, a)+g.cost(j, b))*(1-1e-9) {
		return false
	}
	g.put(i, b)
	g.put(j, a)
	return true
}

// maySwap reports whether swapping two cells keeps the shard that gains rows within its capacity.
func (g *grouping) maySwap(i, j int) bool {
	more := g.rows[i] - g.rows[j] // what the shard of j gains
	return !(more > 0 && !g.fits(g.group[j], more) || more < 0 && !g.fits(g.group[i], -more))
}

// put moves cell i to another shard, and updates the loads.
func (g *grouping) put(i, to int) {
	g.load[g.group[i]] -= g.rows[i]
	g.load[to] += g.rows[i]
	g.group[i] = to
}
