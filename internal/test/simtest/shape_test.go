package simtest

import (
	"fmt"

	"github.com/heliosdb/helios/ha"
)

// shape is the cluster that a seed draws.
type shape struct {
	shards  int  // that found the cluster
	spare   bool // the nodes of one more shard run, and a reshard may add it
	nodes   int  // of each shard
	routers int
	proxy   bool // one more router is a proxy
	cascade bool // the third node follows the second
	upkeep  bool // the routers do their background work, whatever the seed
	direct  bool // no connection takes a detour
	patient bool // the nodes have the default HA profile, not the fast one
	manual  bool // only an operator promotes a standby
	damages bool // files get damaged, so the nodes check them often
	tenants bool // tenants have clients, and the processes are short of processors and of memory for statements
	mode    ha.Mode
}

// shapeOf gives even seeds several shards, and odd seeds one.
func shapeOf(seed uint64) shape {
	if seed >= firstDisaster {
		return disasterShape(seed)
	}
	rng := stream(seed, 5)
	if seed >= firstParallel {
		return shape{shards: 3, spare: rng.IntN(2) == 0, nodes: 2, routers: 2, mode: pick(rng, []ha.Mode{ha.SemiSync, ha.Sync})}
	}
	modes := []ha.Mode{ha.Async, ha.SemiSync, ha.SemiSync, ha.Sync, ha.Quorum}
	s := shape{shards: 1, nodes: 2 + rng.IntN(2), routers: 1}
	if seed%2 == 0 {
		s = shape{shards: []int{1, 2, 2, 2, 2, 2, 3, 3}[rng.IntN(8)], nodes: 2 + rng.IntN(6)/5, routers: 2}
		s.spare = s.shards == 1 || s.shards == 2 && rng.IntN(5) == 0
		s.tenants = stream(seed, 89).IntN(4) == 0
		modes = modes[1:] // an async failover may take back one shard's part of a transaction
	}
	if s.nodes == 2 { // where a majority is both
		modes = modes[:len(modes)-1]
	}
	s.mode = modes[rng.IntN(len(modes))]
	if s.damages = seed >= firstFlip; s.damages && s.mode == ha.Async { // the damaged copy may be the only one of a write
		s.mode = ha.SemiSync
	}
	s.proxy, s.cascade = seed%8 == 7, seed%4 == 1 && s.nodes == 3 && s.mode != ha.Quorum
	return s
}

// groups is the number of shards that have machines.
func (s shape) groups() int {
	if s.spare {
		return s.shards + 1
	}
	return s.shards
}

// sharded reports whether the cluster has, or may get, several shards.
func (s shape) sharded() bool { return s.groups() > 1 }

func (s shape) String() string {
	return fmt.Sprintf("%d shards and %d spare, of %d nodes in mode %s; %d routers; proxy %t, cascade %t, tenants %t",
		s.shards, s.groups()-s.shards, s.nodes, s.mode, s.routers, s.proxy, s.cascade, s.tenants)
}
