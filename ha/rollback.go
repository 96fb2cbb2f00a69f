package ha

import "slices"

// A disk that is restored from a snapshot keeps its incarnation, so the node looks like one that has merely
// restarted, although it lacks committed records (I23). Three signs reveal the loss:
//
//   - Each renewal of the lease records the commit LSN in Lease.End.
//   - In an election, a node with a longer log reports its own commit LSN.
//   - A member of the sync set has a longer log than the holder. An ordinary crash leaves that too, because
//     records are sent before they are flushed, but the holder cannot tell the two apart.
//
// If an election sees none of these signs, the loss is detected when a node that has the records reconnects. That
// node then records the loss in the lease.

// lacksCommits reports whether a log that ends at p lacks records that, according to l.End, were committed in the
// lease's term.
func (l Lease) lacksCommits(p Position) bool {
	return l.End.Flush > l.Start.Flush && p.Compare(Position{l.Term, l.End.Flush}) < 0 && !seeded("trust a restored disk")
}

// handedOver reports whether the holder released the lease in a switchover or a shutdown, so that l.End covers
// every acknowledged record. It is false after Core.yield, whose holder may itself lack records.
func (l Lease) handedOver() bool { return l.Released && l.End.LastTerm > 0 }

// leaseWithCommits returns a copy of the lease whose End.Flush is raised to the highest commit LSN that a node has
// reported in this election. If the lease already marks the next term as lossy (see recordLossFirst), it ignores
// those reports, so that records whose loss is recorded do not prevent the election.
func (c *Core) leaseWithCommits() Lease {
	l := c.lease
	if l.Lossy <= l.Term {
		l.End.Flush = max(l.End.Flush, c.candidate.commit)
	}
	return l
}

// elected reports whether the promises so far let this node claim the term, and whether its election may lose
// acknowledged writes. Outside async mode, a node that is known to lack committed records is elected only if every
// node of the shard has promised and none has a longer log.
func (c *Core) elected() (ok, lossy bool) {
	me, known := c.me(), c.leaseWithCommits()
	ok, lossy = known.elects(me, c.candidate.electors)
	if ok && (lossy || !known.lacksCommits(me.Position)) {
		return true, lossy
	}
	if !known.lacksCommits(me.Position) || !c.allPromised() || c.bestElector() != me.Node {
		return false, false
	}
	known.End = Position{}
	ok, _ = known.elects(me, c.candidate.electors)
	return ok || c.holdsLease(), true
}

// allPromised reports whether every node that may have a copy of the log has promised the term.
func (c *Core) allPromised() bool {
	absent := func(p Peer) bool {
		return !slices.ContainsFunc(c.candidate.electors, func(r elector) bool { return r.Node == p.Node })
	}
	return c.inClusterMap() && !slices.ContainsFunc(c.peers, absent)
}

// successor returns the node to which this candidate, as the lease's holder, should hand the primary role: the
// member of the sync set with the longest log among those that have promised, if that log is longer than this
// node's. It returns "" if there is none, this node is not the holder, failover is not automatic, or the lease is
// already released.
func (c *Core) successor() string {
	if !c.holdsLease() || !c.rules.Auto || c.lease.Released || seeded("trust a restored disk") {
		return ""
	}
	best := elector{Position: c.position()}
	for _, r := range c.candidate.electors {
		if c.lease.member(r) && r.Position.LastTerm <= c.lease.Term && r.Position.Compare(best.Position) > 0 {
			best = r
		}
	}
	return best.Node
}

// yield ends the election of this node, which holds the lease, and releases the lease to the named member of the
// sync set, so that the member need not wait for the lease to expire. The lease's End.LastTerm stays 0, because
// this node cannot say where the acknowledged records end. If the write fails, the member takes over when the lease
// expires.
func (c *Core) yield(to string) {
	c.warn("%s has records that this node lacks, after a crash or a restore of its disk: handing it the primary role", to)
	next := c.leaseWithCommits()
	next.Released, next.Target, next.Renewal = true, to, c.nextRenewal()
	c.abandonElection(to + HasMore)
	c.standby.retry = c.now + c.rules.Profile.TTL
	c.swap(next)
}

// warnIfOutdated logs that this node lacks committed records, once for each revision of the lease.
func (c *Core) warnIfOutdated() {
	const reason = "this node lacks committed records, as after a restore of its disk from a snapshot, and does not become primary"
	if c.leaseWithCommits().lacksCommits(c.position()) && !slices.Contains(c.loggedReasons, reason) {
		c.loggedReasons = append(c.loggedReasons, reason)
		c.warn("%s: start the other nodes of the shard, and run helios failover if none takes over", reason)
	}
}

// recordLossFirst reports whether this standby must ignore the primary's reply to its hello for now. That is so if
// the reply would discard committed records, and the lease marks no later term than theirs as lossy. The standby
// then tries to mark the next term as lossy in the lease, and closes the stream. The primary begins that term as
// soon as it sees the mark, which starts the cluster's repair. The standby gets the same reply on a new stream, and
// then acts on it.
func (c *Core) recordLossFirst(ev helloReplied) bool {
	discards := ev.verdict != verdictOK && ev.lsn > 0 && ev.lsn < max(c.commit, c.safe)
	if !discards || c.lease.Lossy > termBelow(c.log.terms, ev.lsn) || seeded("hide a late loss") {
		return false
	}
	if c.op == nil && c.lease.Term == ev.term {
		c.warn("the primary lacks the committed records from %v on: recording their loss", ev.lsn)
		next := c.lease
		next.Lossy = next.Term + 1
		c.swap(next)
	}
	c.dropStream()
	return true
}
