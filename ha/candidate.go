package ha

import (
	"cmp"
	"slices"
	"time"

	"github.com/heliosdb/helios/wal"
)

// candidateState is the state of an election that this node has started.
type candidateState struct {
	step        candidateStep
	term        uint32
	claim       storeOp
	electors    []elector // nodes that have promised the term, this node first
	unavailable []string  // nodes that refused, or are unreachable
	opposed     bool      // at least one node refused
	until       time.Duration
	commit      wal.LSN // the highest commit LSN of the lease's term that a node has reported
	planned     bool    // the previous primary released its lease
}

type candidateStep int

const (
	loading    candidateStep = iota // reading the current lease
	collecting                      // collecting promises
	claiming                        // writing the new lease to the control store
)

// leaseExpired reports whether the lease has certainly expired. Its holder stops serving one margin before
// the TTL ends, counted from when it sent the last renewal. This node waits one margin beyond the TTL,
// counted from when it saw that renewal.
func (c *Core) leaseExpired() bool {
	return c.now-c.seen >= max(c.lease.TTL, c.rules.Profile.TTL)+c.rules.Profile.Margin
}

// mayCampaign reports whether this node may start an election now.
func (c *Core) mayCampaign() bool {
	busy := c.op != nil || c.rewriting
	unfit := c.stuck || c.stopped || !c.known || c.yieldsToHealthy()
	switch {
	case busy || unfit || c.now < c.standby.retry || c.failsafeForbids(c.rules.Node):
		return false
	case c.rev == 0:
		return c.mayBootstrap() || c.promotion != nil && c.promotion.allowLoss
	case !c.inClusterMap() && c.now-c.since < c.rules.Profile.TTL:
		return false // the cluster map that lists the other nodes, if it has this shard, arrives soon after the lease
	case c.lease.Released:
		anyone := c.lease.Target == "" // the holder was shut down: a standby may take over, or the holder after its restart
		successor := c.rules.Auto && c.lease.member(c.me()) && !c.lacksAsyncWrites()
		mine := c.lease.Target == c.rules.Node || anyone && (c.holdsLease() || successor)
		return mine || c.promotionRequested() || c.leaseExpired() && (c.rules.Auto || c.holdsLease())
	case c.holdsLease():
		return true // it stepped down or restarted, and no other node has taken over
	case !c.leaseExpired():
		return false
	case c.promotionRequested():
		return true
	}
	turn := c.rules.Profile.Heartbeat * time.Duration(c.rank())
	return c.rules.Auto && c.lease.member(c.me()) && !c.hearsPrimary() && c.now-c.seen >= c.lease.TTL+c.rules.Profile.Margin+turn
}

// promotionRequested reports whether an operator's pending promotion lets this node start an election without
// waiting for automatic failover. There is one exception: if commits are asynchronous and this node would fail over
// automatically anyway, the promotion must allow the loss of writes. Otherwise the node waits, because a node that
// has all acknowledged writes may still return.
func (c *Core) promotionRequested() bool {
	byItself := c.rules.Auto && c.lease.member(c.me())
	lossy := c.lease.Mode == Async && c.lease.Acks == 0
	return c.promotion != nil && (c.promotion.allowLoss || !byItself || !lossy)
}

// lacksAsyncWrites reports whether the shard is in async mode and this node's log ends before the position that the
// primary recorded when it released the lease. This node then lacks acknowledged writes, and does not take over at
// once, because that primary may restart soon.
func (c *Core) lacksAsyncWrites() bool {
	return c.lease.Mode == Async && c.lease.Acks == 0 && c.position().Compare(c.lease.End) < 0
}

// inClusterMap reports whether the cluster map lists this node, which then knows the other nodes of its shard.
func (c *Core) inClusterMap() bool {
	return hasPeer(c.peers, c.rules.Node)
}

// mayBootstrap reports whether this node may become the shard's first primary: it is configured to, and no
// known log holds more than what a standalone server wrote. If the control store has lost the lease of a
// shard with data, an operator must decide.
func (c *Core) mayBootstrap() bool {
	return c.rules.Bootstrap && lastTerm(c.log.terms) == c.rules.Inherited &&
		!slices.ContainsFunc(c.candidate.electors, func(r elector) bool { return r.Position.LastTerm > c.rules.Inherited })
}

// Reasons for refusing a promotion that an operator can act on.
const (
	LeaseValid    = "the primary's lease is still valid" // a later attempt may succeed
	StoreSilent   = "the control store does not answer"
	NeverLed      = "the control store knows no primary of this shard"
	MayLoseWrites = "this node may lack writes that clients were told of"
	OldStore      = "the control store is older than the shard's logs: another one has decided since"
	Opposed       = "another node of the shard refuses: it serves, or has promised a later term"
	HasMore       = " has more of the log than this node" // follows the name of the other node
)

