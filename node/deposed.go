package node

import (
	"context"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// readBarrier keeps reads current for the sessions that began while their node was the primary. Their clients
// may have chosen the node for that, as with target_session_attrs, and are not told when it becomes a standby.
type readBarrier struct {
	id      cluster.ShardID
	local   *shard.Shard
	primary *forwarder
	hold    time.Duration
}

// await is shard.EngineOptions.CatchUp. It waits for a primary as long as a forwarded write would, and then
// fails with 57P03.
func (b readBarrier) await(ctx context.Context) (hlc.Timestamp, error) {
	limited, cancel := context.WithTimeout(ctx, b.hold)
	defer cancel()
	at, err := b.primaryVisible(limited)
	if err == nil {
		err = b.local.WaitVisible(limited, at)
	}
	if err != nil && ctx.Err() == nil {
		e := types.Errorf("57P03", "this node is no longer the primary of shard %d, and cannot confirm that its rows are current", b.id).
			WithHint("Connect to the primary or to a router. A new session on this node reads as on any standby.")
		e.Cause = err
		return 0, e
	}
	return at, err
}

// primaryVisible returns the timestamp of the newest commit of the shard's serving primary. It retries until
// ctx ends, because the cluster map may still name a node that has stepped down.
func (b readBarrier) primaryVisible(ctx context.Context) (hlc.Timestamp, error) {
	for backoff := retry.NewBackoff(5*time.Millisecond, 250*time.Millisecond); ; {
		text, err := b.primary.one(ctx, b.id, shardproto.PrimaryCatalogVersion) // its first column
		if err == nil {
			return shardproto.ParseTimestamp(text)
		}
		if retry.Sleep(ctx, backoff.Next()) != nil {
			return 0, err
		}
	}
}
