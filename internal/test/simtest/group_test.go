package simtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/node"
)

// group is the machines of one shard.
type group struct {
	sim     *sim
	id      cluster.ShardID
	nodes   []*machine
	drained atomic.Bool // a client has asked to remove the shard, so its nodes may exit
}

func newGroup(s *sim, id int) *group {
	g := &group{sim: s, id: cluster.ShardID(id)}
	for i := range s.shape.nodes {
		g.nodes = append(g.nodes, newMachine(g, i, stream(s.seed, uint64(30+10*id+i))))
	}
	return g
}

// founding is the shard in the map that founds the cluster.
func (g *group) founding() cluster.Shard {
	shard := cluster.Shard{ID: g.id, Weight: 100}
	for _, m := range g.nodes {
		shard.Nodes = append(shard.Nodes, cluster.Node{ID: m.name, Role: cluster.Candidate, SQL: m.sql, Native: m.native})
	}
	return shard
}

func (g *group) lease() (ha.Lease, int64, error) {
	return consensus.Lease[ha.Lease](g.sim.store.observer(), g.id).Load(context.Background())
}

// primary is the machine that holds the lease.
func (g *group) primary() *machine {
	lease, _, err := g.lease()
	if i := slices.IndexFunc(g.nodes, func(m *machine) bool { return m.name == lease.Holder }); err == nil && i >= 0 {
		return g.nodes[i]
	}
	return g.nodes[0]
}

// standby is one of the others.
func (g *group) standby(rng *rand.Rand) *machine {
	p := g.primary()
	return pick(rng, slices.DeleteFunc(slices.Clone(g.nodes), func(m *machine) bool { return m == p }))
}

// describe logs what the nodes think.
func (g *group) describe() {
	lease, rev, err := g.lease()
	g.sim.trace("lease of shard %d at revision %d: %+v %v", g.id, rev, lease, err)
	for _, m := range g.nodes {
		m.inspect(func(n *node.Member) {
			g.sim.trace("%s: %+v, log ends at %v, terms %v", m.name, n.HA().Status(), n.Shard().Log().End(), n.Shard().Log().Terms())
		})
	}
}

// compare waits until all nodes hold the same state at the same LSN, byte by byte, wherever they keep large values.
func (g *group) compare() {
	s := g.sim
	_ = s.within(time.Minute, "the nodes to become equal", func(ctx context.Context) error {
		states := make([]*state, len(g.nodes))
		for i, m := range g.nodes {
			err := errors.New("a node is not there")
			m.inspect(func(n *node.Member) {
				states[i], err = exportState(ctx, n.Shard(), time.Since(s.began) > 20*time.Second)
			})
			if err != nil {
				return err
			}
		}
		for i, other := range states {
			if states[0].at != other.at {
				return fmt.Errorf("%s is at %v, %s at %v", g.nodes[0].name, states[0].at, g.nodes[i].name, other.at)
			}
		}
		for i, other := range states[1:] {
			if diff := states[0].diff(other); diff != "" {
				s.fail("%s and %s differ at %v: %s", g.nodes[0].name, g.nodes[i+1].name, other.at, diff)
			}
		}
		return nil
	})
}
