// Package ha keeps a shard's standbys like its primary and makes one of them
// primary when that is safe: log sender and receiver, commit rules, lag,
// failure detection, promotion, fencing. Its heart is Core, a step function
// over events without clock, disk or network; Node joins it to the log, the
// control store and the wire. docs/internals/transactions.md states what it promises.
package ha

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/wal"
)

// Role is a node's part in its shard.
type Role string

// The roles. A candidate collects promises; a sealed node has given its role
// away and waits for the next term.
const (
	Standby   Role = "standby"
	Candidate Role = "candidate"
	Primary   Role = "primary"
	Sealed    Role = "sealed"
)

// Rules says how a node plays its part.
type Rules struct {
	Node        string
	Incarnation uint64 // drawn when the data directory was made
	Mode        Mode   // the commit rule of a shard that this node founds
	Count       int    // of Mode, as in Lease
	Decrees     bool   // Mode and Count become the rule whenever this node does primary; else the published rule goes on
	Class       Mode   // whether its flush counts when it is a standby
	Upstream    string // the standby that this one follows instead of the primary; empty: none
	Auto        bool   // take over when a primary is gone, without being told
	Bootstrap   bool   // be the first primary of a shard that never had one
	Inherited   uint32 // the last term of a log that a standalone server wrote; it does not count against Bootstrap
	Profile     Profile
	Drain       time.Duration // how long open transactions may go on in a switchover, before they are ended
}

// switchoverLimit is how long the store may take to answer, and the target of a switchover to get
// everything, beside what Rules.Drain allows.
const switchoverLimit = 5 * time.Second

// switchoverLag is how far behind that target may be.
var switchoverLag = threshold.Of[wal.LSN]("ha.switchoverLag", 1<<20, 4<<10, 64<<10)

// Core is the part of one node in one shard as a state machine: an event in,
// effects out; the same events give the same effects. It knows the log by LSNs
// and term starts alone.
//
//	          lease lapsed or released,            claim written
//	          or it is its own holder               in the store
//	STANDBY ---------------------------> CANDIDATE ------------> PRIMARY
//	   ^ ^                                  |                     |   |
//	   | +----------------------------------+                     |   | switchover
//	   |    not elected, another claimed                          |   v
//	   +---------------------------------------------------------<+ SEALED
//	        lease not renewed, a higher term was promised somewhere   |
//	   ^                                                              |
//	   +--------------------------------------------------------------+
//	        another claimed
type Core struct {
	rules Rules
	since time.Duration // it runs
	now   time.Duration
	out   []Effect

	role    Role
	founder uint64 // as Lease.Founder; 0: not known
	promise Promise
	told    uint32 // the least term to claim next, by what others have promised and this node before its start
	begun   uint32 // the latest term that another node was heard to have begun
	log     struct {
		terms   []wal.TermStart
		written wal.LSN // end of what was ordered to be written; primary: at least flushed
		flushed wal.LSN
		applied wal.LSN
	}
	commit wal.LSN
	safe   wal.LSN // committed under a rule that counts standbys
	shown  wal.LSN // committed before this node started, under any rule
	peers  []Peer

	lease  Lease
	rev    int64         // of lease
	known  bool          // the lease was read at least once
	seen   time.Duration // when this revision was first seen
	op     *storeOp      // on its way to the store
	unsure []storeOp     // swaps of unknown outcome, all on top of rev

	busy    bool     // the log is being cut or replaced
	void    bool     // what this standby has is to be replaced by a copy of the primary
	stuck   bool     // the commit path hangs
	stopped bool     // asked to stop
	owed    *Lease   // a release not yet in the store
	halted  bool     // asked to halt
	excuses []string // told since the lease was seen last: why this node does not take over
	order   *order   // an operator's, under way
	wish    *promote // what it asks of a node that is not primary yet

	detour    detour
	fed       time.Duration // when the log that this standby follows last told it anything
	standby   standbyState
	candidate candidateState
	primary   primaryState
}

