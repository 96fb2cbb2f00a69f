package ha_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// A standby shows a commit that comes alone at once, and the last of many soon after; those in
// between cost no message of their own.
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
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute + 77*time.Millisecond)
		if put("alone"); !shown("alone") {
			t.Error("a commit that comes alone is not shown at once")
		}
		before := primary.node.Metrics().HeartbeatsSent
		for i := range 50 {
			time.Sleep(time.Millisecond)
			put(fmt.Sprint(i))
		}
		if sent := primary.node.Metrics().HeartbeatsSent - before; sent > 2 || !shown("48") {
			t.Errorf("%d heartbeats for 50 commits; the last but one is shown: %v", sent, shown("48"))
		}
		if time.Sleep(10 * time.Millisecond); !shown("49") {
			t.Error("the last commit is not shown after two lulls")
		}
	})
}
