package ha_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestLeaveBeforeStreaming stops a standby that has just started. It must not join the sync set afterwards.
func TestLeaveBeforeStreaming(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.SemiSync), "a", "b")
		a := c.primary(0)
		c.crash("b")
		time.Sleep(time.Minute)
		c.start("b")
		if err := c.nodes["b"].node.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(5 * time.Second); len(a.node.Lease().Members) > 0 {
			t.Errorf("the sync set is %v", a.node.Lease().Members)
		}
	})
}
