package router_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
)

// spread makes a table with one row on every shard at least.
func spread(t *testing.T, w *world) (*client, *client) {
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	c.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
	return c, w.connect(r)
}

// TestParticipantLost kills a written shard before it can prepare: the transaction is
// rolled back everywhere, and its locks are gone.
func TestParticipantLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		c, other := spread(t, w)
		c.must("BEGIN; UPDATE t SET n = 1")
		w.node(3).stop()
		if out := c.run("COMMIT"); !strings.Contains(out, "ERROR 40001") {
			t.Fatalf("COMMIT: %s", out)
		}
		w.node(3).start()
		if got := other.must("SELECT sum(n), count(*) FROM t"); got != "0 | 30\n" {
			t.Errorf("after the rollback: %s", got)
		}
		if got := other.must("UPDATE t SET n = 2; SELECT sum(n) FROM t"); !strings.Contains(got, "60") {
			t.Errorf("a later write: %s", got)
		}
	})
}

// TestOwnerLost kills the shard that decides while the others are prepared: the router asks
// its next primary, which has no record and logs the abort; nobody keeps locks.
func TestOwnerLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		c, other := spread(t, w)
		c.must("BEGIN; UPDATE t SET n = 1")
		w.node(1).stop()
		back := time.AfterFunc(300*time.Millisecond, w.node(1).start)
		defer back.Stop()
		if out := c.run("COMMIT"); !strings.Contains(out, "ERROR 40001") {
			t.Fatalf("COMMIT: %s", out)
		}
		if got := other.must("SELECT sum(n), count(*) FROM t"); got != "0 | 30\n" {
			t.Errorf("after the abort: %s", got)
		}
		if got := other.must("UPDATE t SET n = 2; SELECT sum(n) FROM t"); !strings.Contains(got, "60") {
			t.Errorf("a later write: %s", got)
		}
	})
}

// TestRestart restarts a shard under idle connections: reads and autocommit writes go on,
// a transaction that wrote there is lost.
func TestRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		c, other := spread(t, w)
		c.must("BEGIN; UPDATE t SET n = 7 WHERE id = 1")
		for _, n := range w.nodes {
			n.stop()
			n.start()
		}
		if got := other.must("SELECT sum(n) FROM t"); got != "0\n" {
			t.Errorf("sum after the restart: %s", got)
		}
		if out := c.run("SELECT n FROM t WHERE id = 1"); !strings.Contains(out, "ERROR 40001") {
			t.Errorf("in the lost transaction: %s", out)
		}
		c.run("ROLLBACK")
		if got := c.must("UPDATE t SET n = 1; SELECT sum(n) FROM t"); !strings.Contains(got, "30") {
			t.Errorf("a write after the restart: %s", got)
		}
	})
}

// TestStaleMap gives a slot of an empty table to another shard behind the router's back.
func TestStaleMap(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY)")
	c.must("SELECT count(*) FROM t")
	for slot, o := range w.mapNow().Slots {
		if o.Shard != 1 {
			continue
		}
		err := w.change(func(m *cluster.Map) (*cluster.Map, error) {
			return m.WithSlot(slot, cluster.Owner{Shard: 2, Epoch: o.Epoch + 1})
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	c.must("INSERT INTO t SELECT g FROM generate_series(1, 50) g")
	if got := c.must("SELECT count(*) FROM t"); got != "50\n" {
		t.Errorf("%s rows, want 50", got)
	}
	if r.Stats().StaleMaps == 0 {
		t.Error("no shard said that the map was stale")
	}
}

// TestDefinitionWaits holds that definitions wait for a shard's next primary, as other
// statements do.
func TestDefinitionWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		c, _ := spread(t, w)
		for _, id := range []cluster.ShardID{1, 3} {
			for _, text := range []string{"CREATE TABLE u (id int PRIMARY KEY)", "ALTER TABLE u ADD COLUMN n int", "TRUNCATE u", "DROP TABLE u"} {
				s := w.node(id).now().shard
				s.StepDown()
				led := make(chan error, 1)
				time.AfterFunc(100*time.Millisecond, func() { led <- s.Start(t.Context()) })
				c.must(text)
				if err := <-led; err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// TestMovedWhileWaiting gives a slot to another shard while an INSERT waits for a key there: the
// router runs it again at the new place.
func TestMovedWhileWaiting(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	first, second, watch := w.connect(r), w.connect(r), w.connect(r)
	first.must("CREATE TABLE t (id int PRIMARY KEY)")
	first.must("BEGIN; INSERT INTO t VALUES (1)")
	out := make(chan string, 1)
	go func() { out <- second.run("INSERT INTO t VALUES (1)") }()
	for watch.must("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0\n" {
		time.Sleep(time.Millisecond)
	}
	for slot, o := range w.mapNow().Slots {
		if err := w.change(func(m *cluster.Map) (*cluster.Map, error) {
			return m.WithSlot(slot, cluster.Owner{Shard: 3 - o.Shard, Epoch: o.Epoch + 1})
		}); err != nil {
			t.Fatal(err)
		}
	}
	first.must("ROLLBACK")
	if got := <-out; got != "INSERT 0 1\n" {
		t.Errorf("the waiting INSERT: %s", got)
	}
	if got := watch.must("SELECT count(*) FROM t"); got != "1\n" {
		t.Errorf("%s rows", got)
	}
}

// TestNobodyThere has the router's own work wait for a shard that no node serves.
func TestNobodyThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		r := w.newRouter(1)
		c := w.connect(r)
		c.must("CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key = 'e')")
		c.must("INSERT INTO t SELECT g, ARRAY[g, 1]::vector FROM generate_series(1, 200) g")
		for what, work := range map[string]func(){
			"LOCK TABLE": func() { c.must("BEGIN; LOCK TABLE t; COMMIT") },
			"a training": func() {
				if err := r.Train(t.Context(), c.s.Info(), "t", 2); err != nil {
					t.Error(err)
				}
			},
		} {
			w.node(1).stop()
			back := time.AfterFunc(200*time.Millisecond, w.node(1).start)
			t.Log(what)
			work()
			back.Stop()
		}
	})
}

// TestSecondShardAway sends autocommit writes over several shards while the second cannot be
// reached: they fail in time, and leave neither locks nor connections behind.
func TestSecondShardAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.connsMax = 1
		c, other := spread(t, w)
		w.node(2).refuse.Store(true)
		c.must("SET statement_timeout = '100ms'")
		c.run("SELECT count(*) FROM t") // the router learns that its connections are dead
		for _, text := range []string{"UPDATE t SET n = n + 1", "INSERT INTO t SELECT g, 1 FROM generate_series(31, 60) g"} {
			out := make(chan string, 1)
			go func() { out <- c.run(text) }()
			select {
			case got := <-out:
				if !strings.Contains(got, "ERROR 57014") {
					t.Errorf("%s: %s", text, got)
				}
			case <-time.After(10 * time.Second):
				t.Fatalf("%s goes on for ever", text)
			}
		}
		w.node(2).refuse.Store(false)
		if got := other.must("UPDATE t SET n = n + 1; SELECT sum(n), count(*) FROM t"); got != "UPDATE 30\n30 | 30\n" {
			t.Errorf("a later write: %s", got)
		}
	})
}
