package simtest

import (
	"testing"

	"github.com/heliosdb/helios/ha"
)

// TestRemoveJustStopped removes a standby before its primary has seen the end of its stream.
func TestRemoveJustStopped(t *testing.T) {
	play(t, 1, ha.SemiSync, func(c *scenario) {
		m := c.groups[0].standby(c.rng)
		remove := "CALL helios.remove_node('" + m.name + "')"
		c.refuse(remove, "55000")
		m.powerOff()
		c.run(remove)
		c.await("SELECT count(*) FROM helios.cluster_nodes WHERE shard = 1", "1")
	})
}
