package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestLostAnswer breaks the connection to a shard under a COMMIT, or under a write that
// commits by itself, on its way there or back: the client hears what became of it.
func TestLostAnswer(t *testing.T) {
	for _, x := range []struct {
		name, setup, sql, on string
		deliver              bool
		want                 string
		sum                  int
	}{
		{"COMMIT, answer lost", "BEGIN; UPDATE t SET n = 1 WHERE id = 1", "COMMIT", "COMMIT", true, "COMMIT", 1},
		{"COMMIT lost", "BEGIN; UPDATE t SET n = 1 WHERE id = 1", "COMMIT", "COMMIT", false, "ERROR 40001", 0},
		{"write, answer lost", "", "UPDATE t SET n = n + 7 WHERE id = 1", "UPDATE", true, "UPDATE 1", 7},
		{"write of nothing, answer lost", "", "DELETE FROM t WHERE id = 1 AND n = 5", "DELETE", true, "DELETE 0", 0},
		{"write, rows lost", "", "UPDATE t SET n = n + 7 WHERE id = 1 RETURNING n", "UPDATE", true, "DETAIL: It has committed", 7},
		{"insert, answer lost, row known", "", "INSERT INTO t VALUES (1001, 5) RETURNING id, n", "INSERT", true, "1001 | 5", 5},
		{"upsert, answer lost", "", "INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = t.n + 3", "INSERT", true, "INSERT 0 1", 3},
		{"upsert lost", "", "INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = t.n + 3", "INSERT", false, "INSERT 0 1", 3},
		{"upsert, rows lost", "", "INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = t.n + 30 RETURNING n", "INSERT", true, "30", 30},
		{"upsert on all shards, answer lost", "", "INSERT INTO t SELECT g, 1 FROM generate_series(21, 40) g ON CONFLICT (id) DO UPDATE SET n = t.n + 2", "INSERT", true, "INSERT 0 20", 30},
		{"insert lost", "", "INSERT INTO t VALUES (1001, 5)", "INSERT", false, "INSERT 0 1", 5},
		{"write lost", "", "UPDATE t SET n = 7 WHERE id = 1", "UPDATE", false, "UPDATE 1", 7},
	} {
		t.Run(x.name, func(t *testing.T) {
			w := newWorld(t, 3)
			r := w.newRouter(1)
			c := w.connect(r)
			c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
			c.must("INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) g")
			c.must("UPDATE t SET n = 0 WHERE id = 1") // the connection has been used before
			c.run(x.setup)
			w.fault.mu.Lock()
			w.fault.text, w.fault.deliver = x.on, x.deliver
			w.fault.mu.Unlock()
			if got := c.run(x.sql); !strings.Contains(got, x.want) {
				t.Errorf("got %s, want %s", got, x.want)
			}
			if got, want := w.connect(r).must("SELECT sum(n) FROM t"), fmt.Sprintf("%d\n", x.sum); got != want {
				t.Errorf("sum %s, want %s", got, want)
			}
		})
	}
}

// TestCancelledWrite cancels writes that commit by themselves at any moment: whoever hears
// 57014 knows that nothing happened.
func TestCancelledWrite(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	c.must("INSERT INTO t VALUES (1, 0)")
	done, unknown := 0, 0
	for i := range 300 {
		var cancel sync.WaitGroup
		cancel.Go(func() {
			time.Sleep(time.Duration(i%60) * 20 * time.Microsecond)
			c.s.Cancel()
		})
		out := c.run("UPDATE t SET n = n + 1 WHERE id = 1")
		cancel.Wait()
		switch {
		case strings.Contains(out, "ERROR 40003"):
			unknown++
		case !strings.Contains(out, "ERROR"):
			done++
		}
	}
	time.Sleep(100 * time.Millisecond) // what is unknown may still be under way
	var n int
	fmt.Sscan(c.must("SELECT n FROM t"), &n)
	if n < done || n > done+unknown {
		t.Errorf("%d writes succeeded and %d are unknown, but n = %d", done, unknown, n)
	}
	t.Logf("done=%d unknown=%d n=%d", done, unknown, n)
}

