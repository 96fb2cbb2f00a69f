package ha

import (
	"context"
)

// A standby that stops cleanly half-closes its stream, which no crash or broken link does. The primary
// then treats it as silent at once, and takes it out of the sync set if the mode permits. The order of
// that change is the usual one (I7), so a standby that is wrongly taken to leave costs no safety.

// Leave takes this standby out of the sync set before it stops, so that commits do not wait for it. It
// returns when the primary has been told, or if no primary counts on this node. The node follows nobody
// afterwards.
func (n *Node) Leave(ctx context.Context) error {
	var id uint64
	err := n.until(ctx, func(c *Core) bool {
		id = 0
		if c.standby.ok {
			id = c.standby.stream
		}
		counted := c.lease.member(c.me()) && !c.lease.Released
		settled := id != 0 && c.standby.commit > c.lease.Start.Flush // a new primary needs this node to begin its term
		return !counted || settled
	})
	n.mu.Lock()
	s := n.mu.closers[id]
	n.mu.Unlock()
	if err != nil || s == nil {
		return err
	}
	n.leaving.Store(true)
	s.tell(goodbye{})
	return n.until(ctx, func(c *Core) bool { return c.standby.stream != id })
}

// goodbye has the stream of a standby half-closed. It is no effect of the core.
type goodbye struct{}

func (goodbye) effect() {}

// onLeft notes that a standby has said goodbye on its stream.
func (c *Core) onLeft(ev left) {
	if i, ok := c.find(ev.peer); ok && c.primary.progress[i].stream == ev.stream {
		c.primary.progress[i].left = true
	}
}