// confirmedPrimary is the reason for refusing a promotion while this node is bound by its promise to a primary in
// failsafe mode to take part in no election.
const confirmedPrimary = "the primary was in contact recently, although it cannot reach the control store"

// lagsBehind is the reason for refusing to replace a primary in failsafe mode by a standby that lags; see keepsUp.
const lagsBehind = "this node lags far behind the primary, which goes on serving: name another standby"

// keepsUp reports whether this standby is current enough to replace a primary in failsafe mode: it has flushed the
// log up to a target, or already withholds its failsafe confirmations (see beginOusting). A call sets the target to
// the primary's last reported log end, unless an earlier call did so within the last TTL. The target stays fixed
// between an operator's attempts because, under load, no standby ever reaches the primary's newest position.
func (c *Core) keepsUp() bool {
	s := &c.standby
	if c.now >= s.catchUpBy {
		s.catchUpTo, s.catchUpBy = s.end, c.now+c.rules.Profile.TTL
	}
	return c.log.flushed >= s.catchUpTo || c.now < s.withholdUntil
}

// beginOusting starts a read of the lease, for an operator who wants this node to replace a primary in failsafe
// mode. It does nothing while another call to the control store is in progress. If the read succeeds and the lease
// has expired, this node withholds its failsafe confirmations for one TTL. The primary then steps down, and a
// repeated command succeeds. Withholding a confirmation is always safe.
func (c *Core) beginOusting() {
	if c.op == nil {
		c.load()
		c.op.ousts = true
	}
}

// onPromote accepts an operator's command to promote this node, or refuses it with the reason.
func (c *Core) onPromote(ev promote) {
	refuse := func(why string) { c.emit(commandRefused{ev.command, why}) }
	switch {
	case c.command != nil:
		refuse(c.command.String() + " is under way")
	case c.role == Primary:
		refuse("this node is the primary")
	case !c.known:
		refuse(StoreSilent)
	case c.rev == 0 && !ev.allowLoss && !c.mayBootstrap():
		refuse(NeverLed)
	case c.rev != 0 && !c.leaseExpired() && !c.lease.Released && !c.holdsLease():
		refuse(LeaseValid)
	case c.failsafeForbids(c.rules.Node) && c.lease.Mode == Async && c.lease.Acks == 0 && !ev.allowLoss:
		refuse(MayLoseWrites) // the primary works, and acknowledges writes that this node lacks
	case c.failsafeForbids(c.rules.Node) && !c.lease.member(c.me()):
		refuse(c.rules.Node + Unpublished) // the primary does not need its confirmations
	case c.failsafeForbids(c.rules.Node) && !c.keepsUp():
		refuse(lagsBehind)
	case c.failsafeForbids(c.rules.Node):
		refuse(confirmedPrimary)
		c.beginOusting()
	default:
		c.command, c.promotion = &command{number: ev.command}, &ev
		c.standby.retry = 0
	}
}

// rank returns this node's index in the sync set. A node waits one heartbeat for each node before it, so that
// they do not all start an election at once.
func (c *Core) rank() int {
	return max(0, slices.IndexFunc(c.lease.Members, func(m Member) bool { return m.Node == c.rules.Node }))
}

// considerCampaign starts an election if this node may. The first step reads the lease again.
func (c *Core) considerCampaign() {
	if c.pendingRelease != nil && c.op == nil {
		c.writeRelease()
	}
	if !c.mayCampaign() {
		if c.role == Standby && c.known && !c.holdsLease() && !c.lease.member(c.me()) && !c.hearsPrimary() {
			c.explainNoFailover("it" + Unpublished + ", so it may lack acknowledged writes")
		}
		return
	}
	c.setRole(Candidate, c.promise.Term)
	c.candidate = candidateState{step: loading}
	c.load()
}

// explainNoFailover logs why this node does not take over automatically. It logs only after the lease has gone
// unrenewed for two TTLs, and each reason only once for each revision of the lease.
func (c *Core) explainNoFailover(why string) {
	may := c.rev != 0 && (c.rules.Auto || c.holdsLease())
	if !may || c.now-c.seen < 2*max(c.lease.TTL, c.rules.Profile.TTL) || slices.Contains(c.loggedReasons, why) {
		return
	}
	c.loggedReasons = append(c.loggedReasons, why)
	c.warn("the primary is unreachable, and this node does not promote itself: %s", why)
}

