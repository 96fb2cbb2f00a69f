package router_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/hlc"
)

// rules are those of docs/internals/transactions.md that a router keeps, each with the smallest case in
// which something goes wrong without it.
var rules = map[string]func(*testing.T){
	"T1 a write is above what was heard":                        writeIsAbove,
	"T7 a snapshot asks all shards":                             snapshotOfAll,
	"T7 a snapshot without a shard refuses what is newer there": snapshotWithoutOne,
	"T7 a snapshot without an owner lacks its participants":     snapshotWithoutOwner,
	"T7 what commits after a snapshot is above it":              snapshotPushes,
	"T8 a fresh read begins again above a decision":             stagedRestart,
}

func TestRules(t *testing.T) {
	for name, hold := range rules {
		t.Run(name, hold)
	}
}

// apart gives clients of two routers, a row that lies on shard 1 and one that lies on shard 2.
func apart(t *testing.T) (w *world, a, b *client, first, second string) {
	t.Helper()
	w = newWorld(t, 2)
	a, b = w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	a.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
	b.must("SELECT count(*) FROM t")
	ids := strings.Fields(a.must("SELECT min(id) FROM t GROUP BY helios_slot % 2 ORDER BY helios_slot % 2"))
	return w, a, b, ids[0], ids[1]
}

// writeIsAbove: one shard's clock is ahead of the other's. What a router's clients write there and
// then on the other has its times in that order.
func writeIsAbove(t *testing.T) {
	w, a, _, first, second := apart(t)
	c := w.connect(a.r)
	c.must("BEGIN; UPDATE t SET n = 1 WHERE id = " + first)
	w.node(2).now().shard.Clock().Observe(hlc.At(time.Now().Add(time.Minute).UnixMilli(), 0))
	for _, write := range []func(){
		func() { c.must("COMMIT") },
		func() { a.must("UPDATE t SET n = 2 WHERE id = " + first) },
		func() { a.must("BEGIN; UPDATE t SET n = 3 WHERE id = " + first + "; COMMIT") },
	} {
		a.must("UPDATE t SET n = n + 1 WHERE id = " + second)
		before := w.node(2).now().shard.Visible()
		write()
		if after := w.node(1).now().shard.Visible(); after <= before {
			t.Errorf("the second write is at %v, the first at %v", after, before)
		}
	}
}

// snapshotOfAll: a transaction's snapshot has what another router's client was told of, on a
// shard that the transaction has yet to ask.
func snapshotOfAll(t *testing.T) {
	_, a, b, first, second := apart(t)
	for n := range 10 { // a heartbeat may have set the other shard's clock right
		time.Sleep(5 * time.Millisecond)
		b.must(fmt.Sprintf("UPDATE t SET n = %d WHERE id = %s", n, second))
		a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT n FROM t WHERE id = " + first)
		if got := a.must("SELECT n FROM t WHERE id = " + second); got != fmt.Sprintln(n) {
			t.Errorf("write %d was answered, the row has %s", n, got)
		}
		a.must("COMMIT")
	}
}

// snapshotWithoutOne: the shard was silent when the snapshot was taken, so that nobody knows
// whether what it has since is newer.
func snapshotWithoutOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, a, b, first, second := apart(t)
		for n := range 3 {
			time.Sleep(5 * time.Millisecond)
			b.must(fmt.Sprintf("UPDATE t SET n = %d WHERE id = %s", n, second))
			w.node(2).refuse.Store(true)
			a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT n FROM t WHERE id = " + first)
			w.node(2).refuse.Store(false)
			if out := a.run("SELECT n FROM t WHERE id = " + second); !strings.Contains(out, "ERROR 40001") && !strings.HasPrefix(out, fmt.Sprintln(n)) {
				t.Errorf("write %d was answered, the row has %s", n, out)
			}
			a.must("ROLLBACK")
		}
	})
}

// snapshotWithoutOwner: the silent shard has decided a transaction, or voted with the greatest
// timestamp. Its other half, prepared on a shard that has answered, is yet to hear of it.
func snapshotWithoutOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, staged := range []string{"off", "on"} {
			w, a, b, first, second := apart(t)
			w.fault.mu.Lock()
			w.fault.text, w.fault.every = "COMMIT PREPARED", true
			w.fault.mu.Unlock()
			b.must("SET helios.staged_commit = " + staged)
			b.must("BEGIN; UPDATE t SET n = 1 WHERE id = " + first + "; UPDATE t SET n = 1 WHERE id = " + second)
			w.node(1).now().shard.Clock().Observe(hlc.At(time.Now().Add(time.Second).UnixMilli(), 0))
			b.must("COMMIT")
			w.node(1).refuse.Store(true)
			a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
			w.node(1).refuse.Store(false)
			if out := a.run("SELECT n FROM t WHERE id = " + second); !strings.Contains(out, "ERROR 40001") && !strings.HasPrefix(out, "1\n") {
				t.Errorf("staged commit %s: write 1 was answered, the row has %s", staged, out)
			}
		}
	})
}

