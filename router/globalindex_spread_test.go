package router_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

// TestDriverDiesBeforeGrowth ends the one who makes and fills the global indexes of a lone shard at each
// of its messages, before and after the shard has heard it: clients go on, and the next one finishes.
func TestDriverDiesBeforeGrowth(t *testing.T) {
	t.Parallel()
	for step, died := 0, true; died; step++ {
		for _, heard := range []bool{false, true} {
			t.Run(fmt.Sprintf("message=%d/heard=%t", step, heard), func(t *testing.T) { died = dieInSpread(t, step, heard) })
		}
	}
}

func dieInSpread(t *testing.T, step int, heard bool) (died bool) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, u text UNIQUE, d int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	c.must("CREATE UNIQUE INDEX ON t (upper(u)) WHERE id % 2 = 0")
	c.must("INSERT INTO t SELECT g, 'u' || g, g FROM generate_series(1, 100) g")

	first := w.newRouter(2)
	ctx, die := context.WithCancel(t.Context())
	defer die()
	w.fault.mu.Lock()
	w.fault.text, w.fault.skip, w.fault.deliver, w.fault.then = "S\x00\x00\x00\x04", step, heard, die // Sync
	w.fault.mu.Unlock()
	err := first.SpreadKeys(ctx)
	w.fault.mu.Lock()
	died, w.fault.text = w.fault.text == "", ""
	w.fault.mu.Unlock()
	if !died && err != nil {
		t.Fatal(err)
	}

	c.must("DELETE FROM t WHERE id <= 10; INSERT INTO t VALUES (1, 'u2', 2), (2, 'u1', 1); UPDATE t SET u = 'u3' WHERE id = 50")
	next := w.newRouter(3)
	if err := next.SpreadKeys(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.sound(next)
	for rel := range next.Catalog().Relations() {
		for _, x := range rel.AllIndexes() {
			if x.GlobalFilling || x.Unique && !x.Primary && !x.Hidden && x.Global == 0 {
				t.Errorf("the global index of %s is not in use", x.Name)
			}
		}
	}
	last := w.connect(next)
	for _, row := range []string{"(1000, 'u1', NULL)", "(1000, 'U60', NULL)", "(1000, NULL, 99)"} {
		if got := last.run("INSERT INTO t VALUES " + row); !strings.Contains(got, "ERROR 23505") {
			t.Errorf("%s: %s", row, got)
		}
	}
	return died
}
