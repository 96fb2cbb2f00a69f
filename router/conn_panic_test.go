package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestPanicOfAPart has a goroutine panic that works for a statement with one of its shards: that
// statement or transaction fails, and nothing else does.
func TestPanicOfAPart(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	c.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 100) g")
	c.must("CREATE TABLE log (n int)")
	const state = "SELECT count(*), sum(n), (SELECT count(*) FROM log) FROM t"
	for _, x := range []struct {
		sql, text, staged string
		commits           bool // the request is the commit point, so the router finds out what became of it
	}{
		{"SELECT sum(n) FROM t WHERE n > -1", "SELECT sum(", "on", false},
		{"SELECT id FROM t ORDER BY n, id", "SELECT", "on", false},
		{"UPDATE t SET n = n + 1", "UPDATE", "on", false},
		{"INSERT INTO t SELECT g, 0 FROM generate_series(101, 120) g", "INSERT", "off", false},
		{"BEGIN; UPDATE t SET n = n + 1; COMMIT", "PREPARE TRANSACTION", "off", false},
		{"BEGIN; UPDATE t SET n = n + 1; COMMIT", "helios.commit", "off", true},
		{"INSERT INTO log SELECT generate_series(1, 20)", "PREPARE TRANSACTION", "on", true},
		{"BEGIN; UPDATE t SET n = n + 1; COMMIT", "PREPARE TRANSACTION", "on", true},
	} {
		c.must("SET helios.staged_commit = " + x.staged)
		for skip := range 3 {
			name := fmt.Sprintf("%s, %s %d", x.sql, x.text, skip)
			c.must("SELECT count(*) FROM t") // connections are made
			before := c.must(state)
			w.fault.mu.Lock()
			w.fault.text, w.fault.skip, w.fault.panics = x.text, skip, true
			w.fault.mu.Unlock()
			out := c.run(x.sql)
			w.fault.mu.Lock()
			met := w.fault.text == ""
			w.fault.text = ""
			w.fault.mu.Unlock()
			failed := strings.Contains(out, "ERROR")
			if !met {
				continue
			}
			c.run("ROLLBACK")
			after := c.must(state)
			if !strings.Contains(out, "ERROR 40003") && failed != (after == before) {
				t.Errorf("%s: %s but %s has become %s", name, out, before, after)
			}
			if !strings.Contains(out, "ERROR XX000") && !x.commits {
				t.Errorf("%s: %s", name, out)
			}
		}
	}
}
