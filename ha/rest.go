package ha

import (
	"slices"
	"time"
)

// tickEvery returns the period of the ticks of a core that does not rest.
func tickEvery(p Profile) time.Duration { return p.Heartbeat / 5 }

// restsUntil returns the time before which a tick would do nothing, or 0 if it is not sure of any. Only a node of a
// healthy shard rests, and only until its next heartbeat, acknowledgement or renewal. Every timeout is then further
// away than that, so a failure is noticed as soon as with constant ticks.
func (c *Core) restsUntil() time.Duration {
	profile := c.rules.Profile
	silent := func(p progress) bool { return p.stream != 0 && c.now-p.heard >= 2*profile.Heartbeat }
	if slices.ContainsFunc(c.primary.progress, silent) {
		return 0
	}
	switch {
	case c.role == Primary && c.primaryRests():
		return min(c.primary.beat+profile.Heartbeat, c.primary.renewed+profile.Renew, c.primary.probed+profile.TTL)
	case c.role == Standby && c.standbyRests():
		// The slack lets the primary's next heartbeat, which wakes this node anyway, bring the tick.
		return min(c.primary.beat, c.standby.acked) + profile.Heartbeat + tickEvery(profile)
	}
	return 0
}

// primaryRests reports whether the lease is fresh, and the sync set is at work and not about to change.
func (c *Core) primaryRests() bool {
	p, soon := &c.primary, c.now+2*c.rules.Profile.Heartbeat
	changing := p.handover != nil || p.joining != nil || c.now < p.joinRetry
	retrying := len(c.ambiguous) > 0 || c.now < p.storeRetry
	lagging := func(m Member) bool {
		i, found := c.find(m.Node)
		return !found || p.progress[i].stream == 0 || soon-p.progress[i].progressed >= c.rules.Profile.Degrade
	}
	return !changing && !retrying && soon < p.validUntil && !slices.ContainsFunc(c.lease.Members, lagging)
}

// standbyRests reports whether this node keeps up with another node's stream, and sees the lease being renewed.
func (c *Core) standbyRests() bool {
	profile := c.rules.Profile
	oldest := min(c.seen, c.standby.progressed, c.standby.heard, c.lastReceived)
	mayLead := c.promotion != nil || c.lease.Released || c.holdsLease()
	return c.standby.streaming && !mayLead && !c.bypass.on && c.now+2*profile.Heartbeat-oldest < profile.TTL
}

// ticker times the core's ticks: one in each period, except that its timer stays silent while the core rests. A loop
// that is awake for another reason takes an overdue tick along. Times are those of Options.Now.
type ticker struct {
	timer     *time.Timer
	period    time.Duration
	last, due time.Duration // the last tick, and when the timer fires
}

func newTicker(period, now time.Duration) *ticker {
	return &ticker{timer: time.NewTimer(period), period: period, last: now, due: now + period}
}

func (t *ticker) overdue(now time.Duration) bool { return now-t.last >= t.period }

// restart notes a tick, and sets the timer for the next. restsUntil is the core's.
func (t *ticker) restart(now, restsUntil time.Duration) {
	t.last, t.due = now, max(now+t.period, restsUntil)
	t.timer.Reset(t.due - now)
}

// hasten advances the timer if an event has shortened the core's rest.
func (t *ticker) hasten(now, restsUntil time.Duration) {
	if due := max(t.last+t.period, restsUntil); due < t.due {
		t.due = due
		t.timer.Reset(due - now)
	}
}
