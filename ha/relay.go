package ha

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/rpc"
	"github.com/heliosdb/helios/wal"
)

// A standby may take the log from another standby (Rules.Upstream) instead of the primary, to
// spare that one's network: a cascade. The standby in between is a relay: it sends what is in
// its own log and says how far that is committed. Whoever follows one is never waited for by a
// commit and never published, also while it makes a detour: when the relay gives no log for a
// while, it follows the primary until the relay is back.

// detour is the way around a relay.
type detour struct {
	on    bool
	since time.Duration // when the relay was last of use or, on a detour, last looked at
	had   wal.LSN       // what this node had then
}

// relays reports whether this node may give its log to a standby that asks for it.
func (c *Core) relays() bool { return c.role == Standby && c.standby.ok && !c.busy }

// streamTerm is the term of the streams that this node serves: its own as primary, and as a
// relay the one that it has promised to obey.
func (c *Core) streamTerm() uint32 {
	if c.role == Primary {
		return c.primary.term
	}
	return c.promise.Term
}

// dropRelayed ends the streams that this node serves as a relay: it is about to change its log
// or its term. The standbys come again and compare.
func (c *Core) dropRelayed() {
	if c.role == Primary {
		return
	}
	for i := range c.primary.progress {
		if p := &c.primary.progress[i]; p.stream != 0 {
			c.emit(drop{p.member.Node, p.stream})
			p.stream = 0
		}
	}
}

// upstream is whom this node follows when the lease names a holder.
func (c *Core) upstream(holder string) string {
	if c.rules.Upstream == "" || holder == "" || c.detour.on || c.circular() {
		return holder
	}
	return c.rules.Upstream
}

// circular reports whether this node's relay gets its log, over whatever nodes, from this node.
func (c *Core) circular() bool {
	at := c.rules.Upstream
	for range len(c.peers) + 1 {
		i := slices.IndexFunc(c.peers, func(p Peer) bool { return p.Node == at })
		if i < 0 || at == c.rules.Node {
			break
		}
		at = c.peers[i].Upstream
	}
	return at == c.rules.Node
}

// behindAnother reports whether a standby gets its log from a node that is not this one.
func (c *Core) behindAnother(node string) bool {
	return slices.ContainsFunc(c.peers, func(p Peer) bool { return p.Node == node && p.Upstream != "" && p.Upstream != c.rules.Node })
}

// considerDetour leaves a relay that gives no log, and looks now and then whether it does again.
func (c *Core) considerDetour() {
	d, relay := &c.detour, c.rules.Upstream
	switch {
	case relay == "" || relay == c.lease.Holder:
		c.detour = detour{since: c.now}
	case c.standby.leader == "" || c.busy:
		d.since = c.now
	case !d.on && c.standby.ok:
		d.since = c.now
	case !d.on && c.now-d.since >= c.rules.Profile.Degrade:
		c.warn("upstream %s sends no log: streaming from the primary until it does", relay)
		c.detour = detour{on: true, since: c.now}
		c.retarget()
	case d.on && c.standby.ok && c.now-d.since >= c.rules.Profile.TTL:
		d.since, d.had = c.now, c.log.flushed
		c.emit(lookAt{relay})
	}
}

// onLookedAt ends a detour if the relay has what this node had when it asked. A primary adds to
// its log all the time, so one that nobody tells anything is behind by now.
//
// A primary that finds another one, of a later term, gives way: that one has a control store of
// its own, which an operator founded while this node was away (considerOthers).
func (c *Core) onLookedAt(ev lookedAt) {
	switch {
	case c.role == Primary && ev.role == Primary && ev.term > c.primary.term:
		c.begun, c.told = max(c.begun, ev.term), max(c.told, ev.term+1)
		c.heardTerm(ev.peer, ev.term)
	case c.role == Standby && c.detour.on && ev.role == Standby && ev.flush >= c.detour.had:
		c.info("upstream %s sends the log again", ev.peer)
		c.detour = detour{since: c.now}
		c.retarget()
	}
}

// considerOthers has a primary look now and then at the nodes that do not follow it.
func (c *Core) considerOthers() {
	if c.now-c.primary.looked < c.rules.Profile.TTL {
		return
	}
	c.primary.looked = c.now
	for _, p := range c.peers {
		if i, found := c.find(p.Node); p.Node != c.rules.Node && (!found || c.primary.progress[i].stream == 0) {
			c.emit(lookAt{p.Node})
		}
	}
}

// lookAt asks a node of the shard how far it is.
func (n *Node) lookAt(e lookAt) {
	ctx, stop := context.WithTimeout(n.ctx, n.opts.Rules.Profile.Seal)
	defer stop()
	conn, err := n.dial(n.peer(e.peer))
	if err != nil {
		return
	}
	defer conn.Close()
	reply, err := rpc.NewStatusClient(conn).Node(ctx, &rpc.NodeRequest{Fence: n.fence(0)})
	if err == nil && n.check(reply.GetFence()) == nil && reply.GetNode() == e.peer {
		n.post(lookedAt{e.peer, Role(reply.GetRole()), reply.GetFence().GetTerm(), wal.LSN(reply.GetFlush())})
	}
}

// heardTerm is told that a standby has promised a higher term than that of its stream.
func (c *Core) heardTerm(peer string, term uint32) {
	c.told = max(c.told, term)
	if c.role == Primary {
		c.stepDown(fmt.Sprintf("%s has promised term %d", peer, term))
	}
}

func (n *Node) relays() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.relays()
}
