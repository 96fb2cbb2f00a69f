package reshard

import (
	"fmt"
	"slices"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// TestPlanKeepsZones: units of a zone spread over its shards alone, and come back to them; those of
// a zone that has no shard go anywhere.
func TestPlanKeepsZones(t *testing.T) {
	var shards []cluster.Shard
	var all []hashring.Shard
	zones := []string{"eu", "us", "eu", ""}
	for i, zone := range zones {
		id := cluster.ShardID(i + 1)
		shards = append(shards, cluster.Shard{ID: id, Weight: 100, Zone: zone, Nodes: []cluster.Node{{ID: fmt.Sprint("n", id), SQL: fmt.Sprint("127.0.0.1:", 5000+id)}}})
		all = append(all, hashring.Shard{ID: id, Weight: 100})
	}
	m, err := cluster.New("c", shards, []cluster.ShardID{1, 2, 3, 4})
	if err != nil {
		t.Fatal(err)
	}
	// Cells 0 to 7 are of the zone eu, with most rows, 8 to 15 of us, 16 to 23 of one without shards.
	var set cluster.CellSet
	weights, of := Weights{}, Zones{}
	for i := range uint32(24) {
		u := Unit{Space: 9, N: i}
		weights[u], of[u] = []int64{900, 10, 100}[i/8], []string{"eu", "us", "asia"}[i/8]
		owner := cluster.ShardID([]int{1, 2, 1}[i/8])
		if i == 0 {
			owner = 2
		}
		set.Cells = append(set.Cells, cluster.CellOwner{Cell: i, Owner: cluster.Owner{Shard: owner, Epoch: 1}})
	}
	if m, err = m.WithCells(9, set); err != nil {
		t.Fatal(err)
	}
	moves, err := Plan(m, all, weights, of)
	if err != nil {
		t.Fatal(err)
	}
	owner := map[Unit]cluster.ShardID{}
	for _, c := range set.Cells {
		owner[Unit{Space: 9, N: c.Cell}] = c.Shard
	}
	for _, mv := range moves {
		for _, u := range mv.Units {
			owner[u] = mv.To
		}
	}
	count := map[string]int{}
	for u, id := range owner {
		count[fmt.Sprintf("%s at %d", of[u], id)]++
	}
	want := map[string]int{"eu at 1": 4, "eu at 3": 4, "us at 2": 8, "asia at 1": 2, "asia at 2": 2, "asia at 3": 2, "asia at 4": 2}
	if fmt.Sprint(count) != fmt.Sprint(want) {
		t.Errorf("units are %v, want %v", count, want)
	}
}

// TestPlanLeavesCopies: border cells neither move to a new shard nor count as load. They leave a
// shard that is emptied.
func TestPlanLeavesCopies(t *testing.T) {
	var shards []cluster.Shard
	for id := range cluster.ShardID(3) {
		shards = append(shards, cluster.Shard{ID: id + 1, Weight: 100, Nodes: []cluster.Node{{ID: fmt.Sprint("n", id), SQL: fmt.Sprint("127.0.0.1:", 5000+id)}}})
	}
	m, err := cluster.New("c", shards, []cluster.ShardID{1, 2})
	if err != nil {
		t.Fatal(err)
	}
	var set cluster.CellSet
	for _, cell := range []uint32{0, 1, 2, 3, 4, 5, cluster.FirstBorder, cluster.FirstBorder + 1} {
		set.Cells = append(set.Cells, cluster.CellOwner{Cell: cell, Owner: cluster.Owner{Shard: cluster.ShardID(1 + cell%2), Epoch: 1}})
	}
	if m, err = m.WithCells(9, set); err != nil {
		t.Fatal(err)
	}
	for weight, want := range map[int][]uint32{100: {0, 1}, 0: {0, 2, 4, cluster.FirstBorder}} {
		weights := Weights{{Space: 9, N: cluster.FirstBorder + 1}: 1000}
		moves, err := Plan(m, []hashring.Shard{{ID: 1, Weight: weight}, {ID: 2, Weight: 100}, {ID: 3, Weight: 100}}, weights, nil)
		if err != nil {
			t.Fatal(err)
		}
		var moved []uint32
		for _, mv := range moves {
			for _, u := range mv.Units {
				if u.Space == 9 {
					moved = append(moved, u.N)
				}
			}
		}
		if slices.Sort(moved); !slices.Equal(moved, want) {
			t.Errorf("with a weight of %d for shard 1 cells %v move, want %v", weight, moved, want)
		}
	}
}