// TestForgottenTooEarly loses the answer of the owner's commit and then the owner itself,
// for longer than the router asks: the decision must be there when the owner is.
func TestForgottenTooEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.limits.Decide = time.Second
		r := w.newRouter(1)
		c := w.connect(r)
		c.must("CREATE TABLE t (id int PRIMARY KEY, n int); SET helios.staged_commit = off")
		w.fault.mu.Lock()
		w.fault.text, w.fault.deliver = "helios.commit", true
		w.fault.then = func() { w.node(1).refuse.Store(true) }
		w.fault.mu.Unlock()
		out := c.run("INSERT INTO t SELECT g, 1 FROM generate_series(1, 100) g")
		if !strings.Contains(out, "ERROR 40003") {
			t.Errorf("got %s", out)
		}
		w.node(1).refuse.Store(false)
		time.Sleep(2 * time.Second) // the router has told owners what may be forgotten
		for range 50 {
			if got := w.connect(r).must("SELECT count(*) FROM t"); got == "100\n" {
				return
			}
			time.Sleep(200 * time.Millisecond)
		}
		t.Errorf("count(*) = %s", w.connect(r).must("SELECT count(*) FROM t"))
	})
}

// TestLostWhileInParts loses the owner's answer while it still logs a large transaction in parts:
// the client hears that its rows are there, or that nobody knows, never that they are not.
func TestLostWhileInParts(t *testing.T) {
	w := newWorld(t, 2)
	w.spill = 1 << 14
	for _, n := range w.nodes {
		n.stop()
		n.start()
	}
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, s text)")
	least, most := 0, 0
	for i := range 4 {
		w.fault.mu.Lock()
		w.fault.text, w.fault.deliver, w.fault.soon = "helios.commit", true, true
		w.fault.mu.Unlock()
		first := 1 + 4000*i
		out := c.run(fmt.Sprintf("INSERT INTO t SELECT g, repeat('x', 100) FROM generate_series(%d, %d) g", first, first+3999))
		switch {
		case !strings.Contains(out, "ERROR"):
			least, most = least+4000, most+4000
		case strings.Contains(out, "ERROR 40003"):
			most += 4000
		case !strings.Contains(out, "ERROR 40001"): // the router was there before the COMMIT
			t.Errorf("%d: %s", i, out)
		}
	}
	var rows int
	fmt.Sscan(c.must("SELECT count(*) FROM t"), &rows)
	if rows < least || rows > most || rows%4000 != 0 {
		t.Errorf("%d rows, want %d to %d, all of each transaction", rows, least, most)
	}
}

// TestAdvisoryLostWithTerm has the shard that keeps advisory locks lose its role and lead again:
// the session is told, once.
func TestAdvisoryLostWithTerm(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	a, b := w.connect(r), w.connect(r)
	a.must("CREATE TABLE t (id int PRIMARY KEY); SELECT pg_advisory_lock(1)")
	s := w.node(1).now().shard
	s.StepDown()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	b.must("SELECT pg_advisory_lock(1)")
	if out := a.run("INSERT INTO t VALUES (1)"); !strings.Contains(out, "ERROR 40001") {
		t.Errorf("who lost the lock wrote: %s", out)
	}
	a.must("INSERT INTO t VALUES (1)")
}

// TestAdvisoryLockAfterLostConnection: who holds no lock loses none with a connection, and waits
// for one at the new primary as statements do. Who holds some is told.
func TestAdvisoryLockAfterLostConnection(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	lose := func(key string) {
		w.fault.mu.Lock()
		defer w.fault.mu.Unlock()
		w.fault.text = key
	}
	lose("987654321")
	c.must("SELECT pg_advisory_lock(987654321)")
	lose("123456789")
	if got := c.run("SELECT pg_advisory_lock(123456789)"); !strings.Contains(got, "40001") {
		t.Errorf("a session that holds a lock: got %s, want 40001", got)
	}
	c.must("SELECT pg_advisory_lock(123456789)")
}

// TestLostAnswerOfLastWrite breaks the connection at the round trip that carries a statement's last write and its
// COMMIT. The statement takes effect once, and the client hears only what is true.
func TestLostAnswerOfLastWrite(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	split, relayed := w.connect(w.newSplittingRouter(1)), w.connect(w.newRouter(2))
	for _, x := range []struct {
		c           *client
		table, last string
		deliver     bool
	}{
		{split, "unsent", "UPDATE public.", false},
		{split, "unanswered", "UPDATE public.", true},
		{relayed, "unsent_whole", "*/ INSERT INTO ", false},
		{relayed, "unanswered_whole", "*/ INSERT INTO ", true},
	} {
		c, table, deliver := x.c, x.table, x.deliver
		c.must(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, n int); INSERT INTO %[1]s VALUES (1, 0)", table))
		w.fault.mu.Lock()
		w.fault.text, w.fault.deliver = x.last+table, deliver
		w.fault.mu.Unlock()
		c.gives("INSERT INTO "+table+" AS t VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET n = t.n + 1 + floor(random())", "INSERT 0 1\n")
		if c.gives("SELECT n FROM "+table, "1\n"); w.fault.text != "" {
			t.Errorf("delivered %v: the connection has not broken", deliver)
		}
	}
}
