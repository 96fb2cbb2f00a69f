package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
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
	groupsOnly := r.splitsTenants || r.o.OneShard != nil && r.o.OneShard()
	return relayAimer{r.clusterMap, r.placer, groupsOnly}
}

// aim chooses the unit whose shard gets a relayed statement. If its values lead to several shards, the router hands it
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
		c.Unit = relay.Anywhere
		return nil
	}
	var candidates []placement.Unit
	if c.Beside != nil {
		p, err := a.placer(m, c.Beside)
		if err != nil {
			return err
		}
		candidates = p.UnitsOf(nil)
	}
	if a.groupsOnly {
		c.Unit = candidates[0]
		return nil
	}
	for _, arg := range c.Arguments {
		candidates = append(candidates, slotOfArgument(ctx, m, arg, env))
	}
	c.Guess(candidates)
	return nil
}

// slotOfArgument returns the slot of the rows whose shard key is a function's argument.
func slotOfArgument(ctx context.Context, m *cluster.Map, arg ir.Expr, env *exec.Env) placement.Unit {
	v, err := exec.EvalConst(ctx, arg, env)
	if err != nil || v.IsNull() {
		return relay.Anywhere
	}
	return placement.UnitOfKey(v, arg.Type(), len(m.Slots))
}

func (a relayAimer) aimByRoutes(ctx context.Context, m *cluster.Map, c *relay.Call, env *exec.Env) error {
	shard, chosen := cluster.None, relay.Anywhere // without a key other than NULL, any shard finds no rows
	for _, route := range c.Routes {
		p, err := a.placer(m, route.Rel)
		if err != nil {
			return err
		}
		units, ok := exec.RelayedUnits(ctx, env, route, p)
		if !ok {
			return c.HandBack("cannot compute its shard keys in advance")
		}
		for _, u := range units {
			owner, err := ownerOf(m, u)
			if err != nil {
				return c.HandBack("needs a unit that the router's map lacks")
			}
			if shard != cluster.None && owner != shard {
				return c.HandBack("needs several shards")
			}
			if shard == cluster.None || route.Rel.Placement.Strategy != catalog.Single {
				shard, chosen = owner, u
			}
		}
	}
	c.Unit = chosen
	return nil
}

// relayTarget returns the shard that aim has chosen, by the map of the attempt. The unit of the session's last
// statement may be gone with its table.
func (s *statement) relayTarget(ctx context.Context) ([]target, error) {
	if u := s.env.Relay.Unit; u != relay.Anywhere {
		if id, err := s.owner(u); err == nil {
			return []target{{shard: id}}, nil
		}
	}
	return s.anywhere(ctx)
}
