package ha

import (
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/wal"
)

// mode returns the commit rule that this node uses as primary, and its count. The rule outlives a primary: a
// successor keeps the lease's mode and count. The node uses its own configuration only if Rules.Decrees is set, or
// the lease has no mode yet.
func (c *Core) mode() (Mode, int) {
	if c.rules.Decrees || c.lease.Mode == "" {
		return c.rules.Mode, c.rules.Count
	}
	return c.lease.Mode, c.lease.Count
}

// eligible reports whether a standby of a class may join the sync set.
func (c *Core) eligible(class Mode) bool {
	mode, _ := c.mode()
	return class.votes() || mode == Async
}

// acks returns how many standbys' flushes a commit waits for, if the sync set is that of l.
func (c *Core) acks(l Lease) int {
	mode, count := c.mode()
	switch mode {
	case SemiSync:
		return min(1, len(l.rule().voters))
	case Sync:
		return max(1, count)
	case Quorum:
		if count > 0 {
			return count - 1
		}
		least := 0
		if c.lease.Mode == Quorum && !c.inClusterMap() { // the number of copies is not known yet
			least = c.lease.Acks
		}
		copies := 1
		for _, p := range c.peers {
			if p.Node != c.rules.Node && (p.Class.votes() || p.Class == "") {
				copies++
			}
		}
		return max(least, max(copies, 1+len(l.rule().voters))/2)
	}
	return 0
}

// renewLease renews the lease when that is due, together with any change of the sync set.
//
// The order of a change makes it safe. During the change, commits obey both the old and the new rule
// (advancePrimary), and the new rule is written to the control store only once all committed records satisfy it. So
// commits wait for a joining standby before the stored lease lists it as a member, and keep waiting for a leaving
// standby until the stored lease omits it.
func (c *Core) renewLease() {
	if c.op != nil || c.primary.end == 0 || c.now < c.primary.storeRetry {
		return
	}
	if !c.primary.loaded {
		c.load()
		return
	}
	next := c.lease
	next.Mode, next.Count = c.mode()
	next.TTL = c.rules.Profile.TTL
	next.Members = c.nextMembers()
	next.Acks = c.acks(next)
	changed := !next.rule().equal(c.lease.rule()) || !slices.Equal(next.Members, c.lease.Members) || next.Mode != c.lease.Mode
	if !c.prepareSyncSet(next, changed) {
		next, changed = c.lease, false
	}
	due := c.now-c.primary.renewed >= c.rules.Profile.Renew || c.primary.handover != nil && !c.reachesStore()
	if !changed && len(c.ambiguous) == 0 && !due {
		return
	}
	next.Renewal, next.End = c.nextRenewal(), Position{Flush: c.commit}
	c.primary.renewed = c.now
	c.swap(next)
}

// prepareSyncSet reports whether next, a lease with a changed sync set or rule, may be written to the control store
// now. It returns false if changed is false. If the committed records do not satisfy the new rule yet, it also
// returns false, and makes commits obey the new rule in addition to the old. Commits then wait for the joining
// standby, so tickPrimary abandons the change unless that standby catches up within two heartbeats.
func (c *Core) prepareSyncSet(next Lease, changed bool) bool {
	p := &c.primary
	if !changed || c.satisfies(next.rule()) || seeded("publish before streaming") {
		p.joining = nil
		return changed
	}
	switch {
	case p.joining == nil && c.now < p.joinRetry:
		return false
	case p.joining == nil:
		p.joinUntil = c.now + 2*c.rules.Profile.Heartbeat
	}
	p.joining = &next
	return false
}

// satisfies reports whether r is the rule in force, or enough of r's voters have flushed all committed records and
// the first record of this term.
func (c *Core) satisfies(r rule) bool {
	return r.equal(c.lease.rule()) || r.commit(c.log.flushed, c.flushOf) >= max(c.commit, c.primary.end)
}

