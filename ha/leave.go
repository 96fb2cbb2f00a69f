package ha

import (
	"context"
)

// A standby that shuts down cleanly half-closes its stream, which no crash or broken link does. The primary
// then treats it as unresponsive at once, and removes it from the sync set if the mode permits. That change
// follows the usual order (I7), so it is safe even if the standby did not mean to leave.

// Leave asks the primary to stop waiting for this standby, which is about to shut down. If the standby is
// streaming, Leave half-closes the stream and returns when the stream has ended; the node then follows no primary
// again. A member of the sync set first waits until it is streaming and the primary's term has its first commit,
// unless the lease is released. If the node is not streaming and no primary depends on it, Leave returns at once
// and changes nothing.
func (n *Node) Leave(ctx context.Context) error {
	var id uint64
	err := n.await(ctx, func(c *Core) bool {
		id = 0
		if c.standby.streaming {
			id = c.standby.stream
		}
		counted := c.lease.member(c.me()) && !c.lease.Released
		termBegun := id != 0 && c.standby.commit > c.lease.Start.Flush // a new primary needs this node to begin its term
		return !counted || termBegun
	})
	n.mu.Lock()
	s := n.mu.streams[id]
	n.mu.Unlock()
	if err != nil || s == nil {
		return err
	}
	n.leaving.Store(true)
	s.enqueue(halfClose{})
	return n.await(ctx, func(c *Core) bool { return c.standby.stream != id })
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