// abandonElection ends the election and makes this node a standby again. It may retry later.
func (c *Core) abandonElection(why string) {
	if c.promotion != nil {
		c.refuseCommand(why)
	} else if why != OldStore { // already logged
		c.explainNoFailover(why)
	}
	c.setRole(Standby, c.promise.Term)
	c.standby.retry = c.now + c.rules.Profile.Renew
	if c.candidate.step != loading {
		c.standby.term = 0 // makes retarget follow the holder again
	}
	c.retarget()
	c.stopSending()
	c.candidate = candidateState{}
}

// onCandidateLoaded continues the election with the lease that was just read. Promises are requested only if
// that lease has expired, was released, or is this node's own.
func (c *Core) onCandidateLoaded() {
	switch c.candidate.step {
	case loading:
		free := c.rev == 0 || c.lease.Released || c.holdsLease() || c.leaseExpired()
		switch {
		case !free || c.rewriting || c.log.written != c.log.flushed:
			c.abandonElection(LeaseValid)
		case c.storeOutdated(): // promise no term: a term above the other primary's would depose it later
			c.distrustStore()
		default:
			c.requestPromises()
		}
	case claiming:
		if c.holdsLease() && c.lease.Term == c.candidate.term && c.lease.Renewal == c.candidate.claim.lease.Renewal {
			c.becomePrimary(c.candidate.claim) // the claim was written, and only the reply was lost
			return
		}
		c.abandonElection(LeaseValid)
	}
}

// storeOutdated reports whether the control store lacks a term that has begun, unless an operator has accepted the
// loss. Every term begins in a control store, so a store that lacks a term was restored from a backup, or has been
// superseded by another store under which a new primary was elected.
func (c *Core) storeOutdated() bool {
	accepted := c.promotion != nil && c.promotion.allowLoss
	return c.rev != 0 && max(c.maxBegunTerm, c.position().LastTerm) > c.lease.Term && !accepted
}

func (c *Core) distrustStore() {
	c.warn(OldStore)
	c.abandonElection(OldStore)
	c.standby.retry = c.now + c.rules.Profile.TTL
}

// newStoreTermGap is the number of terms that a candidate skips when its shard has data but the control store has
// no lease, as after an operator has replaced the store. An unreachable primary may still use the old store and
// begin terms there; the gap keeps those terms below the new ones.
const newStoreTermGap = 1000

func (c *Core) requestPromises() {
	term := max(c.lease.Term+1, lastTerm(c.log.terms)+1, c.promise.Term, c.minNextTerm)
	if c.rev == 0 {
		term = max(term, c.promise.Term+1)
	}
	if c.rev == 0 && len(c.log.terms) > 0 {
		term += newStoreTermGap
	}
	c.dropStream()
	c.standby.leader = ""
	c.emit(follow{"", term})
	c.promiseTerm(term)
	c.candidate.step = collecting
	c.candidate.term = term
	c.candidate.electors = []elector{c.me()}
	c.candidate.until = c.now + c.rules.Profile.Seal
	for _, p := range c.peers {
		if p.Node != c.rules.Node {
			c.emit(requestPromise{p.Node, term})
		}
	}
}

func (c *Core) onPromiseReplied(ev promiseReplied) {
	newest := ev.elector.Position.LastTerm
	c.maxBegunTerm, c.minNextTerm = max(c.maxBegunTerm, newest), max(c.minNextTerm, newest+1)
	if c.role == Candidate && newest == c.lease.Term {
		c.candidate.commit = max(c.candidate.commit, ev.commit)
	}
	if ev.refused {
		c.minNextTerm = max(c.minNextTerm, ev.term)
		c.candidate.opposed = true
		c.onPromiseFailed(promiseFailed{ev.elector.Node, c.candidate.term})
		return
	}
	if c.role != Candidate || c.candidate.step != collecting || ev.term != c.candidate.term {
		return
	}
	known := slices.ContainsFunc(c.candidate.electors, func(r elector) bool { return r.Node == ev.elector.Node })
	if !known {
		c.candidate.electors = append(c.candidate.electors, ev.elector)
	}
}

func (c *Core) onPromiseFailed(ev promiseFailed) {
	if c.role == Candidate && c.candidate.step == collecting && ev.term == c.candidate.term {
		c.candidate.unavailable = append(c.candidate.unavailable, ev.peer)
	}
}

// responded reports whether a node has promised, has refused, or is unreachable.
func (c *Core) responded(node string) bool {
	return slices.Contains(c.candidate.unavailable, node) ||
		slices.ContainsFunc(c.candidate.electors, func(r elector) bool { return r.Node == node })
}

