package reshard

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// TestPlanKeepsNeighbours adds a shard to three that each have a band of a grid of cells.
func TestPlanKeepsNeighbours(t *testing.T) {
	const side, table = 12, 9
	var cells []cluster.CellOwner
	survey := Survey{Rows: Weights{}, Neighbours: map[Unit][]uint32{}}
	for n := range uint32(side * side) {
		u := Unit{Space: table, N: n}
		cells = append(cells, cluster.CellOwner{Cell: n, Owner: cluster.Owner{Shard: cluster.ShardID(1 + n/side/4)}})
		survey.Rows[u], survey.Neighbours[u] = int64(900+n*7919%200), []uint32{(n + side) % (side * side), n/side*side + (n+1)%side}
	}
	parted := func(s Survey) (pairs, moved int) {
		moves, owners := map[[2]cluster.ShardID][]Unit{}, map[uint32]cluster.ShardID{}
		planCells(table, cells, []hashring.Shard{{ID: 1, Weight: 1}, {ID: 2, Weight: 1}, {ID: 3, Weight: 1}, {ID: 4, Weight: 1}}, s, moves)
		for _, c := range cells {
			owners[c.Cell] = c.Shard
		}
		for route, units := range moves {
			for _, u := range units {
				owners[u.N], moved = route[1], moved+1
			}
		}
		for u, near := range survey.Neighbours {
			for _, n := range near {
				if owners[u.N] != owners[n] {
					pairs++
				}
			}
		}
		return pairs, moved
	}
	blind, _ := parted(Survey{Rows: survey.Rows})
	pairs, moved := parted(survey)
	if t.Log(pairs, blind, moved); 3*pairs > 2*blind || moved < 34 || moved > 38 {
		t.Errorf("moving %d of 144 cells parts %d pairs of neighbours, and %d without regard to them", moved, pairs, blind)
	}
}
