package router

import (
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// cellPass is the pass in which a nearest-neighbour search reads a cell; 0 means never.
type cellPass uint8

const (
	firstPass      cellPass = 1 << iota
	secondPass              // only if the first one is not enough
	withoutVectors          // likewise, for the rows whose vector is NULL
)

// cellPasses assigns the cells of a table to the passes of one search.
type cellPasses struct {
	cells  []cluster.CellOwner // ascending
	passes []cellPass
}

// newCellPasses assigns a table's cells to passes as a route prescribes. With unrouted, cells that the route
// does not list may hold wanted rows, and join the first pass. Boundary cells are left to the caller.
func newCellPasses(set cluster.CellSet, route vectorpart.Route, unrouted bool) cellPasses {
	p := cellPasses{set.Cells, make([]cellPass, len(set.Cells))}
	for i, o := range p.cells {
		switch {
		case cluster.IsBorder(o.Cell):
		case unrouted:
			p.passes[i] = firstPass
		case o.Cell < placement.UntrainedCells:
			p.passes[i] = withoutVectors
		}
	}
	p.assign(route.Rest, secondPass)
	p.assign(route.Cells, firstPass)
	return p
}

func (p cellPasses) assign(cells []uint32, pass cellPass) {
	for i := range (cluster.CellSet{Cells: p.cells}).Indexes(cells) {
		p.passes[i] = pass
	}
}

// extendToShards moves a shard's second-pass cells into the first pass, if the first pass asks that shard
// anyway.
func (p cellPasses) extendToShards() {
	asked := map[cluster.ShardID]bool{}
	for i, o := range p.cells {
		if p.passes[i] == firstPass {
			asked[o.Shard] = true
		}
	}
	for i, o := range p.cells {
		if p.passes[i] == secondPass && asked[o.Shard] {
			p.passes[i] = firstPass
		}
	}
}

// onShard returns a shard's cells of a pass.
func (p cellPasses) onShard(id cluster.ShardID, pass cellPass) (cells []uint32) {
	for i, o := range p.cells {
		if p.passes[i] == pass && o.Shard == id {
			cells = append(cells, o.Cell)
		}
	}
	return cells
}

// routed counts the cells of the first and second passes.
func (p cellPasses) routed() (n int) {
	for _, pass := range p.passes {
		if pass&(firstPass|secondPass) != 0 {
			n++
		}
	}
	return n
}

// targets returns the cells of any of the wanted passes, by shard.
func (p cellPasses) targets(table types.OID, wanted cellPass) *targetSet {
	cells := map[cluster.ShardID][]uint32{}
	for i, o := range p.cells {
		if p.passes[i]&wanted != 0 {
			cells[o.Shard] = append(cells[o.Shard], o.Cell)
		}
	}
	found := &targetSet{shards: make(map[cluster.ShardID]shardproto.Cells, len(cells))}
	for id, own := range cells {
		found.shards[id] = shardproto.Cells{table: own}
	}
	return found
}
