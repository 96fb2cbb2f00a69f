package liveness

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// TestSilentRouter checks that only the open sessions of a silent router are ended, and only by a primary.
func TestSilentRouter(t *testing.T) {
	var r Routers
	ended := map[string]int{}
	join := func(name string) func() { return r.Join(name, func() { ended[name]++ }) }
	join("alive")
	join("frozen")
	join("frozen")
	join("frozen")()
	intervals := int(Limit / Every)
	for range 2 * intervals {
		r.Tick(false)
	}
	for i := range intervals + 1 {
		if len(ended) > 0 {
			t.Fatalf("after %d intervals: ended %v", i, ended)
		}
		r.Heard("alive")
		r.Tick(true)
	}
	if len(ended) != 1 || ended["frozen"] != 2 {
		t.Errorf("ended %v, want two sessions of the frozen router", ended)
	}
}

func TestSilentShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h Heartbeats
		var hangs atomic.Bool
		hangs.Store(true)
		ctx, stop := context.WithCancel(t.Context())
		go h.Run(ctx, func() []cluster.ShardID { return []cluster.ShardID{1, 2} }, func(ctx context.Context, id cluster.ShardID) bool {
			if id == 2 && hangs.Load() {
				<-ctx.Done()
			}
			return ctx.Err() == nil
		})
		time.Sleep(Every + answerWait + time.Millisecond)
		if h.Silent(1) || !h.Silent(2) {
			t.Errorf("silent: shard 1 %t, shard 2 %t; want only shard 2", h.Silent(1), h.Silent(2))
		}
		hangs.Store(false)
		time.Sleep(4 * Every)
		if h.Silent(2) {
			t.Error("shard 2 answers again, and still counts as silent")
		}
		stop()
	})
}
