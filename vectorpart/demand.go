package vectorpart

import (
	"math"
	"slices"

	"gonum.org/v1/gonum/floats"
)

const (
	// halfAskedShare is the share of a query's neighbours that a shard must hold for a search to ask that shard half of
	// the time.
	halfAskedShare = 0.02
	// halfScannedShare is the same for an index to scan the rows of a cell.
	halfScannedShare = 0.005
	// scanningCost is the time that shards spend in their indexes, over the time that they spend on requests otherwise.
	scanningCost = 0.75
)

// demand is the objective of annealing: an estimate of the time that some queries take on each shard, in units of a
// request's fixed cost.
//
// A shard with a share x of a query's neighbours gets x / (x + halfAskedShare) requests, because a search for a high
// recall pays as much for a shard with a few of them as for one with most. The simpler objective of keeping pairs of
// neighbours on one shard ignores that, and asks a sixth more shards on word vectors.
//
// Scanning counts too, because the fewest requests result if one shard has all the cells between the clusters. Queries
// there scan several times as many rows as others do.
type demand struct {
	*grouping
	held  [][]float32 // x + halfAskedShare, by shard and query
	ties  [][]tie     // by cell
	scans []float64   // by cell, the time spent on its rows
	busy  []float64   // by shard, the time spent on its requests and cells
	parts []float64   // by shard, its fraction of the cluster's weight
}

// tie is the share of a query's neighbours in a cell.
type tie struct {
	query int32
	mass  float32
}

// scanned estimates the share of a cell's rows that a query scans, from its share of the neighbours.
func scanned(mass float32) float64 { return float64(mass / (mass + halfScannedShare)) }

func newDemand(g *grouping, forecasts [][]cellMass) *demand {
	d := &demand{grouping: g, ties: make([][]tie, len(g.cells)), scans: make([]float64, len(g.cells)), busy: make([]float64, len(g.shards))}
	for _, rows := range g.target {
		d.held = append(d.held, slices.Repeat([]float32{halfAskedShare}, len(forecasts)))
		d.parts = append(d.parts, rows/floats.Sum(g.target))
	}
	for q, forecast := range forecasts {
		for _, m := range forecast {
			d.ties[m.cell] = append(d.ties[m.cell], tie{int32(q), m.mass})
			d.held[g.group[m.cell]][q] += m.mass
			d.scans[m.cell] += scanned(m.mass) * g.rows[m.cell]
		}
	}
	for s, held := range d.held {
		for _, x := range held {
			d.busy[s] += float64(1 - halfAskedShare/x)
		}
	}
	if rows := floats.Sum(d.scans); rows > 0 {
		floats.Scale(scanningCost*floats.Sum(d.busy)/rows, d.scans)
	}
	for cell, time := range d.scans {
		d.busy[g.group[cell]] += time
	}
	return d
}

// cost returns the time of all shards if each is busy in proportion to its weight, and more otherwise. It is their root
// mean square, since the busiest shard limits the rate of searches, and the sum is what they consume. A higher power adds
// requests, and relieves the busiest shard no more than routing weights do.
func (d *demand) cost() float64 {
	sum := 0.0
	for s, time := range d.busy {
		sum += d.parts[s] * square(time/d.parts[s])
	}
	return math.Sqrt(sum)
}

// after returns how busy a cell's shard and another would be if the cell moved there.
func (d *demand) after(cell, to int) (giver, taker float64) {
	from := d.group[cell]
	here, there := d.held[from], d.held[to]
	var fewer, more float32
	for _, t := range d.ties[cell] {
		x, y := here[t.query], there[t.query]
		fewer += t.mass / (x * (x - t.mass))
		more += t.mass / (y * (y + t.mass))
	}
	return d.busy[from] - float64(halfAskedShare*fewer) - d.scans[cell], d.busy[to] + float64(halfAskedShare*more) + d.scans[cell]
}

// gain returns by how much the cost would fall if a cell moved to another shard.
func (d *demand) gain(cell, to int) float64 {
	from, before := d.group[cell], d.cost()
	giver, taker := d.busy[from], d.busy[to]
	d.busy[from], d.busy[to] = d.after(cell, to)
	gain := before - d.cost()
	d.busy[from], d.busy[to] = giver, taker
	return gain
}

func (d *demand) move(cell, to int) {
	from := d.group[cell]
	d.busy[from], d.busy[to] = d.after(cell, to)
	here, there := d.held[from], d.held[to]
	for _, t := range d.ties[cell] {
		here[t.query] -= t.mass
		there[t.query] += t.mass
	}
	d.put(cell, to)
}
