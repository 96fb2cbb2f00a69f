package ha

import (
	"context"
	"errors"
	"slices"
)

// order is what an operator wants of this node: one at a time, from when it is accepted until it
// is answered.
type order struct {
	number uint64
	target string // of a switchover; empty: this node is to be primary
}

func (o *order) String() string {
	if o.target == "" {
		return "a failover to this node"
	}
	return "a switchover to " + o.target
}

// endOrder answers the order under way by who is primary now.
func (c *Core) endOrder(primary string) {
	switch {
	case c.order == nil:
	case primary == c.order.target || primary == c.rules.Node && c.order.target == "":
		c.emit(obeyed{c.order.number})
		c.order = nil
	case primary == c.rules.Node:
		c.refuseOrder("the primary role was handed to " + c.order.target + ", which did not take it, and returned to this node")
	default:
		c.refuseOrder(primary + " has become primary meanwhile")
	}
}

// refuseOrder answers the order under way with why it cannot be, or was undone.
func (c *Core) refuseOrder(why string) {
	if c.order != nil {
		c.emit(refused{c.order.number, why})
	}
	c.order, c.wish = nil, nil
}

// onWithdrawn forgets an order that waits for its moment still: when that comes, it might undo what
// was ordered since.
func (c *Core) onWithdrawn(ev withdrawn) {
	if c.wish != nil && c.wish.order == ev.order && c.role != Candidate {
		c.refuseOrder("the command was canceled")
	}
}

// request is an order with those who wait for its answer.
type request struct {
	number uint64
	what   Event // the order without its number
	asked  []chan error
}

// Switchover hands the role of primary to target, without loss; called on the
// primary. It returns when target has claimed the next term.
func (n *Node) Switchover(ctx context.Context, target string) error {
	return n.order(ctx, func(number uint64) Event { return switchover{target, number} })
}

// Promote makes this standby primary once the lease of the old primary has run
// out or was released. With allowLoss it does so even if answered writes may be
// lost by it.
func (n *Node) Promote(ctx context.Context, allowLoss bool) error {
	return n.order(ctx, func(number uint64) Event { return promote{allowLoss, number} })
}

// order gives an order and returns its answer. Who gives the same one while it is under way has
// that answer, too.
func (n *Node) order(ctx context.Context, event func(number uint64) Event) error {
	done := make(chan error, 1)
	n.mu.Lock()
	i := slices.IndexFunc(n.mu.requests, func(r *request) bool { return r.what == event(0) })
	fresh := i < 0
	if fresh {
		n.mu.ordered++
		i = len(n.mu.requests)
		n.mu.requests = append(n.mu.requests, &request{number: n.mu.ordered, what: event(0)})
	}
	r := n.mu.requests[i]
	r.asked = append(r.asked, done)
	n.mu.Unlock()
	if fresh {
		n.post(event(r.number))
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		n.leave(r, done)
		return ctx.Err()
	case <-n.ctx.Done():
		return errors.New("ha: the node has stopped")
	}
}

// leave is called by who waits no more. The last one withdraws the order, and nobody joins it then.
func (n *Node) leave(r *request, done chan error) {
	n.mu.Lock()
	r.asked = slices.DeleteFunc(r.asked, func(c chan error) bool { return c == done })
	last := len(r.asked) == 0
	if last {
		r.what = nil
	}
	n.mu.Unlock()
	if last {
		n.post(withdrawn{r.number})
	}
}

// answer tells all who wait for an order.
func (n *Node) answer(number uint64, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.mu.requests, func(r *request) bool { return r.number == number })
	if i < 0 {
		return
	}
	for _, done := range n.mu.requests[i].asked {
		done <- err
	}
	n.mu.requests = slices.Delete(n.mu.requests, i, i+1)
}

// Refusal is why an operator's order was not carried out.
type Refusal struct {
	Reason string
	Later  bool // it may be obeyed once the lease of the old primary has run out
}

func (r *Refusal) Error() string { return "ha: " + r.Reason }
