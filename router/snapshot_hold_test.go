package router_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestHoldSnapshot lets a REPEATABLE READ transaction grow old: the shards hear of its
// snapshot, and of its end.
func TestHoldSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		c := w.connect(w.newRouter(7))
		c.must("CREATE TABLE t (id int PRIMARY KEY)")
		c.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
		c.must("SELECT count(*) FROM t")
		held := func(want int) bool {
			for range 100 {
				n := 0
				for _, node := range w.nodes {
					n += len(node.now().shard.Holds())
				}
				if n == want {
					return true
				}
				time.Sleep(100 * time.Millisecond)
			}
			return false
		}
		if !held(0) {
			t.Error("a recent snapshot is held")
		}
		w.ahead.Store(30_000)
		if !held(2) {
			t.Error("an old snapshot is not held on both shards")
		}
		c.must("COMMIT")
		if !held(0) {
			t.Error("a snapshot is held after its end")
		}
	})
}

// TestHoldBeginsAtRefusal holds that a statement waits for a primary however long it has run before, and
// that the error at the end of that wait speaks of the cluster, not of the node that refused.
func TestHoldBeginsAtRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.limits.Hold = 200 * time.Millisecond
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 30)")
		w.node(2).lapses.Store(1 << 40)
		if out := c.run("SELECT count(*) FROM t"); !strings.HasPrefix(out, "ERROR 57P03: a shard of the statement") || strings.Contains(out, "Connect to a router") {
			t.Errorf("without a primary: %s", out)
		}
		w.fault.mu.Lock()
		w.fault.text, w.fault.to, w.fault.passes = "max", 2, true
		w.fault.then = func() {
			time.Sleep(2 * w.limits.Hold)
			w.node(2).lapses.Store(0)
		}
		w.fault.mu.Unlock()
		c.must("SELECT max(id + 1) FROM t")
	})
}
