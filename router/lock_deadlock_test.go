package router_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/types"
)

// TestDeadlockOverShards has transactions of two routers lock rows of two shards in turns:
// one of them ends with 40P01, soon, and the other goes on.
func TestDeadlockOverShards(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	first := w.connect(w.newRouter(1))
	first.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	first.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g")
	ids := [2]string{}
	for _, line := range strings.Fields(first.must("SELECT id::text || ',' || helios_slot % 2 FROM t")) {
		id, shard, _ := strings.Cut(line, ",")
		ids[shard[0]-'0'] = id
	}
	clients := [2]*client{first, w.connect(w.newRouter(2))}
	for i, c := range clients {
		c.must("BEGIN; UPDATE t SET n = n + 1 WHERE id = " + ids[i])
	}
	var wg sync.WaitGroup
	var out [2]string
	start := time.Now()
	for i, c := range clients {
		wg.Go(func() { out[i] = c.run("UPDATE t SET n = n + 1 WHERE id = " + ids[1-i] + "; COMMIT") })
	}
	wg.Wait()
	dead, through := 0, 0
	for _, text := range out {
		switch {
		case strings.Contains(text, "ERROR 40P01: deadlock detected"):
			dead++
		case strings.HasSuffix(text, "COMMIT\n"):
			through++
		}
	}
	if dead != 1 || through != 1 {
		t.Errorf("%q", out)
	}
	if d := time.Since(start); d > 30*time.Second {
		t.Errorf("it took %v", d)
	}
	for _, c := range clients {
		c.run("ROLLBACK")
	}
	if got := first.must("SELECT sum(n) FROM t"); got != "2\n" {
		t.Errorf("sum %s", got)
	}
}

