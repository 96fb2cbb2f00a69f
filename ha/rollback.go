package ha

import "slices"

// A disk that is restored from a snapshot keeps its incarnation, so the node looks like one that has merely
// restarted, although it lacks committed records (I23). Three things give it away:
//
//   - Each renewal of the lease records the commit LSN in Lease.End.
//   - In an election, a node with a longer log reports its own commit LSN.
//   - A member of the sync set has a longer log than the holder. An ordinary crash leaves that too, because
//     records are sent before they are flushed, but the holder cannot tell the two apart.
//
// If none of them is at hand, the loss shows when a node that has the records reconnects, and that node records
// it in the lease.

// lacksCommits reports whether a log lacks records that the lease shows to be committed in its term.
func (l Lease) lacksCommits(p Position) bool {
	return l.End.Flush > l.Start.Flush && p.Compare(Position{l.Term, l.End.Flush}) < 0 && !seeded("trust a restored disk")
}

// handedOver reports whether the holder released the lease in a switchover or a shutdown, as opposed to yield.
func (l Lease) handedOver() bool { return l.Released && l.End.LastTerm > 0 }

// leaseWithCommits returns the lease with the highest commit LSN that this election has learned of. Once
// a node has recorded the loss of its records (recordLossFirst), they no longer prevent an election.
func (c *Core) leaseWithCommits() Lease {
	l := c.lease
	if l.Lossy <= l.Term {
		l.End.Flush = max(l.End.Flush, c.candidate.commit)
	}
	return l
}

// elected reports whether the promises so far let this node claim the term, and whether acknowledged writes may
// be lost by that. A node that lacks committed records is elected only if no node of the shard has more.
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

// successor returns the member of the sync set that this holder should yield to, or "": the one with the
// longest log, if that is longer than the holder's. A holder yields once for each term, and only if failover is
// automatic.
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

// yield ends the holder's election and releases the lease to a member, which then need not wait for it to
// expire. End.LastTerm stays 0, because this node cannot say where the acknowledged records end. If the write
// fails, the member takes over when the lease expires.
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

// recordLossFirst reports whether this standby must not act yet on a reply that would discard its committed
// records, because the lease tells of no loss since they were written. It then marks the next term as lossy. The
// primary begins that term as soon as it sees the mark, which starts the cluster's repair, and the standby gets
// the same reply again on a new stream.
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