// storeOp is a call of the control store.
type storeOp struct {
	swap  bool
	lease Lease
	prev  int64 // the revision known when it began
	sent  time.Duration
}

// Boot is what a node knows of itself when it starts.
type Boot struct {
	Founder uint64 // as Lease.Founder; 0: not known
	Promise Promise
	Terms   []wal.TermStart
	Flushed wal.LSN // end of the log
	Applied wal.LSN // and so committed
	Commit  wal.LSN // committed when it was noted last
}

// NewCore returns the core of a node that starts at time now, as a standby.
func NewCore(rules Rules, boot Boot, now time.Duration) *Core {
	c := &Core{rules: rules, since: now, now: now, role: Standby, founder: boot.Founder, promise: boot.Promise, safe: boot.Promise.Safe, commit: boot.Applied, shown: boot.Commit, detour: detour{since: now}}
	c.log.terms, c.log.written, c.log.flushed, c.log.applied = boot.Terms, boot.Flushed, boot.Flushed, boot.Applied
	c.promise.Term = max(c.promise.Term, lastTerm(boot.Terms))
	c.told = boot.Promise.Term + 1 // a claim of the term promised last may be on its way to the store still
	return c
}

// Step takes what happened at time now, by a clock that also runs while the
// machine sleeps, and returns what is to be done, in order.
func (c *Core) Step(now time.Duration, ev Event) []Effect {
	if c.halted {
		return nil
	}
	c.now, c.out = max(c.now, now), nil
	if c.role == Primary && c.now >= c.servesUntil() {
		c.stepDown("its lease was not renewed in time")
	}
	c.dispatch(ev)
	switch c.role {
	case Standby, Sealed:
		c.advanceSafe()
		c.considerStanding()
	case Candidate:
		c.considerElection()
	case Primary:
		c.keepLease()
		c.advancePrimary()
		c.considerHandover()
	}
	return c.out
}

// servesUntil is when this node has to stop answering clients, unless its lease is renewed
// before; 0 if it is no primary. Whoever reads checks it again after the snapshot was chosen.
func (c *Core) servesUntil() time.Duration {
	switch {
	case c.role != Primary:
		return 0
	case seeded("lease not checked again"):
		return math.MaxInt64
	}
	return c.primary.validUntil
}

func (c *Core) dispatch(ev Event) {
	switch ev := ev.(type) {
	case tick:
		c.onTick()
	case leaseSeen:
		c.onLeaseSeen(ev)
	case leaseLoaded:
		c.onLeaseLoaded(ev)
	case leaseSwapped:
		c.onLeaseSwapped(ev)
	case topology:
		c.onTopology(ev)
	case connected:
		c.onConnected(ev)
	case disconnected:
		c.onDisconnected(ev)
	case left:
		c.onLeft(ev)
	case helloReceived:
		c.onHello(ev)
	case helloReplied:
		c.onHelloReplied(ev)
	case appendReceived:
		c.onAppend(ev)
	case heartbeatReceived:
		c.onHeartbeat(ev)
	case ackReceived:
		c.onAck(ev)
	case sent:
		c.onSent(ev)
	case sealReceived:
		c.onSeal(ev)
	case sealReplied:
		c.onSealReplied(ev)
	case sealFailed:
		c.onSealFailed(ev)
	case flushed:
		c.onFlushed(ev)
	case applied:
		c.onApplied(ev)
	case logEnd:
		c.onLogEnd(ev)
	case termStarted:
		c.onTermStarted(ev)
	case handoverAppended:
		c.onHandoverAppended(ev)
	case truncated:
		c.onTruncated(ev)
	case baseCopied:
		c.onBaseCopied(ev)
	case switchover:
		c.onSwitchover(ev)
	case drained:
		c.onDrained(ev)
	case promote:
		c.onPromote(ev)
	case withdrawn:
		c.onWithdrawn(ev)
	case lookedAt:
		c.onLookedAt(ev)
	case hung:
		c.onHung(ev)
	case renewEarly:
		c.onRenewEarly()
	case stop:
		c.onStop()
	default:
		panic(fmt.Sprintf("ha: event %T has no handler", ev))
	}
}