// nextMembers returns the sync set that the next renewal should write.
func (c *Core) nextMembers() []Member {
	keep := slices.DeleteFunc(slices.Clone(c.lease.Members), func(m Member) bool {
		return !c.eligible(m.Class) || c.replaced(m) || c.unresponsive(m) && (c.mayDegrade(m) || c.removed(m))
	})
	for _, p := range c.primary.progress {
		known := slices.ContainsFunc(keep, func(m Member) bool { return m.Node == p.member.Node })
		if !known && c.admissible(p) {
			keep = append(keep, p.member)
		}
	}
	return keep
}

// replaced reports whether a member's node is connected with another incarnation or class than m has, as after a
// restart with a new, empty directory.
func (c *Core) replaced(m Member) bool {
	i, ok := c.find(m.Node)
	return ok && c.primary.progress[i].member != m && c.primary.progress[i].stream != 0
}

// unresponsive reports whether a member has announced its shutdown, or has made no progress for
// Profile.Degrade.
func (c *Core) unresponsive(m Member) bool {
	fresh := c.primary.since
	if i, ok := c.find(m.Node); ok && c.primary.progress[i].left {
		return true
	} else if ok {
		fresh = max(fresh, c.primary.progress[i].progressed)
	}
	return c.now-fresh >= c.rules.Profile.Degrade
}

// removed reports whether an operator has removed a member's node from the shard.
func (c *Core) removed(m Member) bool { return c.inClusterMap() && !hasPeer(c.peers, m.Node) }

// mayDegrade reports whether an unresponsive member may be removed from the sync set. In quorum mode it never
// may, in sync mode only if a responsive member remains, and in semi-sync and async mode always.
func (c *Core) mayDegrade(m Member) bool {
	switch mode, _ := c.mode(); mode {
	case Quorum:
		return false
	case Sync:
		return slices.ContainsFunc(c.lease.Members, func(other Member) bool {
			return other != m && !c.unresponsive(other) && !c.replaced(other)
		})
	}
	return true
}

// mayJoin reports whether a standby's class and place in a cascade allow it into the sync set.
func (c *Core) mayJoin(p progress) bool { return !p.cascade && c.eligible(p.member.Class) }

// joinLag is the largest lag, in bytes, at which commits begin to wait for a joining standby.
var joinLag = threshold.Of[wal.LSN]("ha.joinLag", 1<<20, 4<<10, 64<<10)

// admissible reports whether a standby may join the sync set now: it is connected, eligible and nearly caught
// up.
func (c *Core) admissible(p progress) bool {
	return p.stream != 0 && c.mayJoin(p) && !c.unresponsive(p.member) &&
		p.flush+joinLag >= max(c.commit, c.primary.end)
}

// ruleChanged records a change of the commit rule in the log, and warns if commits no longer wait for a
// standby.
func (c *Core) ruleChanged(old rule, lease Lease) {
	now := lease.rule()
	if now.equal(old) {
		return
	}
	switch {
	case now.acks < old.acks && now.acks == 0:
		c.warn("DEGRADED: commits are acknowledged without a standby until one has caught up")
	case old.acks == 0 && now.acks > 0:
		c.info("commits wait for %d of %d standbys", now.acks, len(now.voters))
	}
	c.emit(appendSyncSet{lease})
}

// TookTooLong is the reason given when a switchover is undone at its deadline, for example because its target did
// not catch up or commits were waiting for another standby.
const TookTooLong = "the switchover took too long and was undone"

// Unpublished is appended to a standby's name to form the reason for refusing a switchover or promotion to that
// standby, if it is not in the sync set or, for a switchover, is not connected.
const Unpublished = " is not a published standby"

