// Package redundancy decides whether rows may move between shards without ending up with fewer copies.
// Reshards, automatic placement changes and the upkeep of cells all ask it before rows change their shard.
package redundancy

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/ha"
	"github.com/heliosdb/helios/types"
)

// Check fails with 55000 while a shard of to has fewer standbys in its sync set than a shard of from. The
// caller waits and asks again.
func Check(ctx context.Context, store consensus.Store, from, to []cluster.ShardID) error {
	var source cluster.ShardID
	most := 0
	for _, id := range from {
		n, err := standbys(ctx, store, id)
		if err != nil {
			return err
		}
		if n > most {
			source, most = id, n
		}
	}
	if most == 0 {
		return nil
	}
	for _, id := range to {
		n, err := standbys(ctx, store, id)
		if err != nil {
			return err
		}
		if n < most {
			return types.Errorf("55000", "waiting for a standby of shard %d: it has %d in its sync set, and shard %d has %d", id, n, source, most)
		}
	}
	return nil
}

func standbys(ctx context.Context, store consensus.Store, id cluster.ShardID) (int, error) {
	lease, _, err := consensus.Lease[ha.Lease](store, id).Load(ctx)
	return len(lease.Members), err
}
