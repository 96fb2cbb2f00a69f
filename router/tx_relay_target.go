package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/cluster/relay"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// relayAimer chooses the shards of relayed statements.
type relayAimer struct {
	clusterMap func() (*cluster.Map, error)
	placer     func(*cluster.Map, *catalog.Relation) (*placement.Placer, error)
	groupsOnly bool // the shards take no statement of a tenant
}

func (t *Tx) aimer() relayAimer {
	r := t.r
	groupsOnly := r.o.protocol() < protocol.RelayedTenants || r.o.OneShard != nil && r.o.OneShard()
	return relayAimer{r.clusterMap, r.placer, groupsOnly}
}

// aim chooses the slot whose shard gets a relayed statement. If its values lead to several shards, the router hands it
// back itself, at no round trip. The choice only saves round trips: the shard verifies it.
func (a relayAimer) aim(ctx context.Context, c *relay.Call, env *exec.Env) error {
	m, err := a.clusterMap()
	if err != nil {
		return err
	}
	switch {
	case a.groupsOnly && c.Home == 0:
		return c.HandBack("is not a group's")
	case len(c.Routes) > 0:
		return a.aimByRoutes(ctx, m, c, env)
	case !c.Routines: // it reads only reference tables
		c.Slot = relay.AnySlot
		return nil
	}
	var candidates []relay.Slot
	if c.Beside != nil {
		p, err := a.placer(m, c.Beside)
		if err != nil {
			return err
		}
		u, _ := p.Key(nil)
		candidates = append(candidates, relay.Slot(u.N))
	}
	if a.groupsOnly {
		c.Slot = candidates[0]
		return nil
	}
	for _, arg := range c.Arguments {
		candidates = append(candidates, slotOfArgument(ctx, m, arg, env))
	}
	c.Guess(candidates)
	return nil
}

// slotOfArgument returns the slot of the rows whose shard key is a function's argument.
func slotOfArgument(ctx context.Context, m *cluster.Map, arg ir.Expr, env *exec.Env) relay.Slot {
	v, err := exec.EvalConst(ctx, arg, env)
	if err != nil || v.IsNull() {
		return relay.AnySlot
	}
	return relay.Slot(placement.UnitOfKey(v, arg.Type(), len(m.Slots)).N)
}

func (a relayAimer) aimByRoutes(ctx context.Context, m *cluster.Map, c *relay.Call, env *exec.Env) error {
	shard, slot := cluster.None, relay.AnySlot // without a key other than NULL, any shard finds no rows
	for _, route := range c.Routes {
		p, err := a.placer(m, route.Rel)
		if err != nil {
			return err
		}
		keys, ok := exec.RelayedKeys(ctx, env, route)
		if !ok {
			return c.HandBack("cannot compute its shard keys in advance")
		}
		for _, key := range keys {
			u, _ := p.Key(key)
			owner := m.Slots[u.N].Shard
			if slot != relay.AnySlot && owner != shard {
				return c.HandBack("needs several shards")
			}
			if slot == relay.AnySlot || route.Rel.Placement.Strategy == catalog.Hash {
				shard, slot = owner, relay.Slot(u.N)
			}
		}
	}
	c.Slot = slot
	return nil
}

// relayTarget returns the shard that aim has chosen, by the map of the attempt.
func (s *statement) relayTarget(ctx context.Context) ([]target, error) {
	slot := s.env.Relay.Slot
	if slot == relay.AnySlot {
		return s.anywhere(ctx)
	}
	id, err := s.owner(placement.Unit{N: uint32(slot)})
	return []target{{shard: id}}, err
}
