package remote

import (
	"context"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/types"
)

// Statements that wait for a shard's primary stay in memory. So many of them, and so many bytes
// of their text and arguments, may wait for one shard; more are refused at once.
const (
	waitingMax      = 1000
	waitingBytesMax = 64 << 20
)

// Weight is the key under which a context has a func() int64: the bytes that its statement
// holds while it waits. Contexts without one wait for nothing but themselves.
type Weight struct{}

// waiting counts what waits for each shard.
type waiting struct {
	mu sync.Mutex
	by map[cluster.ShardID]*crowd
}

type crowd struct {
	statements int
	bytes      int64
}

// enter lets a statement wait until left is called: 53200 if there is no room.
func (w *waiting) enter(ctx context.Context, shard cluster.ShardID) (left func(), err error) {
	weigh, ok := ctx.Value(Weight{}).(func() int64)
	if !ok {
		return func() {}, nil
	}
	bytes := weigh()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.by == nil {
		w.by = map[cluster.ShardID]*crowd{}
	}
	c := w.by[shard]
	if c == nil {
		c = &crowd{}
		w.by[shard] = c
	}
	if c.statements == waitingMax || c.bytes+bytes > waitingBytesMax {
		return nil, notSent(types.Errorf("53200", "too many statements are waiting for a primary of shard %d", shard).
			WithHint("%d statements with %d bytes are waiting; the limit is %d statements or %d bytes. Retry when the shard has a primary.",
				c.statements, c.bytes, waitingMax, waitingBytesMax))
	}
	c.statements, c.bytes = c.statements+1, c.bytes+bytes
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		c.statements, c.bytes = c.statements-1, c.bytes-bytes
	}, nil
}
