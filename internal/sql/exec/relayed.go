package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// relayedKeysMax bounds the values of a shard key that one scan of a relayed statement may have.
const relayedKeysMax = 4096

// RelayedUnits computes the units of a route of a plan's confinement, whose table p places. ok is false if the keys are
// too many or fail: the statement reports that error if it comes to the expression.
func RelayedUnits(ctx context.Context, env *Env, route ir.Route, p *placement.Placer) (units []placement.Unit, ok bool) {
	if len(route.Keys) == 0 { // a single table
		return p.UnitsOf(nil), true
	}
	keys, ok, err := KeyCombinations(ctx, env, route.Keys, relayedKeysMax)
	if !ok || err != nil {
		return nil, false
	}
	for _, key := range keys {
		units = append(units, p.UnitsOf(key)...)
	}
	return units, true
}
