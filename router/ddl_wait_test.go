package router_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestPlacementChangeOutwaitsWriters: a definition gives its locks back after a moment and tries
// again. Without a lock_timeout its client must see neither that timeout nor a deadlock.
func TestPlacementChangeOutwaitsWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		r := w.newRouter(1)
		c, writer := w.connect(r), w.connect(r)
		c.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
		c.must("INSERT INTO t SELECT generate_series(1, 30), 0")
		writer.must("BEGIN")
		writer.must("UPDATE t SET n = 1")
		altered := make(chan string)
		go func() { altered <- c.run("ALTER TABLE t SET (strategy = 'reference')") }()
		select {
		case out := <-altered:
			t.Fatalf("ALTER TABLE did not wait for the writer: %s", out)
		case <-time.After(1500 * time.Millisecond):
		}
		writer.must("COMMIT")
		out := <-altered
		if got := c.must("SELECT reloptions::text LIKE '%reference%' AND (SELECT sum(n) FROM t) = 30 FROM pg_class WHERE relname = 't'"); got != "t\n" {
			t.Errorf("after %q, the table is a reference table with the write: %q", out, got)
		}
	})
}

// TestCatalogWaitIsVisible: a definition that waits for the transaction of another shows who blocks it.
func TestCatalogWaitIsVisible(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	holder, waiter, observer := w.connect(r), w.connect(r), w.connect(r)
	holderPID, waiterPID := holder.must("SELECT pg_backend_pid()"), waiter.must("SELECT pg_backend_pid()")
	holder.must("BEGIN; CREATE TABLE a (id int)")
	created := make(chan string)
	go func() { created <- waiter.run("CREATE TABLE a (id int)") }()
	for tries := 0; observer.must("SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted AND pid = "+waiterPID) != holderPID; tries++ {
		if time.Sleep(10 * time.Millisecond); tries == 2000 {
			t.Fatal("no view shows the wait")
		}
	}
	holder.must("ROLLBACK")
	if out := <-created; out != "CREATE TABLE\n" {
		t.Error(out)
	}
}

// TestPausedWaitIsVisible: a definition that gives its locks back between attempts is shown as blocked
// throughout. A starved router may be late with an attempt, so one unbroken stretch suffices.
func TestPausedWaitIsVisible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		r := w.newRouter(1)
		holder, waiter, observer := w.connect(r), w.connect(r), w.connect(r)
		holderPID, waiterPID := holder.must("SELECT pg_backend_pid()"), waiter.must("SELECT pg_backend_pid()")
		holder.must("CREATE TABLE t (id int)")
		holder.must("BEGIN; INSERT INTO t VALUES (1)")
		dropped := make(chan string)
		go func() { dropped <- waiter.run("DROP TABLE t") }()
		blockers := "SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks WHERE NOT granted AND pid = " + waiterPID
		for began, shownSince := time.Now(), time.Now(); time.Since(shownSince) < time.Second; time.Sleep(10 * time.Millisecond) {
			if observer.must(blockers) != holderPID {
				shownSince = time.Now()
			}
			if time.Since(began) > 30*time.Second {
				t.Error("the wait is never shown for a whole second")
				break
			}
		}
		holder.must("COMMIT")
		if out := <-dropped; out != "DROP TABLE\n" {
			t.Error(out)
		}
		observer.gives("SELECT count(*) FROM pg_locks WHERE NOT granted", "0\n")
	})
}