func (c *Core) emit(e ...Effect) { c.out = append(c.out, e...) }

func (c *Core) info(format string, args ...any) {
	c.emit(report{levelInfo, fmt.Sprintf(format, args...)})
}

func (c *Core) warn(format string, args ...any) {
	c.emit(report{levelWarn, fmt.Sprintf(format, args...)})
}

// onTopology learns who belongs to the shard. What was known of a standby that has been taken out of
// it, and is not there, is forgotten: no log is kept for it any more.
func (c *Core) onTopology(ev topology) {
	was := c.peers
	c.peers = ev.peers
	slices.SortFunc(c.peers, func(a, b Peer) int { return compareNames(a.Node, b.Node) })
	c.primary.progress = slices.DeleteFunc(c.primary.progress, func(p progress) bool {
		return p.stream == 0 && named(was, p.member.Node) && !named(c.peers, p.member.Node)
	})
	if c.role == Standby {
		c.retarget()
	}
}

func named(peers []Peer, node string) bool {
	return slices.ContainsFunc(peers, func(p Peer) bool { return p.Node == node })
}

func (c *Core) onTick() {
	switch c.role {
	case Standby, Sealed:
		c.tickStandby()
	case Primary:
		c.tickPrimary()
	}
}

// me is this node as a recruit of its own.
func (c *Core) me() recruit {
	return recruit{Member{c.rules.Node, c.rules.Incarnation, c.rules.Class}, c.position()}
}

// position counts only what is on disk, of terms, too.
func (c *Core) position() Position {
	return Position{Flush: c.log.flushed, LastTerm: termBelow(c.log.terms, c.log.flushed)}
}

// holder reports whether the lease says that this very node is the primary.
func (c *Core) holder() bool {
	return c.lease.Holder == c.rules.Node && c.lease.Incarnation == c.rules.Incarnation
}

// promiseTerm makes a promise to obey no lower term.
func (c *Core) promiseTerm(term uint32) {
	if term > c.promise.Term {
		c.dropRelayed()
		c.promise = Promise{Term: term, Safe: c.safe}
		c.emit(persist{c.promise})
	}
}

func (c *Core) setRole(role Role, term uint32) {
	c.role = role
	c.void = c.void && role != Primary
	c.emit(setRole{role, term, c.lease.Holder})
}

func (c *Core) onLeaseSeen(ev leaseSeen) {
	if ev.rev < c.rev && c.op == nil {
		c.load() // late news, or the store has gone back
	}
	c.observe(ev.lease, ev.rev)
}

// observe takes over what the store holds at a later revision than known.
func (c *Core) observe(lease Lease, rev int64) {
	first := !c.known
	c.known = true
	if rev <= c.rev || !c.belongs(lease) {
		return
	}
	old := c.lease
	c.grant(lease)
	c.lease, c.rev, c.seen, c.unsure, c.excuses = lease, rev, c.now, nil, nil
	if c.namesake(old) {
		c.halted = true
		c.emit(halt{"the primary is another node with the same name: give this node a unique --node-id and an empty data directory"})
		return
	}
	if lease.Term > old.Term {
		c.standby.retry, c.standby.bound = 0, 0
	}
	if !first && old.Holder != "" && lease.Holder != old.Holder {
		c.emit(failedOver{Failover{
			Old: old.Holder, New: lease.Holder, Term: lease.Term, LSN: lease.Start.Flush, Planned: old.Released,
		}})
	}
	if lease.Term > old.Term && lease.Holder != c.rules.Node {
		c.endOrder(lease.Holder)
	}
	switch c.role {
	case Primary:
		if !c.holder() || lease.Term != c.primary.term {
			c.stepDown(fmt.Sprintf("%s holds term %d", lease.Holder, lease.Term))
		}
	case Candidate:
		if c.candidate.step != claiming || !c.holder() || lease.Term != c.candidate.term {
			c.abandon(LeaseValid)
		}
	case Sealed:
		if lease.Term > old.Term {
			c.setRole(Standby, lease.Term)
		}
		c.retarget()
	case Standby:
		c.retarget()
	}
}

