package router_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/router"
)

// copySlot has shard 1 copy a slot from shard 2, as a move does before the owner changes.
func (w *world) copySlot(n uint32) {
	w.t.Helper()
	w.copyUnit(placement.Unit{N: n}, 2, 1)
}

func (w *world) copyUnit(u placement.Unit, source, target cluster.ShardID) {
	w.t.Helper()
	from, to := w.node(source).now().shard, w.node(target).now().shard
	for _, r := range from.Ranges([]placement.Unit{u}) {
		var rows []storage.Version
		it := from.ExportUnits(r[0], r[1])
		for it.Next() {
			v := it.Version()
			v.Key, v.Value = slices.Clone(v.Key), slices.Clone(v.Value)
			rows = append(rows, v)
		}
		if err := it.Close(); err != nil {
			w.t.Fatal(err)
		}
		if err := to.Ingest(w.t.Context(), rows); err != nil {
			w.t.Fatal(err)
		}
	}
}

// TestDefinitionDuringFlip has a slot change its owner when the new one has done its part of a
// definition already and the old one has not: the rows of the slot are no less looked at.
func TestDefinitionDuringFlip(t *testing.T) {
	w := newWorld(t, 2)
	a, b, watch := w.connect(w.newRouter(1)), w.connect(w.newRouter(2)), w.connect(w.newRouter(3))
	a.must("CREATE TABLE t (id int PRIMARY KEY, x int, y int)")
	a.must("INSERT INTO t SELECT g, g, g FROM generate_series(1, 500) g")
	held := strings.TrimSpace(b.must("SELECT min(id) FROM t WHERE helios_slot = 63"))
	watch.must("SELECT count(*) FROM t")
	for i, c := range []struct{ y, text, want string }{
		{"1", "ALTER TABLE t ALTER x TYPE numeric", "ALTER TABLE"},
		{"NULL", "ALTER TABLE t ALTER y SET NOT NULL", "ERROR 23502"},
		{"0", "ALTER TABLE t ADD CHECK (y > 0)", "ERROR 23514"},
	} {
		slot := uint32(2*i + 1)
		id := strings.TrimSpace(a.must(fmt.Sprintf("SELECT min(id) FROM t WHERE helios_slot = %d", slot)))
		a.must(fmt.Sprintf("UPDATE t SET y = %s WHERE id = %s", c.y, id)) // committed there when it is answered
		w.copySlot(slot)
		b.must("BEGIN; UPDATE t SET x = x WHERE id = " + held)
		done := make(chan string)
		go func() { done <- a.run(c.text) }()
		for watch.must("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0\n" {
			time.Sleep(time.Millisecond)
		}
		err := w.change(func(m *cluster.Map) (*cluster.Map, error) {
			return m.WithSlot(int(slot), cluster.Owner{Shard: 1, Epoch: 2})
		})
		if err != nil {
			t.Fatal(err)
		}
		b.must("COMMIT")
		if out := <-done; !strings.HasPrefix(out, c.want) {
			t.Errorf("%s gives %s", c.text, out)
		}
		if n := b.must("SELECT count(*) FROM t"); n != "500\n" {
			t.Errorf("%s leaves %s rows", c.text, n)
		}
		a.must("UPDATE t SET y = 1 WHERE id = " + id)
	}
}

// TestDefinitionsMeet has many sessions define something at once: each has its turn.
func TestDefinitionsMeet(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.newRouter(1), w.newRouter(2)
	var running sync.WaitGroup
	for i := range 16 {
		c := w.connect([]*router.Router{a, b}[i%2])
		running.Go(func() {
			for j := range 4 {
				if out := c.run(fmt.Sprintf("CREATE SCHEMA s%d_%d", i, j)); !strings.HasPrefix(out, "CREATE SCHEMA") {
					t.Errorf("session %d: %s", i, out)
				}
			}
		})
	}
	running.Wait()
}
