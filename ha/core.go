package ha

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/wal"
)

// Role is a node's role in its shard.
type Role string

// The roles. A candidate collects promises for a new term. A sealed node has released its lease and waits for
// the next term.
const (
	Standby   Role = "standby"
	Candidate Role = "candidate"
	Primary   Role = "primary"
	Sealed    Role = "sealed"
)

// Rules is a node's configuration.
type Rules struct {
	Node        string
	Incarnation uint64 // random; drawn when the data directory was created
	Mode        Mode   // the commit rule of a shard that this node bootstraps
	Count       int    // as Lease.Count
	Decrees     bool   // as primary, this node imposes its Mode and Count instead of keeping the lease's
	Class       Mode   // determines whether this node's flush counts for commits while it is a standby
	Upstream    string // the standby that this one follows instead of the primary; empty: none
	Auto        bool   // take over automatically when the primary fails
	Bootstrap   bool   // become the first primary of a shard that never had one
	Inherited   uint32 // the last term of a log that a standalone server wrote; such a log does not prevent Bootstrap
	Profile     Profile
	Drain       time.Duration // how long a switchover waits for open transactions before it ends them
}

// switchoverLimit is how long a switchover waits for the control store to respond, and, beyond Rules.Drain,
// for its target to catch up.
const switchoverLimit = 5 * time.Second

// switchoverLag is the largest lag, in bytes, with which a standby is accepted as the target of a switchover.
var switchoverLag = threshold.Of[wal.LSN]("ha.switchoverLag", 1<<20, 4<<10, 64<<10)

// Core is one node's replication protocol, as a deterministic state machine that turns events into effects.
// It knows the log only by LSNs and term starts.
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
	since time.Duration // when the node started
	now   time.Duration
	out   []Effect

	role         Role
	founder      uint64 // as Lease.Founder; 0: unknown
	promise      Promise
	claimNonce   uint32 // see drawClaimNonce
	minNextTerm  uint32 // the lowest term to claim next, given other nodes' promises and this node's before it started
	maxBegunTerm uint32 // the latest term that another node is known to have begun
	log          struct {
		terms   []wal.TermStart
		written wal.LSN // end of the records passed to writeRecords; on a primary at least flushed
		flushed wal.LSN
		applied wal.LSN
	}
	commit     wal.LSN
	safe       wal.LSN // committed under a rule that waits for standbys, so never to be truncated
	bootCommit wal.LSN // committed before this node started, under any rule
	peers      []Peer

	lease     Lease
	rev       int64         // the lease's revision in the control store
	known     bool          // the lease has been read at least once
	seen      time.Duration // when this revision was first seen
	op        *storeOp      // the call to the control store that is in progress
	ambiguous []storeOp     // writes with unknown outcome, all conditional on rev

	rewriting      bool     // the log is being truncated or replaced
	needsBackup    bool     // this standby's state must be replaced by a base backup
	damaged        bool     // some of the node's files are
	stuck          bool     // the commit path is hung
	stopped        bool     // the node is shutting down
	pendingRelease *Lease   // a release that is not in the control store yet
	halted         bool     // halt was emitted; all later events are ignored
	loggedReasons  []string // reasons for not taking over that were logged since the lease last changed
	command        *command // the operator's command in progress
	promotion      *promote // that command, if it is a promotion that has not happened yet

	bypass       bypass
	lastReceived time.Duration // when this standby last received records or a heartbeat
	standby      standbyState
	candidate    candidateState
	primary      primaryState
}

// storeOp is a call to the control store: a read of the lease, or a compare-and-set.
type storeOp struct {
	swap  bool
	lease Lease
	prev  int64 // the revision known when it began
	sent  time.Duration
	ousts bool // see beginOusting
}

// Boot is the durable state with which a node starts.
type Boot struct {
	Founder uint64 // as Lease.Founder; 0: unknown
	Promise Promise
	Terms   []wal.TermStart
	Flushed wal.LSN // end of the log
	Applied wal.LSN // applied, and therefore committed
	Commit  wal.LSN // the commit LSN that was last persisted
}

