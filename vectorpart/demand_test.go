package vectorpart

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// diffuseDemand returns four shards of 16 cells. A query on the first has its neighbours in four adjacent cells, and any
// other in one.
func diffuseDemand(t *testing.T) (*grouping, [][]cellMass) {
	const cells, each, spanned = 64, 16, 4
	var forecasts [][]cellMass
	for cell := range uint32(cells) {
		forecast := []cellMass{{cell, 1}}
		if cell < each {
			forecast = nil
			for i := range uint32(spanned) {
				forecast = append(forecast, cellMass{min(cell, each-spanned) + i, 1.0 / spanned})
			}
		}
		forecasts = append(forecasts, forecast)
	}
	g, err := newGrouping(cellsAt(t, slices.Repeat([]int{100}, cells)), []Shard{{1, 100}, {2, 100}, {3, 100}, {4, 100}})
	if err != nil {
		t.Fatal(err)
	}
	for cell := range cells {
		g.group[cell] = cell / each
		g.load[cell/each] += 100
	}
	return g, forecasts
}

func TestDemandGain(t *testing.T) {
	d, rng := newDemand(diffuseDemand(t)), rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		cell, to, before := rng.IntN(len(d.cells)), rng.IntN(len(d.shards)), d.cost()
		if to == d.group[cell] {
			continue
		}
		gain := d.gain(cell, to)
		if d.move(cell, to); math.Abs(before-gain-d.cost()) > 1e-6*before {
			t.Fatalf("a move that was to gain %v has changed the cost from %v to %v", gain, before, d.cost())
		}
	}
}

// TestAnnealSpreadsScans: the cells that queries scan most are not gathered on one shard, although that needs the fewest
// requests.
func TestAnnealSpreadsScans(t *testing.T) {
	g, forecasts := diffuseDemand(t)
	gathered := newDemand(g, forecasts).busy
	for i := range 4 { // scatter some of them
		shard := 1 + i%3
		g.put(12+i, shard)
		g.put(16*shard+i, 0)
	}
	g.anneal(forecasts, annealHeat, rand.New(rand.NewPCG(1, 1)))
	if after := newDemand(g, forecasts).busy; slices.Max(after) > 0.9*slices.Max(gathered) {
		t.Errorf("the shards are busy %.0f, and %.0f with the cells gathered", after, gathered)
	}
}
