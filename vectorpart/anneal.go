package vectorpart

import (
	"math/rand/v2"
	"slices"

	"github.com/heliosdb/helios/centroids"
)

const (
	// halfAskedShare is the share of a query's neighbours that a shard must hold for a search with a high recall
	// target to ask that shard half of the time.
	halfAskedShare = 0.005
	// negligibleShare is the share of a query's neighbours below which a cell is ignored.
	negligibleShare = 2e-4

	annealQueriesPerCell = 8    // queries that annealing uses for each cell
	annealQueriesMax     = 8000 // and in all

	annealSteps = 4000      // annealing steps for each cell
	annealMost  = 4_000_000 // and in all
	annealHeat  = 0.3       // initial temperature, as a share of the shards asked for each cell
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

// demand is the objective of annealing: an estimate of how many shards some queries ask. A shard with a share x of
// a query's neighbours counts as x / (x + halfAskedShare), because a search for a high recall pays as much for a
// shard with a few of them as for one with most. The simpler objective of keeping pairs of neighbours on one shard
// ignores that, and asks a sixth more shards on word vectors.
type demand struct {
	*grouping
	held [][]float32 // x + halfAskedShare, by shard and query
	ties [][]tie     // by cell
}

// tie is the share of a query's neighbours in a cell.
type tie struct {
	query int32
	mass  float32
}

func newDemand(g *grouping, forecasts [][]cellMass) *demand {
	d := &demand{grouping: g, ties: make([][]tie, len(g.cells))}
	for range g.shards {
		d.held = append(d.held, slices.Repeat([]float32{halfAskedShare}, len(forecasts)))
	}
	for q, forecast := range forecasts {
		for _, m := range forecast {
			d.ties[m.cell] = append(d.ties[m.cell], tie{int32(q), m.mass})
			d.held[g.group[m.cell]][q] += m.mass
		}
	}
	return d
}

// asked returns the estimated number of shards asked, summed over all queries.
func (d *demand) asked() (sum float64) {
	for _, held := range d.held {
		for _, x := range held {
			sum += float64(1 - halfAskedShare/x)
		}
	}
	return sum
}

// gain returns by how much asked would fall if a cell moved to another shard.
func (d *demand) gain(cell, to int) float64 {
	here, there, sum := d.held[d.group[cell]], d.held[to], float32(0)
	for _, t := range d.ties[cell] {
		x, y := here[t.query], there[t.query]
		sum += t.mass * (1/(x*(x-t.mass)) - 1/(y*(y+t.mass)))
	}
	return float64(halfAskedShare * sum)
}

func (d *demand) move(cell, to int) {
	here, there := d.held[d.group[cell]], d.held[to]
	for _, t := range d.ties[cell] {
		here[t.query] -= t.mass
		there[t.query] += t.mass
	}
	d.put(cell, to)
}

// anneal moves and swaps cells, within the shards' capacities, so that queries ask fewer shards. It uses simulated
// annealing, whose temperature falls to 0 from first, in the unit of annealHeat. Moves that make the objective
// worse must be possible, because cells that belong together move one by one, and the first move is a loss.
func (g *grouping) anneal(forecasts [][]cellMass, first float64, rng *rand.Rand) {
	d := newDemand(g, forecasts)
	heat, steps := first*d.asked()/float64(len(g.cells)), min(annealSteps*len(g.cells), annealMost)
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
