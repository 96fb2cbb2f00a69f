package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// probeWait is how long a shard may take to accept a connection when another shard could answer instead.
const probeWait = 200 * time.Millisecond

// firstReachable returns the first of ids, from position start on and wrapping around, whose primary is up.
// If none is, it returns the one at start, for the caller to wait for.
func firstReachable(ctx context.Context, o *Options, ids []cluster.ShardID, start int) cluster.ShardID {
	for i := 0; i < len(ids) && len(ids) > 1; i++ {
		if id := ids[(start+i)%len(ids)]; !o.Heartbeats.Silent(id) && o.Shards.Reachable(ctx, id, probeWait) {
			return id
		}
	}
	return ids[start%len(ids)]
}
