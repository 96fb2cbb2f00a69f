package router_test

import (
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// TestIndexOnlyAfterMove moves a slot whose rows have changed and gone, which leaves stale entries on its
// new shard.
func TestIndexOnlyAfterMove(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, tag text, n int); CREATE INDEX ON t (tag DESC)")
	c.must("INSERT INTO t SELECT g, 'old', g FROM generate_series(1, 1000) g")
	c.must("UPDATE t SET tag = 'new' WHERE id % 2 = 0; DELETE FROM t WHERE id % 4 = 1")
	const query = "SELECT count(*), sum(id), min(tag) FROM t WHERE tag = 'old'"
	if plan := c.must("EXPLAIN " + query); !strings.Contains(plan, "Index Only Scan") {
		t.Fatalf("the plan reads rows:\n%s", plan)
	}
	check := func(when string) {
		t.Helper()
		if got := c.must(query) + c.must("SELECT count(*) FROM t WHERE id > 0"); got != "250 | 125250 | old\n750\n" {
			t.Errorf("%s: %s", when, got)
		}
	}
	check("before the move")
	for source := w.connectShard(2); source.must("SELECT count(*) FROM pg_prepared_xacts") != "0\n"; { // a copy has no intents
		time.Sleep(time.Millisecond)
	}
	for slot := 1; slot < 16; slot += 2 {
		w.copySlot(uint32(slot))
		check("during the move")
		err := w.change(func(m *cluster.Map) (*cluster.Map, error) { return m.WithSlot(slot, cluster.Owner{Shard: 1, Epoch: 3}) })
		if err != nil {
			t.Fatal(err)
		}
	}
	check("after the move")
}
