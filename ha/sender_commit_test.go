package ha_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// A standby shows the commits of a lone client at once, and the last of a crowd soon after; those
// in between cost no message of their own.
func TestCommitsAreAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		primary, standby := c.primary(0), c.nodes["b"]
		c.state(primary, "b", "streaming")
		shown := func(key string) bool {
			synctest.Wait()
			_, ok := standby.shard.snapshot()[key]
			return ok
		}
		put := func(key string) {
			if err := primary.put(t.Context(), key, "x"); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(time.Minute + 77*time.Millisecond)
		for i := range 5 {
			if put(fmt.Sprint("alone ", i)); !shown(fmt.Sprint("alone ", i)) {
				t.Errorf("commit %d of a lone client is not shown at once", i)
			}
		}
		before := primary.node.Metrics().HeartbeatsSent
		for round := range 50 {
			var clients sync.WaitGroup
			for i := range 8 {
				clients.Go(func() { put(fmt.Sprint(round, i)) })
			}
			clients.Wait()
			time.Sleep(100 * time.Microsecond)
		}
		if sent := primary.node.Metrics().HeartbeatsSent - before; sent > 25 || !shown("47 7") {
			t.Errorf("%d heartbeats in 50 rounds; a round near the end is shown: %v", sent, shown("47 7"))
		}
		if time.Sleep(10 * time.Millisecond); !shown("49 7") {
			t.Error("the last commit is not shown after two lulls")
		}
	})
}

// Two clients form no large groups, but their next records come as soon as a crowd's. A lone client's commits are
// shown at once however fast they come.
func TestSmallGroupsAreNotAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		primary, standby := c.primary(0), c.nodes["b"]
		c.state(primary, "b", "streaming")
		commit := func(name string, clients int) (shown bool) {
			var all sync.WaitGroup
			for i := range clients {
				all.Go(func() {
					if err := primary.put(t.Context(), fmt.Sprint(name, " ", i), "x"); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			time.Sleep(time.Millisecond)
			_, shown = standby.shard.snapshot()[name+" 0"]
			return shown
		}
		time.Sleep(time.Minute + 77*time.Millisecond)
		for round := range 50 {
			if !commit(fmt.Sprint("alone", round), 1) {
				t.Errorf("commit %d of a lone client is not shown at once", round)
			}
		}
		before := primary.node.Metrics().HeartbeatsSent
		for round := range 100 {
			commit(fmt.Sprint("pair", round), 2)
		}
		if sent := primary.node.Metrics().HeartbeatsSent - before; sent > 50 {
			t.Errorf("%d heartbeats in 100 rounds", sent)
		}
		time.Sleep(10 * time.Millisecond)
		if _, shown := standby.shard.snapshot()["pair99 1"]; !shown {
			t.Error("the last commit is not shown after two lulls")
		}
	})
}