// belongs reports whether the lease is for the log that this node keeps, and stops a node with
// another cluster's: as a standby it would replace its rows.
func (c *Core) belongs(lease Lease) bool {
	switch {
	case lease.Founder == 0 || lease.Founder == c.founder:
		return true
	case c.founder != 0 && len(c.log.terms) > 0:
		c.halted = true
		c.emit(halt{"this data directory belongs to another cluster of the same name, whose rows would be lost here; " +
			"start the node with the control store of its own cluster, or with an empty directory"})
		return false
	}
	c.founder = lease.Founder
	c.emit(join{lease.Founder})
	return true
}

// namesake reports whether another node of this one's name renews the lease. What this node itself
// sent before it got a new, empty directory has arrived within the time to live.
func (c *Core) namesake(old Lease) bool {
	return c.lease.Holder == c.rules.Node && c.lease.Incarnation != c.rules.Incarnation &&
		c.lease.Term == old.Term && c.lease.Renewal != old.Renewal && c.now-c.since >= c.rules.Profile.TTL
}

// grant extends this node's own lease if the store took one of its renewals.
func (c *Core) grant(lease Lease) {
	if c.role != Primary || lease.Term != c.primary.term || lease.Holder != c.rules.Node {
		return
	}
	ops := c.unsure
	if c.op != nil && c.op.swap {
		ops = append(slices.Clone(ops), *c.op)
	}
	for _, op := range ops {
		if op.lease.Term == lease.Term && op.lease.Renewal == lease.Renewal {
			c.primary.validUntil = max(c.primary.validUntil, c.until(op))
			c.primary.granted, c.primary.answered = max(c.primary.granted, op.sent), c.now
			c.ruleChanged(c.lease.rule(), lease)
		}
	}
}

// renewal numbers the next write of the lease. None that may yet reach the store has the same
// number: so this node learns from the store which one it took, and when that was sent.
func (c *Core) renewal() uint64 {
	last := c.lease.Renewal
	for _, op := range c.unsure {
		last = max(last, op.lease.Renewal)
	}
	return last + 1
}

// until returns when the lease that op wrote is no more to be relied on.
func (c *Core) until(op storeOp) time.Duration {
	return op.sent + c.rules.Profile.TTL - c.rules.Profile.Margin
}

func (c *Core) load() {
	c.op = &storeOp{sent: c.now, prev: c.rev}
	c.emit(loadLease{})
}

func (c *Core) swap(lease Lease) {
	c.op = &storeOp{swap: true, lease: lease, prev: c.rev, sent: c.now}
	c.emit(swapLease{lease, c.rev})
}

func (c *Core) onLeaseLoaded(ev leaseLoaded) {
	if c.op == nil || c.op.swap {
		return
	}
	known := c.op.prev
	c.op = nil
	switch {
	case ev.err != nil:
		c.storeFailed()
		return
	case ev.rev < known:
		c.storeWentBack(ev)
		return
	}
	c.observe(ev.lease, ev.rev)
	switch c.role {
	case Candidate:
		c.onCandidateLoaded()
	case Primary:
		c.primary.loaded = true
	}
}

func (c *Core) onLeaseSwapped(ev leaseSwapped) {
	op := c.op
	if op == nil || !op.swap {
		return
	}
	if ev.err == nil && ev.swapped {
		c.observe(op.lease, ev.rev) // op still stands, for grant
		c.op = nil
		if c.role == Candidate && c.candidate.step == claiming && c.holder() && c.lease.Term == c.candidate.term {
			c.becomePrimary(*op)
		}
		return
	}
	c.op = nil
	if ev.err != nil && op.prev == c.rev {
		c.unsure = append(c.unsure, *op)
	}
	c.primary.loaded = false
	if ev.err != nil && c.role == Primary {
		c.storeFailed()
	} else if c.role != Standby {
		c.load()
	}
}

