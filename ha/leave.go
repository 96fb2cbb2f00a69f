package ha

import (
	"context"
)

// A standby that shuts down cleanly half-closes its stream, which no crash or broken link does. The primary
// then treats it as unresponsive at once, and removes it from the sync set if the mode permits. That change
// follows the usual order (I7), so it is safe even if the standby did not mean to leave.

// Leave takes this standby out of the sync set before it stops, so that commits do not wait for it. It
// returns once the primary has been notified, or at once if no primary depends on this node. Afterwards the
// node follows no primary.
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
