package vectorpart

import (
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/centroids"
)

const (
	// negligibleShare is the share of a query's neighbours below which a cell is ignored.
	negligibleShare = 5e-4

	annealQueriesPerCell = 16   // queries that annealing uses for each cell
	annealQueriesMax     = 8000 // and in all

	annealSteps = 2000      // annealing steps for each cell
	annealMost  = 4_000_000 // and in all
	annealHeat  = 0.15      // initial temperature, as a share of the cost for each cell
)

// forecasts returns, for some training queries, the predicted share of their neighbours in each cell,
// greatest first.
func (c *Coverage) forecasts(set *centroids.Set) (out [][]cellMass, err error) {
	for _, q := range c.heldOut.others[:min(len(c.heldOut.others), annealQueriesPerCell*len(set.Cells), annealQueriesMax)] {
		near, err := set.Ranked(q, len(set.Cells))
		if err != nil {
			return nil, err
		}
		seen, err := c.observe(q, near)
		if err != nil {
			return nil, err
		}
		all := c.predict(c.shape, seen)
		out = append(out, slices.Clone(slices.DeleteFunc(all, func(m cellMass) bool { return m.mass < negligibleShare })))
	}
	return out, nil
}

// anneal moves and swaps cells, within the shards' capacities, to lower the cost of their demand. It uses simulated
// annealing, whose temperature falls to 0 from first, in the unit of annealHeat. Moves that make the objective
// worse must be possible, because cells that belong together move one by one, and the first move is a loss.
func (g *grouping) anneal(forecasts [][]cellMass, first float64, rng *rand.Rand) {
	d := newDemand(g, forecasts)
	heat, steps := first*d.cost()/float64(len(g.cells)), min(annealSteps*len(g.cells), annealMost)
	for step := range steps {
		i := rng.IntN(len(g.cells))
		if len(d.ties[i]) == 0 {
			continue
		}
		forecast := forecasts[d.ties[i][rng.IntN(len(d.ties[i]))].query] // the target is the shard of a cell that shares a query with i
		to := g.group[forecast[rng.IntN(1+rng.IntN(len(forecast)))].cell]
		if to != g.group[i] {
			d.proposeMove(i, to, heat*float64(steps-step)/float64(steps)*-rng.ExpFloat64(), rng)
		}
	}
}

// proposeMove moves cell i to a shard if that gains more than least. If the shard is full, it tries a swap
// with a random cell there.
func (d *demand) proposeMove(i, to int, least float64, rng *rand.Rand) {
	if d.fits(to, d.rows[i]) {
		if d.gain(i, to) > least {
			d.move(i, to)
		}
		return
	}
	j, from := rng.IntN(len(d.cells)), d.group[i]
	for d.group[j] != to {
		j = (j + 1) % len(d.cells)
	}
	if !d.maySwap(i, j) {
		return
	}
	gain := d.gain(i, to)
	if d.move(i, to); gain+d.gain(j, from) > least {
		d.move(j, from)
	} else {
		d.move(i, from)
	}
}
