package router_test

import (
	"testing"
	"time"
)

// TestCancelAsGranted cancels who waits for an advisory lock just when it is given back: either the
// session has it then, or nobody.
func TestCancelAsGranted(t *testing.T) {
	w := newWorld(t, 1)
	r := w.newRouter(1)
	holder, waiter, other := w.connect(r), w.connect(r), w.connect(r)
	for _, before := range []string{"SELECT 1", "SELECT pg_advisory_lock(2)"} {
		waiter.must(before)
		for n := range 300 {
			holder.must("SELECT pg_advisory_lock(1)")
			out := make(chan string)
			go func() { out <- waiter.run("SELECT pg_advisory_lock(1)") }()
			time.Sleep(time.Millisecond)
			cancelled := make(chan struct{})
			go func() {
				defer close(cancelled)
				time.Sleep(time.Duration(n%30) * 10 * time.Microsecond)
				waiter.s.Cancel()
			}()
			holder.must("SELECT pg_advisory_unlock(1)")
			<-out
			<-cancelled
			waiter.run("SELECT pg_advisory_unlock(1)")
			if got := other.must("SELECT CASE WHEN pg_try_advisory_lock(1) THEN pg_advisory_unlock(1) END"); got == "∅\n" {
				t.Fatalf("%s: after try %d the lock is nobody's and cannot be had", before, n)
			}
		}
	}
}
