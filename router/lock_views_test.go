package router_test

import (
	"fmt"
	"testing"
	"time"
)

// TestBlockingPIDs holds that a session which waits for a row is told whose transaction it
// waits for, whether it waits in a transaction or with a statement alone.
func TestBlockingPIDs(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	a, b, c := w.connect(r), w.connect(r), w.connect(r)
	a.must("CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 20) i")
	for _, before := range []string{"", "BEGIN; UPDATE t SET v = 1 WHERE id = 2; "} {
		a.must("BEGIN; UPDATE t SET v = 1 WHERE id = 7")
		done := make(chan string)
		go func() { done <- b.run(before + "UPDATE t SET v = v + 1 WHERE id = 7") }()
		want, got := fmt.Sprintf("{%d}\n", a.pid), ""
		for start := time.Now(); got != want; time.Sleep(5 * time.Millisecond) {
			if got = c.must(fmt.Sprintf("SELECT pg_blocking_pids(%d)", b.pid)); time.Since(start) > 30*time.Second {
				t.Fatalf("after %q: %s, want %s", before, got, want)
			}
		}
		if got := c.must(fmt.Sprintf("SELECT pg_blocking_pids(%d)", a.pid)); got != "{}\n" {
			t.Errorf("the one who holds the lock waits for %s", got)
		}
		a.must("COMMIT")
		<-done
		b.run("ROLLBACK")
	}
}

// TestConcurrentIndexShowsBlocker holds that CREATE INDEX CONCURRENTLY is shown to wait for an earlier
// writer, and for an open definition.
func TestConcurrentIndexShowsBlocker(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	a, b, c := w.connect(r), w.connect(r), w.connect(r)
	a.must("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE TABLE other (id int)")
	for _, open := range []string{"INSERT INTO t VALUES (1, 1)", "LOCK t IN ROW EXCLUSIVE MODE", "ALTER TABLE other ADD n int"} {
		for _, kind := range []string{"INDEX", "UNIQUE INDEX"} {
			a.must("BEGIN; " + open)
			done := make(chan string)
			go func() { done <- b.run("CREATE " + kind + " CONCURRENTLY x ON t (v)") }()
			want, got := fmt.Sprintf("{%d}\n", a.pid), ""
			for start := time.Now(); got != want && time.Since(start) < 10*time.Second; time.Sleep(5 * time.Millisecond) {
				got = c.must(fmt.Sprintf("SELECT pg_blocking_pids(%d)", b.pid))
			}
			a.must("ROLLBACK")
			if out := <-done; got != want || out != "CREATE INDEX\n" {
				t.Errorf("%s behind %s: blocked by %swant %s%s", kind, open, got, want, out)
			}
			a.must("DROP INDEX x")
		}
	}
}

// TestScanCounts holds that scans of tables and indexes are counted on all shards.
func TestScanCounts(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, v int); CREATE INDEX t_v ON t (v); INSERT INTO t SELECT i, i FROM generate_series(1, 300) i")
	read := func() (out [5]int) {
		text := c.must(`SELECT seq_scan, seq_tup_read, n_tup_ins, i.idx_scan, i.idx_tup_read
			FROM pg_stat_user_tables t JOIN pg_stat_user_indexes i USING (relid) WHERE indexrelname = 't_pkey'`)
		if _, err := fmt.Sscanf(text, "%d | %d | %d | %d | %d", &out[0], &out[1], &out[2], &out[3], &out[4]); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		return out
	}
	before := read()
	c.must("SELECT sum(id + v) FROM t")
	c.must("SELECT v FROM t WHERE id = 5")
	c.must("SELECT v FROM t WHERE id = 6")
	after := read()
	for i := range after {
		after[i] -= before[i]
	}
	if want := [5]int{3, 300, 0, 2, 2}; after != want {
		t.Errorf("seq_scan, seq_tup_read, n_tup_ins, idx_scan, idx_tup_read grew by %v, want %v", after, want)
	}
}
