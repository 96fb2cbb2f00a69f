package remote

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// Reachable reports whether a connection to a shard's primary is idle, or can be opened within wait.
// Unlike Get it does not wait for a failover.
func (s *Shards) Reachable(ctx context.Context, shard cluster.ShardID, wait time.Duration) bool {
	var room [1]cluster.Node
	nodes, _ := s.nodes(room[:0], shard, Primary) // none after an error
	if len(nodes) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	conn, err := s.client.Pool(nodes[0].SQL, s.database).GetMore(ctx)
	if err == nil {
		conn.Release()
	}
	return err == nil
}
