package exec

import (
	"context"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// relayedKeysMax bounds the values of a shard key that one scan of a relayed statement may have.
const relayedKeysMax = 4096

// RelayedKeys computes the shard keys of a route of a plan's confinement; a single table has one, which is nil. ok is
// false if they are too many or fail: the statement reports that error if it comes to the expression.
func RelayedKeys(ctx context.Context, env *Env, route ir.Route) (keys [][]types.Value, ok bool) {
	if len(route.Keys) == 0 {
		return [][]types.Value{nil}, true
	}
	keys, ok, err := KeyCombinations(ctx, env, route.Keys, relayedKeysMax)
	return keys, ok && err == nil
}
