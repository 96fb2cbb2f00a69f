package remote

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

// surplusIdle is how long a pool that has grown beyond ConnsMax keeps the idle connections above it.
const surplusIdle = 5 * time.Second

// claim is a connection's share of its pool's limit while it is in use.
type claim struct {
	slot atomic.Pointer[semaphore.Weighted] // nil while the connection is idle or overflows
	aged atomic.Bool                        // a sweep has seen it in its current use
}

// begin starts a use of a connection, for which a slot of slots was acquired.
func (c *claim) begin(slots *semaphore.Weighted) {
	c.aged.Store(false)
	c.slot.Store(slots)
}

// end finishes a use and returns its slot for overflow.free. The connection may go to its next user
// before that is called.
func (c *claim) end() *semaphore.Weighted { return c.slot.Swap(nil) }

// overflow lets a pool grow beyond its limit (Options.OverflowAfter). While callers wait, it takes
// the slots away from connections that stay in use: those of open transactions, cursors and lock
// waits. Short statements thus queue behind one another, but never behind an idle or blocked session.
// Connections that are still logging in keep their slots, which bounds the logins under way.
type overflow struct {
	after time.Duration  // 0: the pool does not grow
	inUse sync.WaitGroup // connections in use without a slot

	mu struct {
		sync.Mutex
		claims   map[*claim]struct{} // of all open connections
		waiters  int
		sweeping bool // a timer is set
		stopped  bool
	}
}

func (o *overflow) add(c *claim) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.claims == nil {
		o.mu.claims = map[*claim]struct{}{}
	}
	o.mu.claims[c] = struct{}{}
}

func (o *overflow) remove(c *claim) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.mu.claims, c)
}

// free returns what a finished use held: a slot or, if that is nil, a count among the overflow.
func (o *overflow) free(slot *semaphore.Weighted) {
	if slot != nil {
		slot.Release(1)
	} else {
		o.inUse.Done()
	}
}

// waiting keeps sweeps running until done is called.
func (o *overflow) waiting() (done func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.waiters++; o.after > 0 && !o.mu.sweeping {
		o.sweepLocked()
	}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.mu.waiters--
	}
}

// sweepLocked frees the slots of connections that have been in one use since the previous sweep.
func (o *overflow) sweepLocked() {
	if o.mu.sweeping = o.mu.waiters > 0 && !o.mu.stopped; !o.mu.sweeping {
		return
	}
	for c := range o.mu.claims {
		if c.aged.Swap(true) {
			o.inUse.Add(1) // ahead of taking the slot, after which the user may call Done
			o.free(c.end())
		}
	}
	time.AfterFunc(o.after, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.sweepLocked()
	})
}

// stop ends the sweeps, so that inUse can be waited for.
func (o *overflow) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.stopped = true
}
