package ha

import (
	"cmp"
	"slices"
	"time"
)

// candidateState is how far a candidacy has come.
type candidateState struct {
	step     candidateStep
	term     uint32
	claim    storeOp
	recruits []recruit // who promised, this node first
	gone     []string  // who refused or cannot be asked
	opposed  bool      // someone refused
	until    time.Duration
	planned  bool // the last primary gave its role away
}

type candidateStep int

const (
	loading  candidateStep = iota // reading the lease afresh
	sealing                       // collecting promises
	claiming                      // writing the claim
)

// lapsed reports whether the lease has run out for sure: the holder stops a
// margin before its time to live is over, counted from when it sent the last
// renewal; this node waits a margin longer, counted from when it saw it.
func (c *Core) lapsed() bool {
	return c.now-c.seen >= max(c.lease.TTL, c.rules.Profile.TTL)+c.rules.Profile.Margin
}

// mayStand reports whether this node may try to be primary.
func (c *Core) mayStand() bool {
	switch {
	case c.op != nil || c.busy || c.stuck || c.stopped || !c.known || c.now < c.standby.retry || c.bound(c.rules.Node):
		return false
	case c.rev == 0:
		return c.fresh() || c.wish != nil && c.wish.allowLoss
	case !c.placed() && c.now-c.since < c.rules.Profile.TTL:
		return false // the map that names the others comes right after the lease, if it has this shard
	case c.lease.Released:
		anyone := c.lease.Target == "" // it was stopped: its standbys may, and it itself when it is back
		mine := c.lease.Target == c.rules.Node || anyone && (c.holder() || c.rules.Auto && c.lease.member(c.me()) && !c.short())
		return mine || c.ordered() || c.lapsed() && (c.rules.Auto || c.holder())
	case c.holder():
		return true // it lost the role or was restarted; nobody else has it yet
	case !c.lapsed():
		return false
	case c.ordered():
		return true
	}
	turn := c.rules.Profile.Heartbeat * time.Duration(c.rank())
	return c.rules.Auto && c.lease.member(c.me()) && !c.hears() && c.now-c.seen >= c.lease.TTL+c.rules.Profile.Margin+turn
}

// ordered reports whether an operator's order has this node stand now. Where it takes over by
// itself and may lose answered writes by that, only an order that allows it makes it any earlier:
// until its turn comes, a node that has them may be back.
func (c *Core) ordered() bool {
	byItself := c.rules.Auto && c.lease.member(c.me())
	lossy := c.lease.Mode == Async && c.lease.Acks == 0
	return c.wish != nil && (c.wish.allowLoss || !byItself || !lossy)
}

// short reports whether this node lacks what the last primary had answered in mode async when it was
// stopped. That one may soon be back.
func (c *Core) short() bool {
	return c.lease.Mode == Async && c.lease.Acks == 0 && c.position().Compare(c.lease.End) < 0
}

// placed reports whether this node knows who belongs to the shard: the cluster map names it, too.
func (c *Core) placed() bool {
	return named(c.peers, c.rules.Node)
}

// fresh reports whether this node may found the shard: it is told to, and no
// log has anything in it but what a standalone server wrote. A store that lost the lease of a shard with data is
// for an operator to judge.
func (c *Core) fresh() bool {
	return c.rules.Bootstrap && lastTerm(c.log.terms) == c.rules.Inherited &&
		!slices.ContainsFunc(c.candidate.recruits, func(r recruit) bool { return r.Position.LastTerm > c.rules.Inherited })
}

// Why a promotion is refused, as far as the operator can do something about it.
const (
	LeaseValid    = "the primary's lease is still valid" // soon it will not be
	StoreSilent   = "the control store does not answer"
	NeverLed      = "the control store knows no primary of this shard"
	MayLoseWrites = "this node may lack writes that clients were told of"
	OldStore      = "the control store is older than the shard's logs: another one has decided since"
	Opposed       = "another node of the shard refuses: it serves, or has promised a later term"
	HasMore       = " has more of the log than this node" // after the name of that one
)

