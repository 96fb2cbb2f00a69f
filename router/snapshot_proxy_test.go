package router_test

import (
	"fmt"
	"testing"
)

// TestProxyOfTwoShards: no node has all rows once the cluster of a proxy has a second shard.
func TestProxyOfTwoShards(t *testing.T) {
	w := newWorld(t, 2)
	w.anywhere = true
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY)")
	c.must("INSERT INTO t SELECT generate_series(1, 20)")
	for _, begin := range []string{"", "BEGIN READ ONLY", "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"} {
		c.run(begin)
		if got := c.must("SELECT count(*), count(DISTINCT id) FROM t"); got != "20 | 20\n" {
			t.Errorf("%s: of 20 rows it counts %s", begin, got)
		}
		for id := range 20 {
			if got := c.must(fmt.Sprintf("SELECT id FROM t WHERE id = %d", id+1)); got != fmt.Sprintln(id+1) {
				t.Errorf("%s: row %d: %q", begin, id+1, got)
			}
		}
		c.run("ROLLBACK")
	}
}