// TestClocksAreAskedAgain holds that a statement which needs only the shards' clocks outlasts a moment in which none answers.
func TestClocksAreAskedAgain(t *testing.T) {
	duringSilence := func(w *world, c *client, text string) string {
		refuse := func(on bool) {
			w.node(1).refuse.Store(on)
			w.node(2).refuse.Store(on)
		}
		refuse(true)
		defer refuse(false)
		defer time.AfterFunc(time.Second, func() { refuse(false) }).Stop()
		return c.run(text)
	}
	t.Run("token", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, a, _, _, _ := apart(t)
			token := hlc.At(time.Now().Add(30*time.Second).UnixMilli(), 0)
			w.node(2).now().shard.Clock().Observe(token)
			w.connectShard(2).must("UPDATE t SET n = 1")
			if got := duringSilence(w, a, fmt.Sprintf("SET helios.last_commit_ts = %d", uint64(token))); got != "SET\n" {
				t.Errorf("got %q, want SET", got)
			}
		})
	})
	t.Run("notification", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, a, _, first, _ := apart(t)
			a.must("BEGIN; UPDATE t SET n = 1 WHERE id = " + first + "; NOTIFY news")
			if got := duringSilence(w, a, "COMMIT"); got != "COMMIT\n" {
				t.Errorf("got %q, want COMMIT", got)
			}
		})
	})
}

// TestSnapshotInDoubt holds that what is newer than a transaction's snapshot is passed over on a shard
// that has a part in what a silent one decides, unless it is that part.
func TestSnapshotInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, a, b, first, second := apart(t)
		last := func() string {
			return strings.TrimSpace(a.must("SELECT max(id) FROM t WHERE helios_slot % 2 = (SELECT helios_slot % 2 FROM t WHERE id = " + second + ")"))
		}
		later := last()
		a.must("DELETE FROM t WHERE id = " + later)
		third := last()
		w.fault.mu.Lock()
		w.fault.text, w.fault.every = "COMMIT PREPARED", true
		w.fault.mu.Unlock()
		var out string
		for range 5 { // a part that the shard has had resolved by itself meanwhile is in the way
			b.must("BEGIN; UPDATE t SET n = 1 WHERE id = " + first + "; UPDATE t SET n = 1 WHERE id = " + second + "; COMMIT")
			b.must("UPDATE t SET n = 0 WHERE id = " + third)
			w.node(1).refuse.Store(true)
			a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
			w.node(1).refuse.Store(false)
			b.must("UPDATE t SET n = 2 WHERE id = " + third)
			out = a.run("SELECT n FROM t WHERE id = " + third)
			if strings.HasPrefix(out, "0\n") { // it has no newer row, and must not leave another out for one
				b.must("INSERT INTO t VALUES (" + later + ", 0)")
				if out := a.run("INSERT INTO t VALUES (" + later + ", 1) ON CONFLICT DO NOTHING"); !strings.Contains(out, "40001") {
					t.Errorf("beside a row that the snapshot lacks: %s", out)
				}
				return
			}
			a.must("ROLLBACK")
		}
		t.Errorf("the snapshot has %s", out)
	})
}

// snapshotPushes: one shard's clock is ahead of the other's, and with it the snapshot. What is
// written after it on the one and then on the other is seen on neither.
func snapshotPushes(t *testing.T) {
	w, a, b, first, second := apart(t)
	w.node(2).now().shard.Clock().Observe(hlc.At(time.Now().Add(time.Minute).UnixMilli(), 0))
	b.must("UPDATE t SET n = 1 WHERE id = " + second)
	a.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT n FROM t WHERE id = " + second)
	w.connect(w.newRouter(3)).must("UPDATE t SET n = 2 WHERE id = " + second)
	w.connect(w.newRouter(4)).must("UPDATE t SET n = 2 WHERE id = " + first)
	if got, want := a.must("SELECT n FROM t WHERE id IN ("+first+", "+second+") ORDER BY n"), "0\n1\n"; got != want {
		t.Errorf("the snapshot has %swant %s", got, want)
	}
}
