package ha

import (
	"context"
)

// A standby that shuts down cleanly half-closes its stream, which no crash or broken link does. The primary
// then treats it as unresponsive at once, and removes it from the sync set if the mode permits. That change
// follows the usual order (I7), so it is safe even if the standby did not mean to leave.

// Leave asks the primary to stop waiting for this standby, which is about to shut down. It half-closes the stream,
// if there is one, and returns when that has ended. The node then follows no primary again. A member of the sync set
// first waits until it is streaming and the primary's term has its first commit, unless the lease is released.
func (n *Node) Leave(ctx context.Context) error {
	err := n.await(ctx, func(c *Core) bool {
		counted := c.lease.member(c.me()) && !c.lease.Released
		termBegun := c.standby.streaming && c.standby.commit > c.lease.Start.Flush // a new primary needs this node to begin its term
		return !counted || termBegun
	})
	if err != nil {
		return err
	}
	n.leaving.Store(true)
	n.mu.Lock()
	s := n.mu.streams[n.mu.core.standby.stream] // the only one that can have carried a hello
	n.mu.Unlock()
	if s == nil {
		return nil
	}
	s.enqueue(halfClose{})
	return n.await(ctx, func(c *Core) bool { return c.standby.stream != s.id })
}

// halfClose asks a standby's stream to half-close. Leave sends it; the core never emits it.
type halfClose struct{}

func (halfClose) effect() {}

// onLeft records that a standby has half-closed its stream.
func (c *Core) onLeft(ev standbyLeft) {
	if i, ok := c.find(ev.peer); ok && c.primary.progress[i].stream == ev.stream {
		c.primary.progress[i].left = true
	}
}
