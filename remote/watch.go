package remote

import (
	"context"
	"sync"
	"time"
)

// Watched gives a context under which many flights can run, one after another: what it
// takes to hear of its end is made once, not for each. It is of use until ctx ends, or
// until stop is called between flights.
func Watched(ctx context.Context) (_ context.Context, stop func() bool) {
	w := watch(ctx)
	return w, w.stop
}

// watched has a node end the running statement when a context ends, so that the connection
// survives; if the statement does not end soon then, the connection is given up.
type watched struct {
	context.Context
	stop func() bool   // ends the watch
	told chan struct{} // closed when the node has been told, or nobody had to be

	mu struct {
		sync.Mutex
		ended bool
		conn  *Conn // whose flight is under way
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
	c := w.mu.conn
	w.mu.Unlock()
	if c == nil {
		return
	}
	deadline := time.Now().Add(c.pool.client.opts.CancelDeadline)
	c.wire.net.SetDeadline(deadline)
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	c.pg.CancelRequest(ctx) //nolint:errcheck // if it fails, the deadline ends the wait
}

// begin notes the flight that ends with the context. It is not the watch's when another one
// is under way; alive tells that the context has not ended.
func (w *watched) begin(c *Conn) (mine, alive bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.ended || w.mu.conn != nil {
		return false, !w.mu.ended
	}
	w.mu.conn = c
	return true, true
}

// end notes that no flight is under way. A cancel request that is on its way must not meet
// the next statement.
func (w *watched) end() {
	w.mu.Lock()
	c := w.mu.conn
	w.mu.conn = nil
	ended := w.mu.ended
	w.mu.Unlock()
	if ended && c != nil {
		<-w.told
		c.wire.net.SetDeadline(time.Time{})
	}
}

// watch has the end of a context cancel the flight that begins, until unwatch; false if it
// has ended already.
func (c *Conn) watch(ctx context.Context) bool {
	if w, ok := ctx.(*watched); ok {
		if mine, alive := w.begin(c); mine || !alive {
			if mine {
				c.watched = w
			}
			return alive
		}
	}
	if ctx.Err() != nil || ctx.Done() == nil {
		return ctx.Err() == nil
	}
	c.watched, c.own = watch(ctx), true
	if mine, _ := c.watched.begin(c); !mine { // it has ended in this moment
		c.watched, c.own = nil, false
		return false
	}
	return true
}

// unwatch ends the watch.
func (c *Conn) unwatch() {
	w := c.watched
	if w == nil {
		return
	}
	w.end()
	if c.own {
		w.stop()
	}
	c.watched, c.own = nil, false
}