// NewCore returns the core of a node that starts at time now, as a standby.
func NewCore(rules Rules, boot Boot, now time.Duration) *Core {
	c := &Core{rules: rules, since: now, now: now, role: Standby, founder: boot.Founder, promise: boot.Promise, safe: boot.Promise.Safe, commit: boot.Applied, bootCommit: boot.Commit, bypass: bypass{since: now}}
	c.log.terms, c.log.written, c.log.flushed, c.log.applied = boot.Terms, boot.Flushed, boot.Flushed, boot.Applied
	c.promise.Term = max(c.promise.Term, lastTerm(boot.Terms))
	c.minNextTerm = boot.Promise.Term + 1 // a claim of the last promised term may still reach the control store
	return c
}

// Step handles an event that happened at time now, and returns the effects to carry out, in order. The clock
// must keep running while the machine is suspended.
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
		c.advanceToBootCommit()
		c.considerCampaign()
	case Candidate:
		c.considerElection()
	case Primary:
		c.renewLease()
		c.advancePrimary()
		c.considerHandover()
	}
	return c.out
}

// servesUntil returns when this node must stop serving clients unless its lease is renewed, or 0 if it is not
// the primary. A reader checks it again after choosing its snapshot.
func (c *Core) servesUntil() time.Duration {
	switch {
	case c.role != Primary:
		return 0
	case seeded("lease not checked again"):
		return math.MaxInt64
	}
	return c.primary.validUntil
}

func (c *Core) emit(e ...Effect) { c.out = append(c.out, e...) }

func (c *Core) info(format string, args ...any) {
	c.emit(report{levelInfo, fmt.Sprintf(format, args...)})
}

func (c *Core) warn(format string, args ...any) {
	c.emit(report{levelWarn, fmt.Sprintf(format, args...)})
}

// onTopology records the shard's nodes. It forgets a disconnected standby that was removed from the shard, so
// that the log is no longer retained for it.
func (c *Core) onTopology(ev topology) {
	was := c.peers
	c.peers = ev.peers
	slices.SortFunc(c.peers, func(a, b Peer) int { return compareNames(a.Node, b.Node) })
	c.primary.progress = slices.DeleteFunc(c.primary.progress, func(p progress) bool {
		return p.stream == 0 && hasPeer(was, p.member.Node) && !hasPeer(c.peers, p.member.Node)
	})
	if c.role == Standby {
		c.retarget()
	}
}

