package reshard

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/cluster"
)

// A shard's share is the part of the total cost that its weight entitles it to. Its level is its cost divided by
// its share, so 1 is balanced. The peak is the highest level in the cluster.
const (
	// balanceTrigger is the peak up to which nothing moves.
	balanceTrigger = 1.10
	// balanceTolerance is how close to 1 a plan tries to bring each level.
	balanceTolerance = 0.02
	// balanceGain is the factor by which a plan must lower the peak. Because each plan does, no
	// sequence of plans returns to an earlier placement. That holds even if each measurement is off by
	// up to 2.5 %, since 0.95 × 1.025 / 0.975 < 1.
	balanceGain = 0.95
)

// bin is the planner's model of a shard: its cost after the moves planned so far, and its share.
type bin struct {
	id          cluster.ShardID
	cost, share float64
	units       []Unit // those that may still move, most costly first
}

func (b *bin) level(added float64) float64 { return (b.cost + added) / b.share }

// balancer holds the state of one plan.
type balancer struct {
	m      *cluster.Map
	cost   Weights
	zones  Zones
	bins   []*bin
	routes map[[2]cluster.ShardID][]Unit
}

// balance plans moves that make the cost of each shard proportional to its weight. Shards of weight 0 take no
// part. It plans nothing unless the peak is above balanceTrigger and falls by balanceGain. A unit moves at
// most once.
func balance(m *cluster.Map, cost Weights, zones Zones) []Move {
	b := newBalancer(m, cost, zones)
	before := b.peak()
	if before <= balanceTrigger {
		return nil
	}
	// First move the units that keep the target within its share. Then accept a unit that overshoots, if the
	// higher of the two levels falls by at least half of what the source loses.
	b.pass(func(from, to *bin, c float64) bool {
		return from.level(-c) >= 1-balanceTolerance && to.level(c) <= 1+balanceTolerance
	})
	b.pass(func(from, to *bin, c float64) bool { return to.level(c) <= from.level(-c/2) })
	if b.peak() > before*balanceGain {
		return nil
	}
	return batches(b.routes)
}

func newBalancer(m *cluster.Map, cost Weights, zones Zones) *balancer {
	b := &balancer{m: m, cost: cost, zones: zones, routes: map[[2]cluster.ShardID][]Unit{}}
	owned := Owned(m)
	var total, weights float64
	for _, s := range m.Shards {
		if s.State != cluster.Active || s.Weight == 0 {
			continue
		}
		x := &bin{id: s.ID, cost: float64(cost.Sum(owned[s.ID])), share: float64(s.Weight)}
		// A replica cell serves the searches of its own shard, so it stays.
		x.units = slices.DeleteFunc(owned[s.ID], func(u Unit) bool { return cost[u] <= 0 || cluster.IsBorder(u.N) })
		slices.SortStableFunc(x.units, func(u, v Unit) int { return cmp.Compare(cost[v], cost[u]) })
		b.bins, total, weights = append(b.bins, x), total+x.cost, weights+x.share
	}
	for _, x := range b.bins {
		x.share *= max(total, 1) / weights
	}
	return b
}

func (b *balancer) peak() (peak float64) {
	for _, x := range b.bins {
		peak = max(peak, x.level(0))
	}
	return peak
}

// pass goes once through the units of all shards that are above their share, highest level first. It offers each
// unit to the shard whose level would be lowest with it, and plans the move if accept agrees.
func (b *balancer) pass(accept func(from, to *bin, cost float64) bool) {
	slices.SortStableFunc(b.bins, func(x, y *bin) int { return cmp.Compare(y.level(0), x.level(0)) })
	for _, from := range b.bins {
		var kept []Unit
		for _, u := range from.units {
			c := float64(b.cost[u])
			to := b.target(from, u, c)
			if to == nil || from.level(0) <= 1+balanceTolerance || !accept(from, to, c) {
				kept = append(kept, u)
				continue
			}
			from.cost, to.cost = from.cost-c, to.cost+c
			route := [2]cluster.ShardID{from.id, to.id}
			b.routes[route] = append(b.routes[route], u)
		}
		from.units = kept
	}
}

// target returns the shard whose level would be lowest with a unit of cost c, or nil if no other shard may
// store the unit.
func (b *balancer) target(from *bin, u Unit, c float64) (best *bin) {
	for _, x := range b.bins {
		if x != from && (best == nil || x.level(c) < best.level(c)) && b.zones.Allow(b.m, u, x.id) {
			best = x
		}
	}
	return best
}

// Balancer holds the settings of the automatic balancer. The zero value is off.
type Balancer struct {
	By              Measure `json:"by,omitempty"`
	IntervalSeconds int     `json:"interval_seconds,omitempty"` // between checks, and after a job
	Limit           Rate    `json:"limit,omitempty"`
}

// KeyUsage counts the rows or the accesses of one value of a table's shard key.
type KeyUsage struct {
	Table uint32
	Key   string // empty for accesses to a unit as a whole
	Unit  Unit
	Count int64
}
