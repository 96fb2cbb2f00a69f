package router_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/shard"
)

// TestAgainWithoutShard updates rows on three shards by the first statement of a transaction whose
// snapshot one shard has missed. That shard has it run again: the others must not keep the first run.
// Time stands still, or the router's periodic requests could tell it of that shard's last commit.
func TestAgainWithoutShard(t *testing.T) { synctest.Test(t, testAgainWithoutShard) }

func testAgainWithoutShard(t *testing.T) {
	w := newWorld(t, 3)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	a.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
	b.must("SELECT count(*) FROM t")
	b.must("UPDATE t SET n = 0 WHERE id = " + strings.Fields(a.must("SELECT min(id) FROM t WHERE helios_slot % 3 = 0"))[0])
	w.fault.mu.Lock()
	w.fault.text, w.fault.to = "helios.snapshot", 1
	w.fault.mu.Unlock()
	a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE t SET n = n + 1; COMMIT")
	if got, want := a.must("SELECT min(n), max(n) FROM t"), "1 | 1\n"; got != want {
		t.Errorf("after one update of 0 the rows have %swant %s", got, want)
	}
	if a.r.Stats().Restarts == 0 {
		t.Error("the statement did not run again")
	}
}

// TestAgainFromOneShard copies more rows of one shard than that reads before it answers. Behind
// them is one that was prepared when the statement began, and committed above its snapshot.
func TestAgainFromOneShard(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE log (k int, v int, n int, PRIMARY KEY (k, v)) WITH (helios.shard_key = 'k')")
	a.must("CREATE TABLE x (v int, n int) WITH (helios.shard_key = 'v')")
	a.must("INSERT INTO log SELECT g, 0, 0 FROM generate_series(1, 30) g")
	ids := strings.Fields(a.must("SELECT min(k) FROM log GROUP BY helios_slot % 2 ORDER BY helios_slot % 2"))
	a.must("INSERT INTO log SELECT " + ids[1] + ", g, 0 FROM generate_series(1, 6000) g")
	b.must("SELECT count(*) FROM log; SET helios.staged_commit = off") // commits above every prepare
	for n := 1; n <= 3; n++ {
		w.fault.mu.Lock()
		w.fault.text, w.fault.every = "COMMIT PREPARED 'hx:2:", true
		w.fault.mu.Unlock()
		b.must(fmt.Sprintf("BEGIN; UPDATE log SET n = %d WHERE k = %s; UPDATE log SET n = %d WHERE k = %s AND v = 6000; COMMIT", n, ids[0], n, ids[1]))
		a.must("BEGIN; INSERT INTO x SELECT v, n FROM log WHERE v > 0 AND k = " + ids[1] + "; COMMIT")
		w.fault.mu.Lock()
		w.fault.text = ""
		w.fault.mu.Unlock()
		if got, want := a.must("SELECT count(*), max(n) FROM x"), fmt.Sprintf("6000 | %d\n", n); got != want {
			t.Errorf("of 6000 rows the copy has %swant %s", got, want)
		}
		a.must("DELETE FROM x")
	}
}

// TestAgainAfterOrders inserts rows that go to their shard in two orders. While the second waits
// for the end of a move, the last row's slot goes to another shard: the first must not count twice.
func TestAgainAfterOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, before := range []string{"BEGIN; INSERT INTO t VALUES (%s, 0)", "BEGIN; SELECT %s", "SELECT %s"} {
			w := newWorld(t, 2)
			c := w.connect(w.newRouter(1))
			c.must("CREATE TABLE t (k int, v int) WITH (helios.shard_key = 'k')")
			c.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
			var stays, goes string
			var slot int
			rows := c.must("SELECT k, helios_slot FROM t WHERE helios_slot % 2 = 0 ORDER BY helios_slot")
			if _, err := fmt.Sscanf(rows[strings.LastIndex(strings.TrimSpace(rows), "\n")+1:], "%s | %d", &goes, &slot); err != nil {
				t.Fatal(err)
			}
			stays, _, _ = strings.Cut(rows, " ")
			c.must(fmt.Sprintf(before, stays))
			owner := w.mapNow().Slots[slot]
			if _, err := w.node(1).now().shard.Seal(t.Context(), []placement.Unit{{N: uint32(slot)}}, []uint32{owner.Epoch}, shard.SealDeadline); err != nil {
				t.Fatal(err)
			}
			flip := time.AfterFunc(100*time.Millisecond, func() {
				err := w.change(func(m *cluster.Map) (*cluster.Map, error) {
					return m.WithSlot(slot, cluster.Owner{Shard: 2, Epoch: owner.Epoch + 1})
				})
				if err != nil {
					t.Error(err)
				}
			})
			c.must(fmt.Sprintf("INSERT INTO t VALUES (%[1]s, 1), (%[1]s, 2), (%[1]s, 3), (%[1]s, 4), (%[2]s, 5)", stays, goes))
			c.run("COMMIT")
			if flip.Stop() {
				t.Error("nobody waited for the move")
			}
			if got, want := c.must("SELECT count(*) FROM t WHERE v > 0"), "5\n"; got != want {
				t.Errorf("%s: of 5 rows there are %s", before, got)
			}
		}
	})
}
