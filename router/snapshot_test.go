package router_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/router"
)

// show makes a map the one that routers find from now on.
func (w *world) show(m *cluster.Map) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.current = m
}

// behindRouter starts a router that has not heard of shard 3 yet: it has its slots on shard 2.
func (w *world) behindRouter(incarnation uint32) *router.Router {
	w.t.Helper()
	now := w.mapNow()
	slots := make([]cluster.ShardID, len(now.Slots))
	for i, o := range now.Slots {
		slots[i] = min(o.Shard, 2)
	}
	old, err := cluster.New("test", now.Shards[:2], slots)
	if err != nil {
		w.t.Fatal(err)
	}
	w.show(old)
	defer w.show(now)
	return w.newRouter(incarnation)
}

// TestSnapshotOfUnknownShard holds that a REPEATABLE READ transaction has what was answered before
// it began on a shard that its router had not heard of, or is told to run again.
func TestSnapshotOfUnknownShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		b := w.connect(w.newRouter(1))
		b.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
		b.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 50) g")
		b.must("DELETE FROM t WHERE helios_slot = 1")
		ids := strings.Fields(b.must("SELECT min(id) FROM t GROUP BY helios_slot % 3 ORDER BY helios_slot % 3"))
		first, third := ids[0], ids[2]
		next, err := w.mapNow().WithSlot(1, cluster.Owner{Shard: 3, Epoch: 2})
		if err != nil {
			t.Fatal(err)
		}
		w.show(next)
		for _, id := range []cluster.ShardID{2, 3} { // shard 1 has not heard either
			if err := w.node(id).now().shard.Adopt(t.Context(), next); err != nil {
				t.Fatal(err)
			}
		}
		value := 0
		begin := func(incarnation uint32) *client { // behind a write that was answered
			a := w.connect(w.behindRouter(incarnation))
			time.Sleep(5 * time.Millisecond)
			value++
			b.must(fmt.Sprintf("UPDATE t SET n = %d WHERE id = %s", value, third))
			a.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
			return a
		}
		for n := range uint32(3) {
			a := begin(10 + n)
			if got := a.must("SELECT n FROM t WHERE id = " + third); got != fmt.Sprintln(value) {
				t.Errorf("write %d was answered, the first statement has %s", value, got)
			}
			a.must("COMMIT")

			a = begin(20 + n)
			a.must("SELECT n FROM t WHERE id = " + first)
			start := time.Now()
			if out := a.run("SELECT n FROM t WHERE id = " + third); !strings.Contains(out, "ERROR 40001") && !strings.HasPrefix(out, fmt.Sprintln(value)) {
				t.Errorf("write %d was answered, the second statement has %s", value, out)
			}
			if took := time.Since(start); took > time.Second {
				t.Errorf("it took %v to find out", took)
			}
			a.must("ROLLBACK")
		}
	})
}

// TestSnapshotFromAfar holds that a router which has just started has all shards in its snapshots,
// though it takes it a while to connect to them.
func TestSnapshotFromAfar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		a := w.connect(w.newRouter(1))
		a.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
		a.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 50) g")
		ids := strings.Fields(a.must("SELECT min(id) FROM t GROUP BY helios_slot % 2 ORDER BY helios_slot % 2"))
		w.afar.Store(300)
		b := w.connect(w.newRouter(2))
		b.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
		b.must("SELECT count(*) FROM t")
		for _, id := range ids {
			a.must("UPDATE t SET n = 1 WHERE id = " + id)
			if got := b.must("SELECT n FROM t WHERE id = " + id); got != "0\n" {
				t.Errorf("the snapshot has moved: it shows %s", got)
			}
		}
	})
}

// TestKeysBesideWriters: a REPEATABLE READ transaction changes keys while others write, through
// another router, to the tables that its checks read.
func TestKeysBesideWriters(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	b.must("CREATE TABLE p (id int PRIMARY KEY)")
	b.must("CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p, n int)")
	b.must("INSERT INTO p SELECT g FROM generate_series(1, 20) g")
	b.must("INSERT INTO c SELECT g, 20, 0 FROM generate_series(1, 20) g")
	a.must("SELECT count(*) FROM c")
	here := strings.TrimSpace(b.must("SELECT min(id) FROM p WHERE helios_slot % 2 = 0"))
	apart := strings.TrimSpace(b.must("SELECT min(id) FROM c WHERE helios_slot % 2 = 1"))
	a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM p WHERE id = " + here)
	b.must("UPDATE c SET n = 1 WHERE id = " + apart)
	a.must("DELETE FROM p WHERE id = " + here)
	if got := a.must("SELECT n FROM c WHERE id = " + apart); got != "0\n" {
		t.Errorf("the snapshot has moved: it shows %s", got)
	}
	a.must("COMMIT")
}

// TestSingleScope takes the snapshot from one shard right after a commit over two was answered, of
// which that shard has yet to hear.
func TestSingleScope(t *testing.T) {
	w, a, b, first, second := apart(t)
	w.fault.mu.Lock()
	w.fault.text, w.fault.every = "COMMIT PREPARED", true
	w.fault.mu.Unlock()
	a.must("BEGIN; UPDATE t SET n = 1 WHERE id = " + first + "; UPDATE t SET n = 1 WHERE id = " + second + "; COMMIT")
	for name, c := range map[string]*client{"its own": a, "another": b} {
		c.must("SET helios.tx_scope = single; BEGIN ISOLATION LEVEL REPEATABLE READ")
		if got, want := c.must("SELECT n FROM t WHERE id = "+second), "1\n"; got != want {
			t.Errorf("after the commit %s session reads %swant %s", name, got, want)
		}
	}
}