// TestWideUpdates changes all rows over several shards from several routers at once. The statements queue, and none
// waits for the detection of a deadlock.
func TestWideUpdates(t *testing.T) {
	w := newWorld(t, 3)
	setup := w.connect(w.newRouter(1))
	setup.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	setup.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
	var wg sync.WaitGroup
	var mu sync.Mutex
	done := 0
	for k := range 3 {
		r := w.newRouter(uint32(k + 2))
		c := w.connect(r)
		wg.Go(func() {
			defer func() {
				if n := r.Stats().Deadlocks; n > 0 {
					t.Errorf("%d statements ran again after a deadlock", n)
				}
			}()
			for range 20 {
				out := c.run("UPDATE t SET n = n + 1")
				mu.Lock()
				if strings.Contains(out, "ERROR") {
					t.Error(out)
				} else {
					done++
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	want := strconv.Itoa(done) + " | " + strconv.Itoa(done) + "\n"
	if got := setup.must("SELECT min(n), max(n) FROM t"); got != want {
		t.Errorf("the rows were changed %swant %s", got, want)
	}
}

// TestVictimRunsAgain has a statement that is all of its transaction wait for one that then wants a row
// of it: the newer statement lets go, and changes its rows after the other one's COMMIT. With several
// such rows, its second run could close a new cycle within their shard, whose victim may be either.
func TestVictimRunsAgain(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	a, b, watcher := w.connect(r), w.connect(r), w.connect(r)
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	a.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g")
	even := strings.TrimSpace(a.must("SELECT min(id) FROM t WHERE helios_slot % 2 = 0"))
	odd := strings.TrimSpace(a.must("SELECT min(id) FROM t WHERE helios_slot % 2 = 1"))
	for _, wide := range []string{
		"UPDATE t SET n = n + 1",
		"INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
	} {
		a.must("UPDATE t SET n = 0")
		a.must("BEGIN; UPDATE t SET n = 5 WHERE id = " + odd)
		behind := make(chan string, 1)
		go func() { behind <- b.run(wide) }()
		awaitWaiters(watcher, 1)
		awaitLocked(watcher, "SELECT id FROM t WHERE id = "+even)
		if out := a.run("UPDATE t SET n = 5 WHERE id = "+even+"; COMMIT") + <-behind; strings.Contains(out, "ERROR") {
			t.Errorf("%s: %s", wide, out)
		}
		if got := a.must("SELECT n, count(*) FROM t GROUP BY 1 ORDER BY 1"); got != "1 | 18\n6 | 2\n" {
			t.Errorf("%s left the values %s", wide, got)
		}
	}
}

// awaitLocked returns when others have locked all rows of a query.
func awaitLocked(c *client, query string) {
	c.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); c.must(query+" FOR UPDATE SKIP LOCKED") != ""; {
		if time.Sleep(time.Millisecond); time.Now().After(deadline) {
			c.t.Fatalf("nobody locks the rows of %s", query)
		}
	}
}

// TestVictimBehindWrite makes the check or the action that a foreign key asks for behind a write a
// deadlock's victim: the write is undone with it, and says so.
func TestVictimBehindWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		r := w.newRouter(1)
		a, b := w.connect(r), w.connect(r)
		a.must("CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE)")
		a.must("INSERT INTO p SELECT g FROM generate_series(1, 20) g")
		parent := strings.TrimSpace(a.must("SELECT min(id) FROM p WHERE helios_slot % 2 = 0"))
		a.must("INSERT INTO c SELECT g, " + parent + " FROM generate_series(1, 20) g")
		child := strings.TrimSpace(a.must("SELECT min(id) FROM c WHERE helios_slot % 2 = 1"))
		a.must("DELETE FROM c WHERE id <> " + child)
		insert := "INSERT INTO c VALUES (" + child + ", " + parent + ")"
		for _, x := range []struct{ first, write, then, end, left string }{
			{"SELECT * FROM c WHERE id = " + child + " FOR UPDATE", "DELETE FROM p WHERE id = " + parent, "INSERT INTO c VALUES (100, " + parent + ")", "COMMIT", "2"},
			{"DELETE FROM c; SELECT * FROM p WHERE id = " + parent + " FOR UPDATE", insert, insert, "COMMIT", "1"},
		} {
			a.must("BEGIN; " + x.first)
			behind := make(chan string, 1)
			go func() { behind <- b.run(x.write) }()
			time.Sleep(300 * time.Millisecond)
			out := a.run(x.then)
			a.run(x.end)
			if other := <-behind; !strings.Contains(other, "ERROR") || strings.Contains(out, "ERROR") {
				t.Errorf("%s beside %s: %s%s", x.write, x.then, other, out)
			}
			if got := a.must("SELECT count(*) FROM c JOIN p ON p.id = c.p"); got != x.left+"\n" {
				t.Errorf("after %s beside %s there are %sof %s", x.write, x.then, got, x.left)
			}
		}
	})
}

// TestLocksInOrder has several transactions lock the same rows of two shards in the same order, while
// another one has them: they wait for one another, and nobody is a deadlock's victim.
func TestLocksInOrder(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	holder := w.connect(r)
	holder.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	holder.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g")
	var clients []*client
	for range 6 {
		clients = append(clients, w.connect(r))
	}
	const lock = "SELECT id FROM t WHERE id IN (1, 2, 3, 4, 5, 6) ORDER BY id FOR UPDATE"
	for range 5 {
		holder.must("BEGIN; " + lock)
		var wg sync.WaitGroup
		for _, c := range clients {
			wg.Go(func() {
				if out := c.run("BEGIN; " + lock + "; COMMIT"); strings.Contains(out, "ERROR") {
					t.Error(out)
					c.run("ROLLBACK")
				}
			})
		}
		time.Sleep(20 * time.Millisecond)
		holder.must("COMMIT")
		wg.Wait()
	}
}

// TestWritesInTurn has a statement in a block wait for a row on the first shard: it has locked none on
// the second by then, which the holder of that row may want next, running the same statement. An upsert
// locks in the order of its rows, as in PostgreSQL, so those of the first shard come first.
func TestWritesInTurn(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	holder, behind, watch := w.connect(r), w.connect(r), w.connectShard(1)
	holder.must("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u (id int PRIMARY KEY, n int)")
	holder.must("INSERT INTO u SELECT g, g FROM generate_series(1, 20) g")
	const fill = "INSERT INTO t SELECT g, 0 FROM generate_series(1, 20) g"
	holder.must(fill)
	first := strings.Join(strings.Fields(watch.must("SELECT id FROM t")), ", ")
	for _, write := range []string{
		"UPDATE t SET n = n + 1",
		"UPDATE t SET n = u.id FROM u WHERE u.n = t.id",
		"DELETE FROM t",
		fill + " ORDER BY g NOT IN (" + first + "), g ON CONFLICT (id) DO UPDATE SET n = t.n + 1",
	} {
		holder.must(fill + " ON CONFLICT DO NOTHING")
		holder.must("BEGIN; SELECT FROM t WHERE id IN (" + first + ") FOR NO KEY UPDATE")
		out := make(chan string, 1)
		go func() { out <- behind.run("BEGIN; " + write + "; COMMIT") }()
		for watch.must("SELECT count(*) FROM pg_locks WHERE NOT granted") == "0\n" {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(200 * time.Millisecond) // until its optimistic attempt has failed
		if got := holder.run(write+"; COMMIT") + <-out; strings.Contains(got, "ERROR") {
			t.Errorf("%s: %s", write, got)
			holder.run("ROLLBACK")
			behind.run("ROLLBACK")
		}
	}
}

// TestDefinitionDeadlock has two transactions define what the other one has written: the
// definitions wait for one another, and one of them ends with 40P01. Without a lock_timeout
// nothing else would end the wait.
func TestDefinitionDeadlock(t *testing.T) {
	w := newWorld(t, 3)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE one (id int PRIMARY KEY, n int)")
	a.must("CREATE TABLE two (id int PRIMARY KEY, n int)")
	b.must("SELECT count(*) FROM two")
	a.must("BEGIN; INSERT INTO one SELECT g, g FROM generate_series(1, 20) g")
	b.must("BEGIN; INSERT INTO two SELECT g, g FROM generate_series(1, 20) g")
	outs := make(chan string, 2)
	go func() { outs <- a.run("ALTER TABLE two ADD CHECK (n > 0); COMMIT") }()
	go func() { outs <- b.run("ALTER TABLE one ADD CHECK (n > 0); COMMIT") }()
	failed := 0
	for range 2 {
		if out := <-outs; strings.Contains(out, "ERROR 40P01") {
			failed++
		} else if strings.Contains(out, "ERROR") {
			t.Error(out)
		}
	}
	if failed != 1 {
		t.Errorf("%d of the definitions were victims of the deadlock, want 1", failed)
	}
}

// TestDeferredKeyDeadlock has two transactions give the same two values of a deferred unique key
// to rows, in turns: each waits for the other one when its keys are checked, and one of them ends
// with 40P01, as in PostgreSQL. What holds the key up is on one shard, or on two.
func TestDeferredKeyDeadlock(t *testing.T) {
	t.Parallel()
	for shards := 1; shards <= 2; shards++ {
		t.Run(strconv.Itoa(shards), func(t *testing.T) {
			w := newWorld(t, shards)
			first := w.connect(w.newRouter(1))
			clients := [2]*client{first, w.connect(w.newRouter(2))}
			first.must("CREATE TABLE t (id serial PRIMARY KEY, u int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
			first.must("CREATE TABLE hashed (u int PRIMARY KEY)") // lies as the values of the key do
			first.must("INSERT INTO hashed SELECT generate_series(1, 40)")
			values := [2]string{"1", "2"}
			if shards == 2 {
				for i := range values {
					values[i] = strings.TrimSpace(first.must("SELECT min(u) FROM hashed WHERE helios_slot % 2 = " + strconv.Itoa(i)))
				}
			}
			for turn := range 2 {
				for i, c := range clients {
					if turn == 0 {
						c.must("BEGIN")
					}
					c.must("INSERT INTO t (u) VALUES (" + values[(i+turn)%2] + ")")
				}
			}
			outs := make(chan string, 2)
			for _, c := range clients {
				go func() { outs <- c.run("SET LOCAL lock_timeout = '20s'; COMMIT") }()
			}
			got := []string{<-outs, <-outs}
			slices.Sort(got)
			if got[0] != "SET\nCOMMIT\n" || !strings.HasPrefix(got[1], "SET\nERROR 40P01: deadlock detected\n") {
				t.Errorf("%q, want one COMMIT and one 40P01", got)
			}
			if n := first.must("SELECT count(DISTINCT u), count(*) FROM t"); n != "2 | 2\n" {
				t.Errorf("values and rows: %s", n)
			}
		})
	}
}

// TestReferenceRows changes single rows of a reference table from several routers at once: who has
// a row on the first shard has it on all, and nobody is the victim of a deadlock.
func TestReferenceRows(t *testing.T) {
	w := newWorld(t, 3)
	setup := w.connect(w.newRouter(1))
	setup.must("CREATE TABLE ref (k int PRIMARY KEY, n int) WITH (helios.strategy = 'reference')")
	setup.must("CREATE TABLE t (id int PRIMARY KEY)")
	setup.must("INSERT INTO ref VALUES (1, 0); INSERT INTO t VALUES (1)")
	clients := []*client{w.connect(w.newRouter(2)), w.connect(w.newRouter(3)), w.connect(w.newRouter(4))}
	const turns = 10
	for _, x := range []struct {
		sql  string
		adds int
	}{
		{"UPDATE ref SET n = n + 1 WHERE k = 1", 1},
		{"BEGIN; UPDATE ref SET n = n + 1 WHERE k = 1; COMMIT", 1},
		{"UPDATE ref SET n = n + 1 FROM t WHERE k = id AND random() >= 0", 1},
		{"INSERT INTO ref VALUES (1, 0) ON CONFLICT (k) DO UPDATE SET n = ref.n + 1", 1},
		{"BEGIN; DELETE FROM ref WHERE k = 2; INSERT INTO ref VALUES (2, 0) ON CONFLICT DO NOTHING; COMMIT", 0},
		{"INSERT INTO ref VALUES (3, 0); DELETE FROM ref WHERE k = 3", 0},
	} {
		setup.must("UPDATE ref SET n = 0")
		var wg sync.WaitGroup
		for _, c := range clients {
			wg.Go(func() {
				for range turns {
					if out := c.run(x.sql); strings.Contains(out, "ERROR") && !strings.Contains(out, "ERROR 23505") {
						t.Errorf("%s: %s", x.sql, out)
					}
				}
			})
		}
		wg.Wait()
		if got, want := setup.must("SELECT n FROM ref WHERE k = 1"), strconv.Itoa(len(clients)*turns*x.adds)+"\n"; got != want {
			t.Errorf("%s: n = %swant %s", x.sql, got, want)
		}
	}
}

// TestMoverVictim makes the mover a deadlock's victim at each step of its work, when the answer that
// it waits for has just come: it commits then, or tries again.
func TestMoverVictim(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	var victims atomic.Int32
	for step, met := 0, true; met; step++ {
		table := "t" + strconv.Itoa(step)
		c.must("CREATE TABLE " + table + " (e vector(2)) WITH (helios.strategy = 'vector', helios.shard_key = 'e')")
		c.must("INSERT INTO " + table + " VALUES ('[" + strconv.Itoa(step) + ",1]')")
		w.fault.mu.Lock()
		w.fault.text, w.fault.skip, w.fault.passes = "S\x00\x00\x00\x04", step, true // Sync
		w.fault.then = func() { victims.Add(int32(r.Victimize())) }
		w.fault.mu.Unlock()
		if err := r.Train(t.Context(), c.s.Info(), table, 2); err != nil && types.CodeOf(err) != "40P01" { // of the cells' definition
			t.Errorf("step %d: %v", step, err)
		}
		w.fault.mu.Lock()
		met, w.fault.text = w.fault.text == "", ""
		w.fault.mu.Unlock()
	}
	if victims.Load() == 0 {
		t.Error("the mover was no victim")
	}
}

// TestMoverBesideWriters trains a table while a client takes one of its rows, with its key, and then
// all, which the mover does in another order: both come to an end. The client's transactions bound each
// training, because both slow down alike on a busy machine.
func TestMoverBesideWriters(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c, other := w.connect(r), w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, e vector(2), n int) WITH (helios.strategy = 'vector', helios.shard_key = 'e')")
	c.must("INSERT INTO t SELECT g, ARRAY[g % 20, g % 7]::real[]::vector, 0 FROM generate_series(1, 2000) g")
	const transactionsMax = 100 // for each training, which needs about two
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var transactions atomic.Int32
	trained := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for id := 2000; ; id -= 7 {
			other.run("BEGIN; INSERT INTO t VALUES (" + strconv.Itoa(id) + ", '[1,1]', 0) ON CONFLICT (id) DO UPDATE SET n = 0")
			other.run("UPDATE t SET n = n + 1; COMMIT")
			other.run("ROLLBACK")
			if transactions.Add(1) > transactionsMax {
				cancel()
			}
			select {
			case <-trained:
				return
			default:
			}
		}
	})
	defer writer.Wait()
	defer close(trained)
	for cells := 6; cells < 10; cells++ {
		transactions.Store(0)
		if err := r.Train(ctx, c.s.Info(), "t", cells); err != nil {
			t.Fatalf("after %d transactions of the client: %v", transactions.Load(), err)
		}
	}
}
