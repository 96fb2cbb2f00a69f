package ha

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/net/rpc"
	"github.com/heliosdb/helios/wal"
)

// A standby may stream the log from another standby (Rules.Upstream), to spare the primary's network. The
// upstream standby relays its own log and commit LSN. A cascading standby never joins the sync set, and no
// commit waits for it. If its upstream sends no log for a while, it bypasses the upstream and follows the
// primary until the upstream is back, still outside the sync set.

// bypass is the state of a cascading standby that may follow the primary instead of its upstream.
type bypass struct {
	on      bool
	since   time.Duration // when the upstream last streamed or, during a bypass, was last probed
	flushed wal.LSN       // this node's flushed LSN at that probe
}

// relays reports whether this node is a standby that may send its log on to cascading standbys: it is streaming,
// and its log is not being truncated or replaced.
func (c *Core) relays() bool { return c.role == Standby && c.standby.streaming && !c.rewriting }

// streamTerm returns the term of the streams that this node sends on: its own as a primary, and its promised
// term as an upstream standby.
func (c *Core) streamTerm() uint32 {
	if c.role == Primary {
		return c.primary.term
	}
	return c.promise.Term
}

// dropRelayed closes the streams on which this node, as an upstream standby, sends its log. The core calls it
// before this node's log or term changes, so that the cascading standbys reconnect and compare logs again. It does
// nothing on a primary.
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

// upstream returns the node to follow while holder is the primary.
func (c *Core) upstream(holder string) string {
	if c.rules.Upstream == "" || holder == "" || c.bypass.on || c.circular() {
		return holder
	}
	return c.rules.Upstream
}

// circular reports whether this node's upstream gets its log from this node, directly or through others.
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

// followsAnother reports whether a standby is configured to follow a standby other than this node.
func (c *Core) followsAnother(node string) bool {
	return slices.ContainsFunc(c.peers, func(p Peer) bool { return p.Node == node && p.Upstream != "" && p.Upstream != c.rules.Node })
}

// considerBypass switches a cascading standby to the primary once it has had no stream from its upstream for
// Profile.Degrade. During that bypass it probes the upstream once per TTL.
func (c *Core) considerBypass() {
	d, relay := &c.bypass, c.rules.Upstream
	switch {
	case relay == "" || relay == c.lease.Holder:
		c.bypass = bypass{since: c.now}
	case c.standby.leader == "" || c.rewriting:
		d.since = c.now
	case !d.on && c.standby.streaming:
		d.since = c.now
	case !d.on && c.now-d.since >= c.rules.Profile.Degrade:
		c.warn("upstream %s sends no log: streaming from the primary until it does", relay)
		c.bypass = bypass{on: true, since: c.now}
		c.retarget()
	case d.on && c.standby.streaming && c.now-d.since >= c.rules.Profile.TTL:
		d.since, d.flushed = c.now, c.log.flushed
		c.emit(probe{relay})
	}
}

// onProbed handles the reply to a probe. A cascading standby returns to its upstream if the upstream has flushed
// all that this node had when it sent the probe. The primary appends continually, so an upstream that receives no
// log fails this test.
//
// A primary steps down if the reply comes from a primary of a later term. That other primary runs under another
// control store, which an operator created while this node was unreachable; see probeAbsentPeers.
func (c *Core) onProbed(ev probed) {
	switch {
	case c.role == Primary && ev.role == Primary && ev.term > c.primary.term:
		c.maxBegunTerm, c.minNextTerm = max(c.maxBegunTerm, ev.term), max(c.minNextTerm, ev.term+1)
		c.onHigherTerm(ev.peer, ev.term)
	case c.role == Standby && c.bypass.on && ev.role == Standby && ev.flush >= c.bypass.flushed:
		c.info("upstream %s sends the log again", ev.peer)
		c.bypass = bypass{since: c.now}
		c.retarget()
	}
}

// probeAbsentPeers makes a primary probe the nodes that do not follow it, once per TTL.
func (c *Core) probeAbsentPeers() {
	if c.now-c.primary.probed < c.rules.Profile.TTL {
		return
	}
	c.primary.probed = c.now
	for _, p := range c.peers {
		if i, found := c.find(p.Node); p.Node != c.rules.Node && (!found || c.primary.progress[i].stream == 0) {
			c.emit(probe{p.Node})
		}
	}
}

// probe asks a node of the shard for its role and position, and posts the reply. A failure posts nothing.
func (n *Node) probe(e probe) {
	ctx, stop := context.WithTimeout(n.ctx, n.opts.Rules.Profile.Seal)
	defer stop()
	conn, err := n.dial(n.peer(e.peer))
	if err != nil {
		return
	}
	defer conn.Close()
	reply, err := rpc.NewStatusClient(conn).Node(ctx, &rpc.NodeRequest{Fence: n.fence(0)})
	if err == nil && n.checkFence(reply.GetFence()) == nil && reply.GetNode() == e.peer {
		n.post(probed{e.peer, Role(reply.GetRole()), reply.GetFence().GetTerm(), wal.LSN(reply.GetFlush())})
	}
}

// onHigherTerm records that a peer has promised a later term than the one in which this node sends its log, so that
// this node never claims a lower term. A primary steps down.
func (c *Core) onHigherTerm(peer string, term uint32) {
	c.minNextTerm = max(c.minNextTerm, term)
	if c.role == Primary {
		c.stepDown(fmt.Sprintf("%s has promised term %d", peer, term))
	}
}

func (n *Node) relays() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.core.relays()
}