func hasPeer(peers []Peer, node string) bool {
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

// me returns this node as a participant in an election.
func (c *Core) me() elector {
	return elector{Member{c.rules.Node, c.rules.Incarnation, c.rules.Class}, c.position()}
}

// position returns the end of the flushed log. A term counts only once its first record is on disk.
func (c *Core) position() Position {
	return Position{Flush: c.log.flushed, LastTerm: termBelow(c.log.terms, c.log.flushed)}
}

// holdsLease reports whether the lease names this node, with its current data directory, as the primary.
func (c *Core) holdsLease() bool {
	return c.lease.Holder == c.rules.Node && c.lease.Incarnation == c.rules.Incarnation
}

// promiseTerm durably promises to reject all lower terms.
func (c *Core) promiseTerm(term uint32) {
	if term > c.promise.Term {
		c.dropRelayed()
		c.promise = Promise{Term: term, Safe: c.safe}
		c.emit(persist{c.promise})
	}
}

func (c *Core) setRole(role Role, term uint32) {
	c.role = role
	c.needsBackup = c.needsBackup && role != Primary
	c.emit(setRole{role, term, c.lease.Holder})
}

func (c *Core) onLeaseSeen(ev leaseSeen) {
	if ev.rev < c.rev && c.op == nil {
		c.load() // the notification is late, or the control store was restored
	}
	c.observe(ev.lease, ev.rev)
}

// observe adopts a lease from the control store if its revision is newer than the known one, and changes this
// node's role to match.
func (c *Core) observe(lease Lease, rev int64) {
	first := !c.known
	c.known = true
	if rev <= c.rev || !c.checkFounder(lease) {
		return
	}
	old := c.lease
	c.extendLease(lease)
	c.lease, c.rev, c.seen, c.ambiguous, c.loggedReasons = lease, rev, c.now, nil, nil
	if c.duplicateName(old) {
		c.halted = true
		c.emit(halt{"the primary is another node with the same name: give this node a unique --node-id and an empty data directory"})
		return
	}
	if lease.Term > old.Term {
		c.standby.retry, c.standby.failsafeUntil = 0, 0
	}
	if !first && old.Holder != "" && lease.Holder != old.Holder {
		c.emit(failedOver{Failover{
			Old: old.Holder, New: lease.Holder, Term: lease.Term, LSN: lease.Start.Flush, Planned: old.handedOver(),
		}})
	}
	if lease.Term > old.Term && lease.Holder != c.rules.Node {
		c.finishCommand(lease.Holder)
	}
	switch c.role {
	case Primary:
		if !c.holdsLease() || lease.Term != c.primary.term {
			c.stepDown(fmt.Sprintf("%s holds term %d", lease.Holder, lease.Term))
		} else if lease.Lossy > lease.Term {
			c.stepDown("a standby has committed records that it lacks") // it begins a lossy term next
		}
	case Candidate:
		if c.candidate.step != claiming || !c.holdsLease() || lease.Term != c.candidate.term {
			c.abandonElection(LeaseValid)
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

// checkFounder reports whether this node may adopt the lease, and records the lease's Founder if it is new. If the
// log has records under another Founder, it halts the node: a standby would replace that cluster's rows.
func (c *Core) checkFounder(lease Lease) bool {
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
	c.emit(persistFounder{lease.Founder})
	return true
}

// duplicateName reports whether another node with this node's name is renewing the lease. Renewals that this
// node sent before it got a new, empty directory arrive within one TTL of its start, and do not count.
func (c *Core) duplicateName(old Lease) bool {
	return c.lease.Holder == c.rules.Node && c.lease.Incarnation != c.rules.Incarnation &&
		c.lease.Term == old.Term && c.lease.Renewal != old.Renewal && c.now-c.since >= c.rules.Profile.TTL
}

// extendLease extends the time until which this primary may serve, if lease is the result of one of its own
// renewals that is in progress or had an unknown outcome.
func (c *Core) extendLease(lease Lease) {
	if c.role != Primary || lease.Term != c.primary.term || lease.Holder != c.rules.Node {
		return
	}
	ops := c.ambiguous
	if c.op != nil && c.op.swap {
		ops = append(slices.Clone(ops), *c.op)
	}
	for _, op := range ops {
		if op.lease.Term == lease.Term && op.lease.Renewal == lease.Renewal {
			c.primary.validUntil = max(c.primary.validUntil, c.leaseDeadline(op))
			c.primary.granted, c.primary.confirmed = max(c.primary.granted, op.sent), c.now
			c.ruleChanged(c.lease.rule(), lease)
		}
	}
}

// nextRenewal returns the number for the next write of the lease. It differs from that of every write that may
// still reach the control store, so the stored lease identifies the write that succeeded, and thereby when it
// was sent.
func (c *Core) nextRenewal() uint64 {
	last := c.lease.Renewal
	for _, op := range c.ambiguous {
		last = max(last, op.lease.Renewal)
	}
	return last + 1
}

// leaseDeadline returns when this node must stop relying on the lease that op wrote.
func (c *Core) leaseDeadline(op storeOp) time.Duration {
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
	known, ousts := c.op.prev, c.op.ousts
	c.op = nil
	switch {
	case ev.err != nil:
		c.storeFailed()
		return
	case ev.rev < known:
		c.onStoreRestored(ev)
		return
	}
	c.observe(ev.lease, ev.rev)
	switch c.role {
	case Candidate:
		c.onCandidateLoaded()
	case Primary:
		c.primary.loaded = true
	case Standby:
		if ousts && c.leaseExpired() {
			c.standby.withholdUntil = c.now + c.rules.Profile.TTL
		}
	}
}

func (c *Core) onLeaseSwapped(ev leaseSwapped) {
	op := c.op
	if op == nil || !op.swap {
		return
	}
	if ev.err == nil && ev.swapped {
		c.observe(op.lease, ev.rev) // extendLease still needs c.op
		c.op = nil
		if c.role == Candidate && c.candidate.step == claiming && c.holdsLease() && c.lease.Term == c.candidate.term {
			c.becomePrimary(*op)
		}
		return
	}
	c.op = nil
	if ev.err != nil && op.prev == c.rev {
		c.ambiguous = append(c.ambiguous, *op)
	}
	if ev.err == nil && c.role == Candidate {
		c.candidate.claim = storeOp{} // the store has refused it, so an equal lease is an earlier request's
	}
	c.primary.loaded = false
	if ev.err != nil && c.role == Primary {
		c.storeFailed()
	} else if c.role != Standby {
		c.load()
	}
}

// onStoreRestored adopts the lease of a control store that was restored from a backup. A primary cannot renew a
// lease that the store has forgotten. The next primary must show that no log has a term which the store
// lacks; see considerElection.
func (c *Core) onStoreRestored(ev leaseLoaded) {
	if !c.checkFounder(ev.lease) {
		return
	}
	if ev.rev == 0 {
		c.warn("the control store has no lease of this shard: the shard was removed, or the store is older than it")
	} else {
		c.warn("the control store was restored from an older copy, or initialized again")
	}
	c.lease, c.rev, c.seen, c.ambiguous = ev.lease, ev.rev, c.now, nil
	switch c.role {
	case Primary:
		c.stepDown("the control store has no record of its lease")
	case Candidate:
		c.abandonElection(OldStore)
	}
}

// storeFailed handles a failed call to the control store. It ends an election or a switchover, and delays the
// next call.
func (c *Core) storeFailed() {
	switch c.role {
	case Candidate:
		c.abandonElection(StoreSilent)
	case Primary:
		c.primary.storeRetry = c.now + c.rules.Profile.Heartbeat
		c.abortSwitchover(StoreSilent)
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

// onApplied sends an ack only if the standby is idle. While more records are being written, the ack of their
// flush also reports the applied LSN.
func (c *Core) onApplied(ev applied) {
	c.log.applied = max(c.log.applied, ev.lsn)
	if c.role == Standby && c.standby.streaming && c.log.applied == c.log.flushed && c.log.written == c.log.flushed {
		c.ack()
	}
}

// onPromiseRequested replies to a candidate's request to promise a term. It refuses a term that already has a
// primary or is below an earlier promise. It also refuses while this node serves as primary, is stopping, is bound
// by a failsafe confirmation, or is having its log truncated or replaced.
func (c *Core) onPromiseRequested(ev promiseRequested) {
	led := max(c.lease.Term, lastTerm(c.log.terms))
	c.minNextTerm = max(c.minNextTerm, ev.term)
	serving := c.role == Primary && c.now < c.primary.validUntil
	opposed := ev.term < c.promise.Term || ev.term <= led || serving || c.stopped || c.failsafeForbids(ev.peer)
	switch {
	case opposed:
		c.emit(replyPromise{token: ev.token, term: c.promise.Term, elector: c.me(), refused: true})
		return
	case c.rewriting: // its log is about to be truncated or replaced
		c.emit(replyPromise{token: ev.token, term: ev.term, elector: c.me(), refused: true, rewriting: true})
		return
	}
	switch {
	case c.role == Primary:
		c.stepDown(fmt.Sprintf("%s asks for term %d", ev.peer, ev.term))
	case c.role == Candidate && ev.term > c.candidate.term:
		c.abandonElection(Opposed)
	}
	if seeded("no fencing") {
		c.emit(replyPromise{token: ev.token, term: ev.term, elector: c.me()})
		return
	}
	if ev.term > c.promise.Term {
		c.dropStream()
	}
	c.promiseTerm(ev.term)
	c.emit(replyPromise{token: ev.token, term: c.promise.Term, elector: c.me()})
}

func (c *Core) onHung(ev hung) {
	c.stuck = ev.stuck
	if c.stuck && c.role == Primary {
		c.stepDown("its commit path hangs")
	}
}

// onStop handles a shutdown. A primary releases its lease, so that its successor need not wait for the lease
// to expire.
func (c *Core) onStop() {
	c.stopped = true
	switch c.role {
	case Primary:
		c.release("")
	case Candidate:
		c.abandonElection("the node is stopping")
	}
	c.retarget()
}
