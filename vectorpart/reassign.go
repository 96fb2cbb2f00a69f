package vectorpart

import (
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
)

const (
	// stayingPrice is the relative increase in the cost of searches, over the result of Assign, that Reassign accepts in
	// order to keep rows on their shards.
	stayingPrice = 0.02
	// stayingHeat is the fraction of annealHeat at which Reassign starts annealing: enough to improve the
	// boundaries between shards, but not to rearrange many cells.
	stayingHeat = 0.3
)

// Reassign is Assign for cells that replace those of a trained placement. It starts from the shard on which
// former places each new centroid, so that most rows change only their cell, and indexes keep their lists. If
// searches would then cost noticeably more, or a shard would be too full, it returns the result of
// Assign.
func Reassign(set *centroids.Set, coverage *Coverage, shards []Shard, former *Partitioner) (map[uint32]cluster.ShardID, error) {
	fresh, err := grouped(set, coverage, shards)
	if err != nil {
		return nil, err
	}
	if former.set == nil || former.set.Dims != set.Dims || coverage == nil || coverage.heldOut == nil {
		return fresh.owners(), nil
	}
	forecasts, err := coverage.forecasts(set)
	if err != nil {
		return nil, err
	}
	g, err := newGrouping(set, shards)
	if err != nil {
		return nil, err
	}
	if err := g.inherit(former); err != nil {
		return nil, err
	}
	g.anneal(forecasts, stayingHeat*annealHeat, rand.New(rand.NewPCG(coverage.Generation, 3)))
	if g.fullest() > max(slackRatio, fresh.fullest()) || newDemand(g, forecasts).cost() > (1+stayingPrice)*newDemand(fresh, forecasts).cost() {
		return fresh.owners(), nil
	}
	return g.owners(), nil
}

// inherit assigns each cell to the shard on which a former placement has its centroid. If that shard is full
// or gone, the cell goes to the emptiest.
func (g *grouping) inherit(former *Partitioner) error {
	var left []int
	for i, c := range g.cells {
		cell, err := former.Place(c.Centroid)
		if err != nil {
			return err
		}
		owner, _ := former.Owner(cell)
		if s := slices.IndexFunc(g.shards, func(s Shard) bool { return s.ID == owner.Shard }); s >= 0 && g.fits(s, g.rows[i]) {
			g.group[i], g.load[s] = s, g.load[s]+g.rows[i]
		} else {
			left = append(left, i)
		}
	}
	for _, i := range left {
		emptiest := 0
		for s := range g.shards {
			if g.load[s]/g.target[s] < g.load[emptiest]/g.target[emptiest] {
				emptiest = s
			}
		}
		g.group[i], g.load[emptiest] = emptiest, g.load[emptiest]+g.rows[i]
	}
	return nil
}

// fullest returns the greatest ratio of a shard's rows to its share.
func (g *grouping) fullest() (ratio float64) {
	for s, load := range g.load {
		ratio = max(ratio, load/g.target[s])
	}
	return ratio
}