// onPromote notes an operator's order, or says why it cannot be.
func (c *Core) onPromote(ev promote) {
	refuse := func(why string) { c.emit(refused{ev.order, why}) }
	switch {
	case c.order != nil:
		refuse(c.order.String() + " is under way")
	case c.role == Primary:
		refuse("this node is the primary")
	case !c.known:
		refuse(StoreSilent)
	case c.rev == 0 && !ev.allowLoss && !c.fresh():
		refuse(NeverLed)
	case c.rev != 0 && !c.lapsed() && !c.lease.Released && !c.holder():
		refuse(LeaseValid)
	case c.bound(c.rules.Node):
		refuse("the primary was in contact recently, although it cannot reach the control store")
	default:
		c.order, c.wish = &order{number: ev.order}, &ev
		c.standby.retry = 0
	}
}

// rank is this node's place in the sync set: those behind wait a little longer.
func (c *Core) rank() int {
	return max(0, slices.IndexFunc(c.lease.Members, func(m Member) bool { return m.Node == c.rules.Node }))
}

// considerStanding begins a candidacy with a fresh look at the lease.
func (c *Core) considerStanding() {
	if c.owed != nil && c.op == nil {
		c.payRelease()
	}
	if !c.mayStand() {
		if c.role == Standby && c.known && !c.holder() && !c.lease.member(c.me()) && !c.hears() {
			c.excuse("it" + Unpublished + ", so it may lack acknowledged writes")
		}
		return
	}
	c.setRole(Candidate, c.promise.Term)
	c.candidate = candidateState{step: loading}
	c.load()
}

// excuse says once why this node does not take over by itself, when no primary has been heard of for
// longer than a failover takes.
func (c *Core) excuse(why string) {
	may := c.rev != 0 && (c.rules.Auto || c.holder())
	if !may || c.now-c.seen < 2*max(c.lease.TTL, c.rules.Profile.TTL) || slices.Contains(c.excuses, why) {
		return
	}
	c.excuses = append(c.excuses, why)
	c.warn("the primary is unreachable, and this node does not promote itself: %s", why)
}

// abandon goes back to being a standby, to try again later.
func (c *Core) abandon(why string) {
	if c.wish != nil {
		c.refuseOrder(why)
	} else if why != OldStore { // that was told
		c.excuse(why)
	}
	c.setRole(Standby, c.promise.Term)
	c.standby.retry = c.now + c.rules.Profile.Renew
	if c.candidate.step != loading {
		c.standby.term = 0 // follow anew
	}
	c.retarget()
	c.leaveOffice()
	c.candidate = candidateState{}
}

// onCandidateLoaded goes on with the lease as it is now. Promises are asked
// for only when the old lease has run out, or its holder sealed itself or is
// this very node.
func (c *Core) onCandidateLoaded() {
	switch c.candidate.step {
	case loading:
		free := c.rev == 0 || c.lease.Released || c.holder() || c.lapsed()
		switch {
		case !free || c.busy || c.log.written != c.log.flushed:
			c.abandon(LeaseValid)
		case c.outdated(): // so it promises no term: one above the other primary's would depose that later
			c.distrustStore()
		default:
			c.seal()
		}
	case claiming:
		if c.holder() && c.lease.Term == c.candidate.term && c.lease.Renewal == c.candidate.claim.lease.Renewal {
			c.becomePrimary(c.candidate.claim) // only the answer was lost
			return
		}
		c.abandon(LeaseValid)
	}
}

// outdated reports whether the control store lacks a term that has begun, and no operator has
// accepted that. Terms begin in the store: this one was restored, or is that of a primary which kept
// it and was replaced meanwhile.
func (c *Core) outdated() bool {
	accepted := c.wish != nil && c.wish.allowLoss
	return c.rev != 0 && max(c.begun, c.position().LastTerm) > c.lease.Term && !accepted
}

func (c *Core) distrustStore() {
	c.warn(OldStore)
	c.abandon(OldStore)
	c.standby.retry = c.now + c.rules.Profile.TTL
}

// foundedAnew is how many terms an operator skips who gives a shard with data a new control
// store. A primary that is away may keep the old one and begin terms there; these stay lower.
const foundedAnew = 1000

func (c *Core) seal() {
	term := max(c.lease.Term+1, lastTerm(c.log.terms)+1, c.promise.Term, c.told)
	if c.rev == 0 {
		term = max(term, c.promise.Term+1)
	}
	if c.rev == 0 && len(c.log.terms) > 0 {
		term += foundedAnew
	}
	c.dropStream()
	c.standby.leader = ""
	c.emit(follow{"", term})
	c.promiseTerm(term)
	c.candidate.step = sealing
	c.candidate.term = term
	c.candidate.recruits = []recruit{c.me()}
	c.candidate.until = c.now + c.rules.Profile.Seal
	for _, p := range c.peers {
		if p.Node != c.rules.Node {
			c.emit(sendSeal{p.Node, term})
		}
	}
}

