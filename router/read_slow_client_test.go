package router_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/types"
)

// slowClient takes its time over the first row.
type slowClient struct {
	*client
	pause time.Duration
}

func (c *slowClient) DataRow(row types.Row) error {
	time.Sleep(c.pause)
	c.pause = 0
	return c.client.DataRow(row)
}

// TestSlowReader commits a write over several shards whose client reads its rows for longer than a
// prepared transaction waits for a router that says nothing.
func TestSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
		c.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
		if err := c.s.SimpleQuery(t.Context(), "UPDATE t SET n = 1 RETURNING id", &slowClient{c, 8 * time.Second}); err != nil {
			t.Error(err)
		}
		if got, want := c.must("SELECT sum(n) FROM t"), "30\n"; got != want {
			t.Errorf("of 30 rows %sare changed", got)
		}
	})
}

// TestBackAfterRefusal ends statements about when they go out, some before their shard is told
// anything, and goes back behind them.
func TestBackAfterRefusal(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	over, cancel := context.WithCancel(t.Context())
	cancel()
	for _, before := range []string{"BEGIN; SAVEPOINT a", "BEGIN; INSERT INTO t VALUES (1, 0); SAVEPOINT a"} {
		refused := 0
		for range 50 {
			c.must(before)
			if err := c.s.SimpleQuery(over, "INSERT INTO t VALUES (2, 0)", c); types.CodeOf(err) == "57014" {
				refused++
			}
			c.must("ROLLBACK TO a; INSERT INTO t VALUES (2, 0); ROLLBACK TO a; COMMIT")
			c.must("DELETE FROM t")
		}
		if refused == 0 {
			t.Errorf("%s: no statement was refused", before)
		}
	}
}