// storeWentBack takes what a store says that was restored from a copy. A primary cannot renew
// there what the store has forgotten; whoever is to lead now has to show that no log has a term
// which the store lacks (considerElection).
func (c *Core) storeWentBack(ev leaseLoaded) {
	if !c.belongs(ev.lease) {
		return
	}
	if ev.rev == 0 {
		c.warn("the control store has no lease of this shard: the shard was removed, or the store is older than it")
	} else {
		c.warn("the control store was restored from an older copy, or initialized again")
	}
	c.lease, c.rev, c.seen, c.unsure = ev.lease, ev.rev, c.now, nil
	switch c.role {
	case Primary:
		c.stepDown("the control store has no record of its lease")
	case Candidate:
		c.abandon(OldStore)
	}
}

// storeFailed leaves some time before the next try.
func (c *Core) storeFailed() {
	switch c.role {
	case Candidate:
		c.abandon(StoreSilent)
	case Primary:
		c.primary.storeRetry = c.now + c.rules.Profile.Heartbeat
		c.keepRole(StoreSilent)
	}
}

func (c *Core) onFlushed(ev flushed) {
	if ev.lsn < c.log.flushed {
		return
	}
	c.log.flushed, c.log.written = ev.lsn, max(c.log.written, ev.lsn)
	if ev.terms != nil {
		c.log.terms = ev.terms
	}
	if c.role == Standby || c.role == Sealed {
		c.onStandbyFlushed()
	}
}

// onApplied acks when nothing is left to do: while more is being written, the ack of its flush tells
// what is applied, too.
func (c *Core) onApplied(ev applied) {
	c.log.applied = max(c.log.applied, ev.lsn)
	if c.role == Standby && c.standby.ok && c.log.applied == c.log.flushed && c.log.written == c.log.flushed {
		c.ack()
	}
}

// onSeal answers a candidate. A promise is refused for a term that someone
// leads already, and by a primary that may serve still.
func (c *Core) onSeal(ev sealReceived) {
	led := max(c.lease.Term, lastTerm(c.log.terms))
	c.told = max(c.told, ev.term)
	serving := c.role == Primary && c.now < c.primary.validUntil
	opposed := ev.term < c.promise.Term || ev.term <= led || serving || c.stopped || c.bound(ev.peer)
	switch {
	case opposed:
		c.emit(replySeal{token: ev.token, term: c.promise.Term, recruit: c.me(), refused: true})
		return
	case c.busy: // its log is about to be another one
		c.emit(replySeal{token: ev.token, term: ev.term, recruit: c.me(), refused: true, busy: true})
		return
	}
	switch {
	case c.role == Primary:
		c.stepDown(fmt.Sprintf("%s asks for term %d", ev.peer, ev.term))
	case c.role == Candidate && ev.term > c.candidate.term:
		c.abandon(Opposed)
	}
	if seeded("no fencing") {
		c.emit(replySeal{token: ev.token, term: ev.term, recruit: c.me()})
		return
	}
	if ev.term > c.promise.Term {
		c.dropStream()
	}
	c.promiseTerm(ev.term)
	c.emit(replySeal{token: ev.token, term: c.promise.Term, recruit: c.me()})
}

func (c *Core) onHung(ev hung) {
	c.stuck = ev.stuck
	if c.stuck && c.role == Primary {
		c.stepDown("its commit path hangs")
	}
}

// onStop ends this node's part. A primary seals itself, so that nobody has to
// wait for its lease to run out.
func (c *Core) onStop() {
	c.stopped = true
	switch c.role {
	case Primary:
		c.release("")
	case Candidate:
		c.abandon("the node is stopping")
	}
	c.retarget()
}

func compareNames(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}
