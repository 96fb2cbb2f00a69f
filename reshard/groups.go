package reshard

import (
	"cmp"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hashring"
)

// placeGroups adjusts the moves of slots so that a group moves exactly if that evens out the groups' bytes. Its slot
// exchanges its destination with an ordinary slot of the same shard, so each shard gives and takes as many as before.
func placeGroups(owners []cluster.ShardID, moves []hashring.Move, shards []hashring.Shard, groups Weights) []hashring.Move {
	if len(groups) == 0 {
		return moves
	}
	p := groupPlan{owners: owners, next: slices.Clone(owners), groups: groups, weight: map[cluster.ShardID]float64{}, load: map[cluster.ShardID]float64{}}
	for _, m := range moves {
		p.next[m.Slot] = m.To
	}
	for _, s := range shards {
		p.weight[s.ID] = float64(s.Weight)
	}
	for u, bytes := range groups {
		p.load[owners[u.N]] += float64(bytes)
	}
	largestFirst := func(a, b Unit) int { return cmp.Or(cmp.Compare(groups[b], groups[a]), cmp.Compare(a.N, b.N)) }
	for _, u := range slices.SortedFunc(maps.Keys(groups), largestFirst) {
		p.place(int(u.N), float64(groups[u]))
	}
	moves = nil
	for slot, to := range p.next {
		if to != owners[slot] {
			moves = append(moves, hashring.Move{Slot: slot, From: owners[slot], To: to})
		}
	}
	return moves
}

// groupPlan is the state of placeGroups.
type groupPlan struct {
	owners, next []cluster.ShardID // by slot
	groups       Weights
	weight, load map[cluster.ShardID]float64
}

// place gives a group the least loaded of the destinations that the ordinary slots of its shard have, or its own. It
// prefers to stay.
func (p *groupPlan) place(slot int, bytes float64) {
	from, best := p.owners[slot], slot
	p.load[from] -= bytes
	after := func(slot int) float64 { return (p.load[p.next[slot]] + bytes) / p.weight[p.next[slot]] }
	for other, owner := range p.owners {
		if _, group := p.groups[Unit{N: uint32(other)}]; group || owner != from {
			continue
		}
		if after(other) < after(best) || after(other) == after(best) && p.next[other] == from && p.next[best] != from {
			best = other
		}
	}
	p.next[slot], p.next[best] = p.next[best], p.next[slot]
	p.load[p.next[slot]] += bytes
}
