package reshard

import (
	"fmt"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// Goal is what a job does apart from adding shards. At most one of Remove, Weights, By and Units is set. The
// zero Goal distributes the units among the shards by weight.
type Goal struct {
	Remove  []cluster.ShardID       `json:"remove,omitempty"`  // shards to empty and remove
	Weights map[cluster.ShardID]int `json:"weights,omitempty"` // stored in the map when the moves are done
	By      Measure                 `json:"by,omitempty"`      // what to balance
	Auto    bool                    `json:"auto,omitempty"`    // the balancer started the job

	Units   []Unit          `json:"units,omitempty"` // move to shard To
	To      cluster.ShardID `json:"to,omitempty"`
	Isolate bool            `json:"isolate,omitempty"` // To keeps only Units and the slots pinned there before
}

// Measure is a cost of units that can be balanced.
type Measure string

// The measures of a rebalance.
const (
	ByBytes Measure = "bytes" // size of the rows
	ByLoad  Measure = "load"  // recent accesses
)

// Rate limits the copying of a job, in MB (10^6 bytes) per second. Zero means that the operator has set no limit: a
// Parallel job then adapts its rate, and any other job runs at DefaultRate.
type Rate int

// Special rates.
const (
	Unlimited   Rate = -1
	DefaultRate Rate = 8
)

// MBPerSecond returns the rate as a fixed limit: DefaultRate if r is zero, and 0 if r is Unlimited.
func (r Rate) MBPerSecond() int {
	if r == 0 {
		r = DefaultRate
	}
	return max(0, int(r))
}

// Request describes a job to plan or start.
type Request struct {
	Shards  int // the number of shards afterwards; 0 if Goal decides it
	Goal    Goal
	Streams int
	Limit   Rate
}

// Operation names the goal for operators.
func (g Goal) Operation() string {
	switch {
	case len(g.Remove) > 0:
		return "drain"
	case len(g.Weights) > 0:
		return "weight"
	case g.Auto:
		return "automatic rebalance by " + string(g.By)
	case g.By != "":
		return "rebalance by " + string(g.By)
	case g.Isolate:
		return "isolate"
	case len(g.Units) > 0:
		return "move"
	}
	return "reshard"
}

// IsZero reports whether the goal is a plain reshard, which every protocol version can run.
func (g Goal) IsZero() bool { return g.Operation() == "reshard" }

// Apply returns s with the weight and the pinned slots that it has once the goal is reached.
func (g Goal) Apply(s cluster.Shard) cluster.Shard {
	weight, changed := g.Weights[s.ID]
	switch {
	case changed || slices.Contains(g.Remove, s.ID):
		s.Weight, s.Pinned = weight, nil
	case g.Isolate && s.ID == g.To:
		s.Weight, s.Pinned = 0, slices.Clone(s.Pinned)
		for _, u := range g.Units {
			s.Pinned = append(s.Pinned, u.N)
		}
		slices.Sort(s.Pinned)
		s.Pinned = slices.Compact(s.Pinned)
	case s.ID != g.To && len(s.Pinned) > 0:
		s.Pinned = slices.DeleteFunc(slices.Clone(s.Pinned), func(n uint32) bool { return slices.Contains(g.Units, Unit{N: n}) })
	}
	return s
}

// Empties reports whether the goal takes all units from a shard, apart from pinned slots.
func (g Goal) Empties(id cluster.ShardID) bool {
	weight, changed := g.Weights[id]
	return changed && weight == 0 || slices.Contains(g.Remove, id) || g.Isolate && id == g.To
}

// Survey holds the measurements that planning needs besides the map.
type Survey struct {
	Rows  Weights // row counts of the ranges and cells; slots have none
	Cost  Weights // by Goal.By, of all units
	Zones Zones
	// Groups has the bytes of the slots that hold whole tables, and so are unlike the others.
	Groups Weights
	// Neighbours has the nearest other cells of each cell of a vector-placed table, nearest first.
	Neighbours map[Unit][]uint32
}

// Plan returns the moves that reach the goal. m must contain the shards that the job adds.
func (g Goal) Plan(m *cluster.Map, survey Survey) ([]Move, error) {
	var shards []hashring.Shard
	pinned := map[Unit]bool{}
	for _, s := range m.Shards {
		s = g.Apply(s)
		shards = append(shards, hashring.Shard{ID: s.ID, Weight: s.Weight})
		for _, n := range s.Pinned {
			pinned[Unit{N: n}] = true
		}
	}
	if g.By != "" {
		return balance(m, survey.Cost, survey.Zones), nil
	}
	routes := map[[2]cluster.ShardID][]Unit{}
	for _, u := range g.Units {
		from := Owner(m, u)
		if from == cluster.None {
			return nil, fmt.Errorf("unit %d of space %d does not exist", u.N, u.Space)
		}
		if route := [2]cluster.ShardID{from, g.To}; from != g.To {
			routes[route] = append(routes[route], u)
		}
	}
	if len(g.Units) > 0 && !g.Isolate {
		return batches(routes), nil
	}
	moves, err := plan(m, shards, survey)
	// A job that empties a shard leaves the others alone, and so keeps an earlier rebalance.
	emptying := slices.ContainsFunc(m.Shards, func(s cluster.Shard) bool { return g.Empties(s.ID) })
	for _, move := range moves {
		for _, u := range move.Units {
			if route := [2]cluster.ShardID{move.From, move.To}; !pinned[u] && (!emptying || g.Empties(move.From)) {
				routes[route] = append(routes[route], u)
			}
		}
	}
	return batches(routes), err
}

// Owner returns the shard that owns a unit, or cluster.None.
func Owner(m *cluster.Map, u Unit) cluster.ShardID {
	if u.Space != 0 {
		o, _ := m.Cell(u.Space, u.N)
		return o.Shard
	}
	if int(u.N) >= len(m.Slots) {
		return cluster.None
	}
	return m.Slots[u.N].Shard
}

// Owned lists the units of each shard, in ascending order.
func Owned(m *cluster.Map) map[cluster.ShardID][]Unit {
	owned := map[cluster.ShardID][]Unit{}
	for n, o := range m.Slots {
		owned[o.Shard] = append(owned[o.Shard], Unit{N: uint32(n)})
	}
	for _, table := range slices.Sorted(maps.Keys(m.CellSets)) {
		for _, c := range m.CellSets[table].Cells {
			owned[c.Shard] = append(owned[c.Shard], Unit{Space: table, N: c.Cell})
		}
	}
	return owned
}

// Sum returns the total weight of some units.
func (w Weights) Sum(units []Unit) (sum int64) {
	for _, u := range units {
		sum += w[u]
	}
	return sum
}

// Allow reports whether a unit may be stored on a shard: in its zone, or anywhere if it has no zone
// or that zone has no shard.
func (z Zones) Allow(m *cluster.Map, u Unit, id cluster.ShardID) bool {
	zone := z[u]
	if s, _ := m.Shard(id); zone == "" || s.Zone == zone {
		return true
	}
	return !slices.ContainsFunc(m.Shards, func(s cluster.Shard) bool { return s.Zone == zone && s.State != cluster.Dead })
}
