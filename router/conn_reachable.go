package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// probeWait is how long a shard may take to accept a connection while another could answer instead.
const probeWait = 200 * time.Millisecond

// firstReachable returns the first shard, from position start on, whose primary is up. If none is, the
// caller waits for that at start.
func firstReachable(ctx context.Context, o *Options, ids []cluster.ShardID, start int) cluster.ShardID {
	for i := 0; i < len(ids) && len(ids) > 1; i++ {
		if id := ids[(start+i)%len(ids)]; !o.Heartbeats.Silent(id) && o.Shards.Reachable(ctx, id, probeWait) {
			return id
		}
	}
	return ids[start%len(ids)]
}