// considerElection claims the term once enough nodes have promised it. Until the election's timeout, it also
// waits for:
//   - every member of the sync set, because a member that does not respond is left out of the new set;
//   - a previous primary that released its lease, because that node can join the new sync set at once;
//   - every node, if this node holds the lease itself, because another node may have become primary under
//     another control store while this node was away.
func (c *Core) considerElection() {
	if c.candidate.step != collecting || c.op != nil {
		return
	}
	members, all := !c.lease.Released || c.holdsLease() || c.responded(c.lease.Holder), true
	for _, m := range c.lease.Members {
		members = members && c.responded(m.Node)
	}
	for _, p := range c.peers {
		all = all && (p.Node == c.rules.Node || c.responded(p.Node))
	}
	members = members && (all || !c.holdsLease())
	over := all || c.now >= c.candidate.until
	ok, lossy := c.elected()
	if lossy && !c.rules.Auto && !c.holdsLease() {
		ok = false // without automatic failover, only an explicit command may lose writes by a change of primary
	}
	allowLoss := c.promotion != nil && c.promotion.allowLoss
	force, best := !ok && allowLoss && over, c.bestElector()
	if force {
		ok, lossy = !c.candidate.opposed && best == c.rules.Node, true // a node that refuses may know of a serving primary
	}
	ok = ok || c.rev == 0 && c.mayBootstrap()
	switch {
	case c.storeOutdated():
		c.distrustStore()
	case c.successor() != "" && (members || over):
		c.yield(c.successor())
	case ok && (members || over):
		c.claim(lossy, force)
	case over && c.candidate.opposed:
		c.abandonElection(Opposed)
	case force && best != c.rules.Node:
		c.abandonElection(best + HasMore)
	case over:
		c.warnIfOutdated()
		c.abandonElection(MayLoseWrites)
	}
}

// bestElector returns the node with the longest log among those that promised, and this node in a tie. An
// operator accepts the loss of unreachable records, not of records that a reachable node has.
func (c *Core) bestElector() string {
	return slices.MaxFunc(c.candidate.electors, func(a, b elector) int { return a.Position.Compare(b.Position) }).Node
}

// drawClaimNonce returns a pseudo-random amount by which a claim raises Lease.Renewal. It tells the claim from one
// that this node made before its disk or the control store was restored, which may be equal in all else. NewNode
// seeds the sequence with an odd number; without a seed it is all zeros.
func (c *Core) drawClaimNonce() uint64 {
	c.claimNonce *= 747796405
	return uint64(c.claimNonce)
}

// claim starts writing the lease of the new term to the control store. lossy records that acknowledged writes may
// be missing, and forced that an operator accepted this. The new sync set is drawn from the old members and the old
// holder that have promised the term. All of those stay if this node already held the lease, nothing is lost, and
// the commit rule remains the same. Otherwise only those stay whose logs end where this node's does, since only
// they provably have every acknowledged record.
func (c *Core) claim(lossy, forced bool) {
	old, me := c.lease, c.me()
	next := Lease{
		Term: c.candidate.term, Holder: me.Node, Incarnation: me.Incarnation, Founder: cmp.Or(old.Founder, c.founder, me.Incarnation), Renewal: c.nextRenewal(),
		TTL: c.rules.Profile.TTL, Start: me.Position, Ceiling: old.Ceiling, Lossy: old.Lossy, Forced: old.Forced,
	}
	next.Renewal += c.drawClaimNonce()
	if lossy {
		next.Lossy = next.Term
	}
	if forced {
		next.Forced = next.Term
	}
	next.Mode, next.Count = c.mode()
	if old.Mode != "" && (next.Mode != old.Mode || next.Count != old.Count) {
		c.warn("sync mode changes from %s to %s, as configured on this node", old.Mode, next.Mode)
	}
	eligible := append(slices.Clone(old.Members), Member{Node: old.Holder, Incarnation: old.Incarnation})
	proven := func(level bool) (members []Member) {
		for _, m := range eligible {
			i := slices.IndexFunc(c.candidate.electors, func(r elector) bool {
				return r.Node == m.Node && r.Incarnation == m.Incarnation
			})
			if i <= 0 { // it has not promised, or is this node
				continue
			}
			r := c.candidate.electors[i]
			if c.eligible(r.Class) && (!level || r.Position == me.Position) {
				members = append(members, r.Member)
			}
		}
		return members
	}
	next.Members = proven(false)
	next.Acks = c.acks(next)
	if !old.holds(me) || lossy || !next.rule().equal(old.rule()) {
		next.Members = proven(true)
		next.Acks = c.acks(next)
	}
	c.candidate.step, c.candidate.planned = claiming, old.handedOver()
	c.swap(next)
	c.candidate.claim = *c.op
}
