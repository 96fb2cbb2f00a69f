package ha_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestCopyBack: in mode async c, behind a relay, has applied more than the node that takes over when
// primary and relay die. It cannot undo that, and copies the new primary, though that is at an
// earlier LSN.
func TestCopyBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.Async), "a", "b", "c<b", "d")
		a := c.primary(0)
		c.state(a, "d", "streaming")
		c.state(c.nodes["b"], "c", "streaming")
		c.crash("d")
		for i := range 100 {
			if err := a.put(t.Context(), fmt.Sprint(i), "v"); err != nil {
				t.Fatal(err)
			}
		}
		for len(c.nodes["c"].shard.snapshot()) < 100 {
			time.Sleep(10 * time.Millisecond)
		}
		c.crash("a")
		c.crash("b")
		c.start("d")
		d := c.primary(1)
		if err := d.put(t.Context(), "new", "v"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if rows := c.nodes["c"].shard.snapshot(); len(rows) != 1 || rows["new"] != "v" {
			t.Errorf("c has %d rows, the new primary 1", len(rows))
		}
	})
}
