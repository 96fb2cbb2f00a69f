package ha_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/ha"
)

// slowConn brings a megabyte a second.
type slowConn struct{ net.Conn }

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(time.Duration(n) * time.Microsecond)
	return n, err
}

// TestLevelAsync: a primary of mode async is stopped while its standby is seconds behind. It waits
// for that one, or it would take answered writes with it.
func TestLevelAsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, pairRules(ha.Async), "a", "b")
		a := c.primary(0)
		c.crash("b")
		c.mu.Lock()
		c.mu.slow = true
		c.mu.Unlock()
		c.start("b")
		c.state(a, "b", "streaming")
		for i := range 30 {
			if err := a.put(t.Context(), fmt.Sprint(i), strings.Repeat("v", 100_000)); err != nil {
				t.Fatal(err)
			}
		}
		began := time.Now()
		if err := a.node.Level(t.Context(), time.Second/2); err != nil {
			t.Error(err)
		}
		if rows := len(c.nodes["b"].shard.snapshot()); rows != 30 {
			t.Errorf("after %v the standby has %d rows of 30", time.Since(began), rows)
		}
	})
}
