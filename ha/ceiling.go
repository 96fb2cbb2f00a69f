package ha

import "context"

// A primary may issue timestamps, and serve reads at them, only up to a ceiling, above which every successor's
// clock starts (T2). Committed heartbeat records normally keep the ceiling ahead of the clock. While commits wait
// for an unresponsive standby, lease renewals raise the ceiling instead, so that reads at new timestamps can
// continue. That is safe because a successor replaces the lease by compare-and-set, and so has read the last
// ceiling written there.

// ceilingRaiser is implemented by an Applier whose ceiling a lease renewal may raise.
type ceilingRaiser interface {
	// WantedCeiling returns a timestamp a few seconds ahead of the clock, for the next renewal to store.
	WantedCeiling() uint64
	// RaiseCeiling tells the applier that ceiling is stored in the lease, so every later primary will start above
	// it.
	RaiseCeiling(ceiling uint64)
}

// swapLease writes a lease to the control store by compare-and-set, and returns the outcome as an event. If the
// lease names this node, swapLease first raises Lease.Ceiling to the applier's ceiling, or further while commits
// are stalled.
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
