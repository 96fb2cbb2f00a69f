package reshard

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// weighted returns a map whose slots follow the weights.
func weighted(t rapid.TB, slots int, weights ...int) *cluster.Map {
	var shards []cluster.Shard
	var ring []hashring.Shard
	for i, w := range weights {
		id := cluster.ShardID(i + 1)
		shards, ring = append(shards, cluster.Shard{ID: id, Weight: w}), append(ring, hashring.Shard{ID: id, Weight: w})
	}
	table, _, err := hashring.Plan(make([]cluster.ShardID, slots), ring)
	if err != nil {
		t.Fatal(err)
	}
	m, err := cluster.New("test", shards, table)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// reach plans a goal and returns the map after its job, with the number of units that moved.
func reach(t rapid.TB, m *cluster.Map, g Goal, survey Survey) (next *cluster.Map, moved int) {
	moves, err := g.Plan(m, survey)
	if err != nil {
		t.Fatal(err)
	}
	next, err = m.Edit(func(next *cluster.Map) error {
		for _, move := range moves {
			for _, u := range move.Units {
				if o := m.Slots[u.N]; o.Shard != move.From || o != next.Slots[u.N] {
					return fmt.Errorf("slot %d moves twice, or from shard %d instead of %v", u.N, move.From, o)
				}
				next.Slots[u.N] = cluster.Owner{Shard: move.To, Epoch: m.Slots[u.N].Epoch + 2}
				moved++
			}
		}
		for i, s := range next.Shards {
			next.Shards[i] = g.Apply(s)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return next, moved
}

func peakOf(m *cluster.Map, cost Weights) float64 { return newBalancer(m, cost, nil).peak() }

func TestBalanceSkewedRows(t *testing.T) {
	m := weighted(t, 1024, 100, 100, 100)
	cost := Weights{}
	for i, rows := range []int{25_500, 2_400, 2_100} {
		units := Owned(m)[cluster.ShardID(i+1)]
		for row := range rows {
			cost[units[row%len(units)]]++
		}
	}
	if next, _ := reach(t, m, Goal{By: ByBytes}, Survey{Cost: cost}); peakOf(next, cost) > 1.03 {
		t.Errorf("the peak goes from %.2f to %.2f", peakOf(m, cost), peakOf(next, cost))
	}
}

// TestBalanceLeavesAGiant checks that the neighbours of a unit that fits nowhere move instead of it.
func TestBalanceLeavesAGiant(t *testing.T) {
	m := weighted(t, 1024, 100, 100, 100)
	cost := Weights{}
	for n := range m.Slots {
		cost[Unit{N: uint32(n)}] = 7
	}
	giant := Owned(m)[1][0]
	cost[giant] = 23_000
	if next, _ := reach(t, m, Goal{By: ByLoad}, Survey{Cost: cost}); !slices.Equal(Owned(next)[1], []Unit{giant}) {
		t.Errorf("shard 1 keeps %d slots, want only the giant", len(Owned(next)[1]))
	}
}

// TestBalanceDoesNotOscillate measures with a new error of up to 2.5 % in each round. Every plan must
// lower the true peak, so that no placement can recur.
func TestBalanceDoesNotOscillate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := weighted(t, 64, rapid.SliceOfN(rapid.IntRange(25, 400), 2, 6).Draw(t, "weights")...)
		truth := Weights{}
		for n := range m.Slots {
			truth[Unit{N: uint32(n)}] = 1000 * int64(rapid.OneOf(rapid.IntRange(0, 20), rapid.IntRange(0, 2000)).Draw(t, "cost"))
		}
		for round := range 12 {
			measured := Weights{}
			for n, noise := range rapid.SliceOfN(rapid.Int64Range(-25, 25), 64, 64).Draw(t, "noise") {
				u := Unit{N: uint32(n)}
				measured[u] = truth[u] / 1000 * (1000 + noise)
			}
			next, moved := reach(t, m, Goal{By: ByLoad}, Survey{Cost: measured})
			if before, after := peakOf(m, truth), peakOf(next, truth); moved > 0 && after >= before {
				t.Fatalf("round %d moves %d slots, and the peak goes from %.3f to %.3f", round, moved, before, after)
			}
			m = next
		}
	})
}

func TestBalanceKeepsZones(t *testing.T) {
	m := weighted(t, 16, 100, 100, 100)
	m.Shards[0].Zone, m.Shards[2].Zone = "eu", "eu"
	cost, zones := Weights{}, Zones{}
	for _, u := range Owned(m)[1] {
		cost[u], zones[u] = 100, "eu"
	}
	next, moved := reach(t, m, Goal{By: ByBytes}, Survey{Cost: cost, Zones: zones})
	if outside := cost.Sum(Owned(next)[2]); moved == 0 || outside != 0 {
		t.Errorf("%d units move, and %d bytes leave their zone", moved, outside)
	}
}

// TestWeightsAreFollowed checks the 3 % of the manual for shards with at least 34 of 1,024 slots.
func TestWeightsAreFollowed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		weights := rapid.SliceOfN(rapid.IntRange(50, 250), 2, 6).Draw(t, "weights")
		m := weighted(t, 1024, weights...)
		weights[0] = rapid.IntRange(50, 250).Draw(t, "new weight")
		next, _ := reach(t, m, Goal{Weights: map[cluster.ShardID]int{1: weights[0]}}, Survey{})
		var total float64
		for _, w := range weights {
			total += float64(w)
		}
		for id, units := range Owned(next) {
			if share := 1024 * float64(weights[id-1]) / total; math.Abs(float64(len(units))/share-1) > 0.03 {
				t.Errorf("shard %d has %d slots, and a share of %.1f", id, len(units), share)
			}
		}
	})
}

func TestDrainAndIsolate(t *testing.T) {
	m := weighted(t, 1024, 100, 100, 100, 100)
	tenant := Owned(m)[1][0]
	m, moved := reach(t, m, Goal{Units: []Unit{tenant}, To: 4, Isolate: true}, Survey{})
	if moved != 257 {
		t.Errorf("the isolation moves %d slots, want the tenant's and the 256 of its new shard", moved)
	}
	m, _ = reach(t, m, Goal{}, Survey{})
	if _, moved := reach(t, m, Goal{}, Survey{}); moved != 0 {
		t.Errorf("a repeated reshard moves %d slots", moved)
	}
	leaving := len(Owned(m)[2])
	m, moved = reach(t, m, Goal{Remove: []cluster.ShardID{2}}, Survey{})
	if owned := Owned(m); moved != leaving || len(owned[2]) != 0 || !slices.Equal(owned[4], []Unit{tenant}) {
		t.Errorf("the drain moves %d of %d slots; shard 2 keeps %d, the isolated shard has %v", moved, leaving, len(owned[2]), owned[4])
	}
	if m, _ = reach(t, m, Goal{Remove: []cluster.ShardID{4}}, Survey{}); len(Owned(m)[4]) != 0 {
		t.Error("a drain leaves a pinned slot behind")
	}
}