func (c *Core) onSealReplied(ev sealReplied) {
	newest := ev.recruit.Position.LastTerm
	c.begun, c.told = max(c.begun, newest), max(c.told, newest+1)
	if ev.refused {
		c.told = max(c.told, ev.term)
		c.candidate.opposed = true
		c.onSealFailed(sealFailed{ev.recruit.Node, c.candidate.term})
		return
	}
	if c.role != Candidate || c.candidate.step != sealing || ev.term != c.candidate.term {
		return
	}
	known := slices.ContainsFunc(c.candidate.recruits, func(r recruit) bool { return r.Node == ev.recruit.Node })
	if !known {
		c.candidate.recruits = append(c.candidate.recruits, ev.recruit)
	}
}

func (c *Core) onSealFailed(ev sealFailed) {
	if c.role == Candidate && c.candidate.step == sealing && ev.term == c.candidate.term {
		c.candidate.gone = append(c.candidate.gone, ev.peer)
	}
}

// answered reports whether a node has promised, refused, or cannot be asked.
func (c *Core) answered(node string) bool {
	return slices.Contains(c.candidate.gone, node) ||
		slices.ContainsFunc(c.candidate.recruits, func(r recruit) bool { return r.Node == node })
}

// considerElection claims the term once enough have promised. It waits for all
// published standbys a while, since those that stay silent are un-published,
// and for a holder that sealed itself, since it can be published at once. Who
// goes on with a lease of its own waits for every node: while it was away
// another one may have become primary by another control store.
func (c *Core) considerElection() {
	if c.candidate.step != sealing || c.op != nil {
		return
	}
	members, all := !c.lease.Released || c.holder() || c.answered(c.lease.Holder), true
	for _, m := range c.lease.Members {
		members = members && c.answered(m.Node)
	}
	for _, p := range c.peers {
		all = all && (p.Node == c.rules.Node || c.answered(p.Node))
	}
	members = members && (all || !c.holder())
	over := all || c.now >= c.candidate.until
	ok, lossy := c.lease.elects(c.me(), c.candidate.recruits)
	if lossy && !c.rules.Auto {
		ok = false // a node that waits for an order loses nothing unless that allows it
	}
	allowLoss := c.wish != nil && c.wish.allowLoss
	force, best := !ok && allowLoss && over, c.bestRecruit()
	if force {
		ok, lossy = !c.candidate.opposed && best == c.rules.Node, true // who refuses may know of a primary that serves
	}
	ok = ok || c.rev == 0 && c.fresh()
	switch {
	case c.outdated():
		c.distrustStore()
	case ok && (members || over):
		c.claim(lossy, force)
	case over && c.candidate.opposed:
		c.abandon(Opposed)
	case force && best != c.rules.Node:
		c.abandon(best + HasMore)
	case over:
		c.abandon(MayLoseWrites)
	}
}

// bestRecruit names whoever has most of those that promised, this node if nobody has more: an
// operator accepts the loss of what cannot be reached, not of what another node could give.
func (c *Core) bestRecruit() string {
	return slices.MaxFunc(c.candidate.recruits, func(a, b recruit) int { return a.Position.Compare(b.Position) }).Node
}

// claim writes the next term. What stays published is proven to have every
// answered record: all voters if this node was and stays the holder and none
// of them is missing, else those whose logs are level with this node's.
func (c *Core) claim(lossy, forced bool) {
	old, me := c.lease, c.me()
	next := Lease{
		Term: c.candidate.term, Holder: me.Node, Incarnation: me.Incarnation, Founder: cmp.Or(old.Founder, c.founder, me.Incarnation), Renewal: c.renewal(),
		TTL: c.rules.Profile.TTL, Start: me.Position, Ceiling: old.Ceiling, Lossy: old.Lossy, Forced: old.Forced,
	}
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
			i := slices.IndexFunc(c.candidate.recruits, func(r recruit) bool {
				return r.Node == m.Node && r.Incarnation == m.Incarnation
			})
			if i <= 0 { // not among the recruits, or this node itself
				continue
			}
			r := c.candidate.recruits[i]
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
	c.candidate.step, c.candidate.planned = claiming, old.Released
	c.swap(next)
	c.candidate.claim = *c.op
}