func (c *Core) onSwitchover(ev switchover) {
	refuse := func(why string) { c.emit(commandRefused{ev.command, why}) }
	i, ok := c.find(ev.target)
	switch {
	case c.role != Primary || !c.primary.serving:
		refuse("this node is not the primary")
	case ev.target == c.rules.Node:
		refuse(ev.target + " is the primary already")
	case c.command != nil:
		refuse(c.command.String() + " is under way")
	case !ok || c.primary.progress[i].stream == 0 || !c.lease.member(elector{Member: c.primary.progress[i].member}):
		refuse(ev.target + Unpublished)
	case c.primary.progress[i].flush+switchoverLag < c.log.flushed:
		refuse(ev.target + " is too far behind")
	default:
		c.command = &command{ev.command, ev.target}
		c.primary.handover = &handover{target: ev.target, since: c.now, until: c.now + switchoverLimit}
	}
}

// reachesStore reports whether the control store has confirmed a renewal since the switchover in progress was
// requested, and within the last heartbeat interval. A switchover proceeds only while that holds: it blocks writes,
// and cannot finish without the store.
func (c *Core) reachesStore() bool {
	return c.primary.confirmed >= max(c.primary.handover.since, c.now-c.rules.Profile.Heartbeat)
}

// abortSwitchover abandons the switchover in progress, if there is one.
func (c *Core) abortSwitchover(why string) {
	h := c.primary.handover
	if h == nil {
		return
	}
	c.primary.handover = nil
	if h.draining {
		c.emit(resume{c.primary.term})
	}
	c.refuseCommand(why)
}

func (c *Core) onDrained(ev drained) {
	if h := c.primary.handover; c.role == Primary && h != nil && ev.term == c.primary.term && h.draining && !h.drained {
		h.drained = true
		c.emit(appendHandover{c.primary.term, h.target})
	}
}

func (c *Core) onHandoverAppended(ev handoverAppended) {
	if h := c.primary.handover; c.role == Primary && h != nil && ev.term == c.primary.term {
		h.end = ev.end
	}
}

// considerHandover advances a switchover. It first drains the transactions, and releases the lease once the
// target has flushed and applied every record.
func (c *Core) considerHandover() {
	h := c.primary.handover
	if c.role != Primary || h == nil || c.op != nil || !c.reachesStore() {
		return
	}
	if !h.draining {
		h.draining, h.until = true, c.now+c.rules.Drain+switchoverLimit
		c.emit(drain{c.primary.term})
	}
	if h.end == 0 || c.commit < h.end {
		return
	}
	i, ok := c.find(h.target)
	if !ok || !c.lease.member(elector{Member: c.primary.progress[i].member}) {
		return
	}
	if p := c.primary.progress[i]; p.stream != 0 && p.flush >= c.commit && p.apply >= h.end {
		c.release(h.target)
	}
}

// release stops serving and marks the lease as released in the control store, so that the next primary need
// not wait for it to expire.
func (c *Core) release(target string) {
	next := c.lease
	next.Released, next.Target, next.End = true, target, Position{LastTerm: c.primary.term, Flush: c.commit}
	c.info("term %d ends here, released", c.primary.term)
	c.stopSending()
	c.standby = standbyState{retry: c.now + c.rules.Profile.TTL}
	c.setRole(Sealed, c.promise.Term)
	c.pendingRelease = &next
	if c.op == nil {
		c.writeRelease()
	}
}

// writeRelease writes the pending release to the control store, unless another term has begun meanwhile.
func (c *Core) writeRelease() {
	next := *c.pendingRelease
	switch {
	case !c.holdsLease() || c.lease.Term != next.Term || c.lease.Released || c.role != Sealed:
		c.pendingRelease = nil
	case c.now < c.primary.storeRetry:
	default:
		next.Members, next.Acks, next.Renewal = c.lease.Members, c.lease.Acks, c.nextRenewal()
		c.primary.storeRetry = c.now + c.rules.Profile.Heartbeat
		c.swap(next)
	}
}

// lag returns the bytes from at to end, or 0 if at is beyond end.
func lag(end, at wal.LSN) uint64 {
	if at >= end {
		return 0
	}
	return uint64(end - at)
}
