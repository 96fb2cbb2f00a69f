package simtest

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestReaderOfIntentWaitsOnce reads a prepared row while its coordinator shard is down. The participant waits for
// that shard, and the router must not repeat the wait.
func TestReaderOfIntentWaitsOnce(t *testing.T) {
	playShape(t, shape{shards: 2, nodes: 2, routers: 1, mode: ha.SemiSync}, func(c *scenario) {
		c.run("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (helios.strategy = 'hash')", "INSERT INTO t SELECT generate_series(1, 30), 0")
		id := c.run("SELECT min(id) FROM t JOIN helios.slots ON slot = t.helios_slot WHERE shard = 2")
		c.run("BEGIN; UPDATE t SET n = 1; PREPARE TRANSACTION 'p'")
		for _, m := range c.groups[0].nodes {
			m.powerOff()
		}
		began := time.Now()
		_, err := c.try("SELECT n FROM t WHERE id = " + id)
		if waited := time.Since(began); codeOf(err) != "57P03" || waited < 25*time.Second || waited > 35*time.Second {
			c.fail("after %v: %v, want 57P03 after 30 s", waited, err)
		}
	})
}
