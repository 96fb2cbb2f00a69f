package router

import (
	"context"
	"sync/atomic"
	"time"
)

// lazyTimeout is a context whose timeout begins when somebody first waits on it. A call that seldom waits,
// such as nextval with values at hand, then pays for no timer.
type lazyTimeout struct {
	parent  context.Context
	timeout time.Duration
	started atomic.Pointer[startedTimeout]
}

type startedTimeout struct {
	context.Context
	cancel context.CancelFunc
}

func (c *lazyTimeout) start() context.Context {
	if c.started.Load() == nil {
		ctx, cancel := context.WithTimeout(c.parent, c.timeout)
		if !c.started.CompareAndSwap(nil, &startedTimeout{ctx, cancel}) {
			cancel()
		}
	}
	return c.started.Load()
}

func (c *lazyTimeout) current() context.Context {
	if s := c.started.Load(); s != nil {
		return s
	}
	return c.parent
}

// stop releases the timer, if there is one.
func (c *lazyTimeout) stop() {
	if s := c.started.Load(); s != nil {
		s.cancel()
	}
}

func (c *lazyTimeout) Deadline() (time.Time, bool) { return c.start().Deadline() }
func (c *lazyTimeout) Done() <-chan struct{}       { return c.start().Done() }
func (c *lazyTimeout) Err() error                  { return c.current().Err() }
func (c *lazyTimeout) Value(key any) any           { return c.current().Value(key) }
