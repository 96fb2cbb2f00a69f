package ha

import "context"

// A primary may promise only timestamps up to a ceiling, above which every successor starts (T2). Committed
// heartbeats normally keep the ceiling ahead of the clock. While commits wait for an unresponsive standby,
// the lease does so instead: a successor replaces the lease by compare-and-set, so it has read the last
// ceiling written there. Reads at new timestamps can then continue.

// ceilingRaiser is implemented by an Applier whose ceiling a lease renewal may raise.
type ceilingRaiser interface {
	// WantedCeiling returns a ceiling that lasts for a few seconds from now.
	WantedCeiling() uint64
	// RaiseCeiling reports that every later primary will start above ceiling.
	RaiseCeiling(ceiling uint64)
}

// swapLease writes a lease to the control store. This node's own lease carries its ceiling.
func (n *Node) swapLease(ctx context.Context, call swapLease) leaseSwapped {
	lease := call.lease
	own := lease.Holder == n.opts.Rules.Node
	if own {
		lease.Ceiling = max(lease.Ceiling, n.opts.Applier.Ceiling())
	}
	raiser, raises := n.opts.Applier.(ceilingRaiser)
	if raises = raises && own && !lease.Released && n.commitsWait.Load(); raises {
		lease.Ceiling = max(lease.Ceiling, raiser.WantedCeiling())
	}
	rev, swapped, err := n.opts.Authority.Swap(ctx, lease, call.prev)
	if raises && swapped && err == nil {
		raiser.RaiseCeiling(lease.Ceiling)
	}
	return leaseSwapped{rev, swapped, err}
}

// onRenewEarly makes the next renewal of the lease due at once.
func (c *Core) onRenewEarly() {
	if c.role == Primary {
		c.primary.renewed = min(c.primary.renewed, c.now-c.rules.Profile.Renew)
	}
}
