package remote

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const testOverflow = 25 * time.Millisecond

func overflowingPool(t *testing.T) *Pool {
	n := newNetwork()
	n.start(t, "a:1")
	return newTestClient(t, n, func(o *Options) { o.ConnsMax, o.OverflowAfter = 2, testOverflow }).Pool("a:1", "db")
}

// TestOverflow: connections that stay in use keep nobody waiting, however they were taken. The pool
// shrinks to its size again when they are idle.
func TestOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := overflowingPool(t)
		var held []*Conn
		for range 20 {
			more, err := pool.GetMore(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			kept, err := pool.GetKept(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			held = append(held, more, kept, get(t, pool))
		}
		held[0].Discard()
		for _, conn := range held[1:] {
			conn.Release()
		}
		if got := pool.Status(); got.Open != 59 || got.Idle != 59 {
			t.Errorf("right after the burst: %+v, want 59 idle connections", got)
		}
		time.Sleep(2*surplusIdle + time.Second)
		if got := pool.Status(); got.Open != 2 || got.Idle != 2 {
			t.Errorf("after a pause: %+v, want 2 idle connections", got)
		}
	})
}

// TestShortUsesDoNotOverflow: the pool's size bounds the short statements at a time.
func TestShortUsesDoNotOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := overflowingPool(t)
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				conn := get(t, pool)
				time.Sleep(testOverflow / 3)
				conn.Release()
			})
		}
		all.Wait()
		if got := pool.Status().Open; got != 2 {
			t.Errorf("%d connections, want 2", got)
		}
	})
}
