package remote

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Watched gives a context under which many flights can run, also at the same time: what it
// takes to hear of its end is made once, not for each. It is of use until ctx ends, or
// until stop is called between flights.
func Watched(ctx context.Context) (_ context.Context, stop func() bool) {
	w := watch(ctx)
	return w, w.stop
}

// watched has nodes end the running statements when a context ends, so that the connections
// survive; if a statement does not end soon then, its connection is given up.
type watched struct {
	context.Context
	stop func() bool   // ends the watch
	told chan struct{} // closed when the nodes have been told, or nobody had to be

	mu struct {
		sync.Mutex
		ended bool
		conns []*Conn // whose flights are under way
	}
}

func watch(ctx context.Context) *watched {
	w := &watched{Context: ctx, told: make(chan struct{})}
	w.stop = context.AfterFunc(ctx, w.ended)
	return w
}

// ended runs when the context has.
func (w *watched) ended() {
	defer close(w.told)
	w.mu.Lock()
	w.mu.ended = true
	conns := slices.Clone(w.mu.conns)
	w.mu.Unlock()
	var requests sync.WaitGroup
	for _, c := range conns {
		requests.Go(c.interrupt)
	}
	requests.Wait()
}

// interrupt asks the node to end the flight under way, and bounds the wait for that.
func (c *Conn) interrupt() {
	deadline := time.Now().Add(c.pool.client.opts.CancelDeadline)
	c.wire.net.SetDeadline(deadline)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	c.pg.CancelRequest(ctx) //nolint:errcheck // if it fails, the deadline ends the wait
}

// begin notes a flight that ends with the context; false if that has ended already.
func (w *watched) begin(c *Conn) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.mu.ended {
		w.mu.conns = append(w.mu.conns, c)
	}
	return !w.mu.ended
}

// end notes that a flight is over. A cancel request that is on its way must not meet
// the next statement.
func (w *watched) end(c *Conn) {
	w.mu.Lock()
	w.mu.conns = slices.DeleteFunc(w.mu.conns, func(other *Conn) bool { return other == c })
	ended := w.mu.ended
	w.mu.Unlock()
	if ended {
		<-w.told
		c.wire.net.SetDeadline(time.Time{})
	}
}

// watch has the end of a context cancel the flight that begins, until unwatch; false if it
// has ended already.
func (c *Conn) watch(ctx context.Context) bool {
	w, shared := ctx.(*watched)
	if !shared {
		if ctx.Err() != nil || ctx.Done() == nil {
			return ctx.Err() == nil
		}
		w = watch(ctx)
	}
	if !w.begin(c) {
		return false
	}
	c.watched, c.own = w, !shared
	return true
}

// unwatch ends the watch.
func (c *Conn) unwatch() {
	w := c.watched
	if w == nil {
		return
	}
	w.end(c)
	if c.own {
		w.stop()
	}
	c.watched, c.own = nil, false
}
