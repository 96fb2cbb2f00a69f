package simtest

import (
	"testing"
	"time"

	"github.com/heliosdb/helios/ha"
)

// TestCascadingStandbyAwaitsStore starts a standby of a standby with an empty disk during an outage of the
// control store. It cannot check its upstream until the store returns.
func TestCascadingStandbyAwaitsStore(t *testing.T) {
	playShape(t, shape{shards: 1, nodes: 3, routers: 1, cascade: true, mode: ha.SemiSync}, func(c *scenario) {
		c.run("CREATE TABLE t AS SELECT 1 AS id")
		restore := c.store.crash()
		c.replaceCascadingDisk()
		time.Sleep(2 * time.Minute)
		restore()
		c.await("SELECT count(*) FROM helios.cluster_nodes WHERE state = 'streaming' AND lag_bytes = 0", "2")
	})
}
