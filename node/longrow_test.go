package node

import (
	"testing"
)

// TestLongRow holds that a router passes on a row that is longer than a message of a client may be.
func TestLongRow(t *testing.T) {
	p := newPair(t)
	p.options.world.SegmentBytes = 64 << 20
	p.start("a", first)
	c := p.route()
	mustExec(t, c, "CREATE TABLE t (x text, y text)")
	mustExec(t, c, "INSERT INTO t VALUES (repeat('x', 34000000), repeat('y', 34000000))")
	var n int
	if err := c.QueryRow(t.Context(), "SELECT length(x) + length(y) FROM t").Scan(&n); err != nil || n != 68_000_000 {
		t.Errorf("the row has %d characters, %v", n, err)
	}
}
