package vectorpart

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/floats"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
)

// Evenly filled shards are not evenly asked: those with central cells have a few neighbours of very many queries. The
// busiest shard limits the rate of searches, so a request to it is dearer than one to another. Routing therefore gives each
// shard a weight, by which it multiplies the shard's predicted neighbours. A search then spends its permitted misses on
// busy shards, and asks idle ones for less. Thresholds are measured with the weights, which thus affect only the cost.

const (
	// weightMin is the least weight, so that no shard's rows are missed much more often than another's. The greatest is 1.
	weightMin = 0.125
	// weightRounds is the number of rounds in which fitWeights corrects the weights.
	weightRounds = 30
	// weightDecay draws the weights towards 1 in each round. They settle at the inverse 20th power of the shards' loads,
	// since evening out the last few percent would add more requests than it is worth.
	weightDecay = 0.95
	// Weights are fitted for searches that miss weighedMisses of the weighedK nearest rows of the sample. These stand for
	// searches of a larger table, at the default recall target.
	weighedMisses = 0.03
	weighedK      = 3
)

func (h cellLayout) weight(shard int) float64 {
	if h.weights == nil {
		return 1
	}
	return h.weights[shard]
}

// laxerSteps returns by how many steps of the thresholds the plain mass that ask leaves uncovered may exceed its threshold.
func (h cellLayout) laxerSteps() int {
	if h.weights == nil {
		return 0
	}
	return int(math.Ceil(math.Log(slices.Min(h.weights)) / math.Log(thresholdStep)))
}

// capacities returns the Shard.Weight of each shard of the layout. An owner that is being drained has the least.
func (h cellLayout) capacities(set *centroids.Set, owners map[uint32]cluster.ShardID, shards []Shard) []float64 {
	out := slices.Repeat([]float64{1}, h.shards)
	for i, c := range set.Cells {
		if at := slices.IndexFunc(shards, func(s Shard) bool { return s.ID == owners[c.ID] }); at >= 0 {
			out[h.of[i]] = float64(max(shards[at].Weight, 1))
		}
	}
	return out
}

// weighedQuery is a held-out query, by shard.
type weighedQuery struct {
	mass       []float64 // as predicted
	scans      []float64 // rows that its index would scan
	own        int       // has the nearest cell, and is always asked
	neighbours []int     // have the weighedK nearest rows
}

// fitWeights returns the weights with which the held-out queries ask the shards most evenly, in proportion to their
// capacities. Their true neighbours only scale the threshold, so they can still measure the recall afterwards.
func (c *Coverage) fitWeights(set *centroids.Set, h cellLayout, capacities []float64) []float64 {
	var queries []weighedQuery
	for _, t := range c.heldOut.trials {
		predicted := c.shares(c.shape, t.queryView)
		q := weighedQuery{mass: h.masses(predicted), scans: make([]float64, h.shards), own: h.of[indexOf(set, t.near[0].Cell)]}
		for _, m := range predicted {
			q.scans[h.of[m.cell]] += scanned(m.mass) * float64(set.Cells[m.cell].Rows)
		}
		for _, cell := range t.truth[:weighedK] {
			q.neighbours = append(q.neighbours, h.of[cell])
		}
		queries = append(queries, q)
	}
	h.weights = slices.Repeat([]float64{1}, h.shards)
	threshold := weighedMisses
	for range weightRounds {
		busy, missed := h.simulate(queries, threshold)
		h.weights = h.corrected(busy, capacities)
		threshold = min(threshold*math.Sqrt(weighedMisses/max(missed, weighedMisses/4)), thresholds[0])
	}
	return h.weights
}

// corrected returns the weights for the next round, given how busy the shards were with the present ones.
func (h cellLayout) corrected(busy, capacities []float64) []float64 {
	next := make([]float64, h.shards)
	for s := range next {
		next[s] = math.Pow(h.weights[s], weightDecay) * capacities[s] / (busy[s] + 1)
	}
	greatest := min(slices.Max(next), slices.Min(next)/weightMin) // the busiest shards keep their order
	for s := range next {
		next[s] = min(next[s]/greatest, 1)
	}
	return next
}

// simulate returns the time that the queries take on each shard, as in demand, and the share of their neighbours that
// they miss.
func (h cellLayout) simulate(queries []weighedQuery, threshold float64) (busy []float64, missed float64) {
	requests, scans := make([]float64, h.shards), make([]float64, h.shards)
	for _, q := range queries {
		asked, _ := h.ask(q.mass, threshold, 1)
		asked[q.own] = true
		for s := range asked {
			if asked[s] {
				requests[s]++
				scans[s] += q.scans[s]
			}
		}
		for _, s := range q.neighbours {
			if !asked[s] {
				missed += 1 / float64(weighedK*len(queries))
			}
		}
	}
	floats.AddScaled(requests, scanningCost*floats.Sum(requests)/max(floats.Sum(scans), 1), scans)
	return requests, missed
}
