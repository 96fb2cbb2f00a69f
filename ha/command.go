package ha

import (
	"context"
	"errors"
	"slices"
)

// command is an operator's switchover or promotion, from its acceptance until its reply. A node runs one at a
// time.
type command struct {
	number uint64
	target string // of a switchover; empty for the promotion of this node
}

func (o *command) String() string {
	if o.target == "" {
		return "a failover to this node"
	}
	return "a switchover to " + o.target
}

// finishCommand replies to the operator's command in progress, if any, after the node named primary has taken that
// role. The command succeeds if it asked for that node, and is refused otherwise.
func (c *Core) finishCommand(primary string) {
	switch {
	case c.command == nil:
	case primary == c.command.target || primary == c.rules.Node && c.command.target == "":
		c.emit(commandDone{c.command.number})
		c.command = nil
	case primary == c.rules.Node:
		c.refuseCommand("the primary role was handed to " + c.command.target + ", which did not take it, and returned to this node")
	default:
		c.refuseCommand(primary + " has become primary meanwhile")
	}
}

// refuseCommand fails the command in progress, if there is one.
func (c *Core) refuseCommand(why string) {
	if c.command != nil {
		c.emit(commandRefused{c.command.number, why})
	}
	c.command, c.promotion = nil, nil
}

// onCommandCanceled drops a promotion that has not started yet. If it ran later, it could undo a newer command.
func (c *Core) onCommandCanceled(ev commandCanceled) {
	if c.promotion != nil && c.promotion.command == ev.command && c.role != Candidate {
		c.refuseCommand("the command was canceled")
	}
}

// pendingCommand is a command with the callers that wait for its outcome.
type pendingCommand struct {
	number  uint64
	event   Event // the command's event with number 0, to recognize duplicates
	waiters []chan error
}

// Switchover hands the primary role to target without loss. It is called on the primary, and returns when
// target has claimed the next term.
func (n *Node) Switchover(ctx context.Context, target string) error {
	return n.runCommand(ctx, func(number uint64) Event { return switchover{target, number} })
}

// Promote makes this standby the primary, once the old primary's lease has expired or was released. With
// allowLoss it does so even if acknowledged writes may be lost.
func (n *Node) Promote(ctx context.Context, allowLoss bool) error {
	return n.runCommand(ctx, func(number uint64) Event { return promote{allowLoss, number} })
}

// runCommand submits a command and waits for its outcome. A caller that submits the same command meanwhile
// shares that outcome.
func (n *Node) runCommand(ctx context.Context, event func(number uint64) Event) error {
	done := make(chan error, 1)
	n.mu.Lock()
	i := slices.IndexFunc(n.mu.commands, func(r *pendingCommand) bool { return r.event == event(0) })
	fresh := i < 0
	if fresh {
		n.mu.lastCommand++
		i = len(n.mu.commands)
		n.mu.commands = append(n.mu.commands, &pendingCommand{number: n.mu.lastCommand, event: event(0)})
	}
	r := n.mu.commands[i]
	r.waiters = append(r.waiters, done)
	n.mu.Unlock()
	if fresh {
		n.post(event(r.number))
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		n.stopWaiting(r, done)
		return ctx.Err()
	case <-n.ctx.Done():
		return errors.New("ha: the node has stopped")
	}
}

// stopWaiting removes a caller's channel from the waiters of r. If no waiter remains, it asks the core to cancel
// the command, and a later identical request starts a new command instead of sharing this one.
func (n *Node) stopWaiting(r *pendingCommand, done chan error) {
	n.mu.Lock()
	r.waiters = slices.DeleteFunc(r.waiters, func(c chan error) bool { return c == done })
	last := len(r.waiters) == 0
	if last {
		r.event = nil
	}
	n.mu.Unlock()
	if last {
		n.post(commandCanceled{r.number})
	}
}

// replyToCommand passes a command's outcome to all its callers.
func (n *Node) replyToCommand(number uint64, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := slices.IndexFunc(n.mu.commands, func(r *pendingCommand) bool { return r.number == number })
	if i < 0 {
		return
	}
	for _, done := range n.mu.commands[i].waiters {
		done <- err
	}
	n.mu.commands = slices.Delete(n.mu.commands, i, i+1)
}

// Refusal is the reason why an operator's command was not carried out.
type Refusal struct {
	Reason string
	Later  bool // it may succeed once the old primary's lease has expired
}

func (r *Refusal) Error() string { return "ha: " + r.Reason }
