// Package wallclock keeps a wrong time of day out of the cluster's timestamps.
//
// A hybrid logical clock follows the greatest time that it has seen, and never goes back. One primary
// whose clock is far ahead for a moment would therefore move the whole cluster's time for good. A Guard
// stands between the machine's clock and the shard. It compares each reading with the last trusted one
// plus the time elapsed since. A reading that is more than Limit ahead of that is not used until most of
// the cluster's other processes show the same time. Until then the Guard counts on by the monotonic clock.
//
// A clock that is behind needs no guard, because the logical clock does not follow it.
package wallclock

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
)

const (
	// Limit is how far a clock may be ahead.
	Limit = time.Minute
	// Query asks a process for its machine's time of day, in milliseconds since 1970.
	Query = "SELECT helios.wall_clock()"

	checkEvery = time.Second
	// patience is how long a jump is ignored while nobody can be asked about it.
	patience = time.Minute
)

// Guard is the time of day of one node. All times are milliseconds since 1970.
type Guard struct {
	machine func() int64
	peers   func(context.Context) []int64
	began   time.Time

	base  atomic.Int64 // the trusted time at began
	ahead atomic.Int64 // by how much the machine is ahead of its peers; 0 unless beyond Limit

	// Owned by Start, and then by Run.
	logged       int64 // the last time in the log at the start
	unconfirmed  bool  // nothing has vouched for the machine's clock yet
	doubtedSince time.Time
}

// New returns a Guard that trusts the machine's clock. peers returns the times of the other processes
// that answer soon.
func New(machine func() int64, peers func(context.Context) []int64) *Guard {
	g := &Guard{machine: machine, peers: peers, began: time.Now()}
	g.trust(machine())
	return g
}

func (g *Guard) trust(now int64) { g.base.Store(now - time.Since(g.began).Milliseconds()) }

func (g *Guard) expected() int64 { return g.base.Load() + time.Since(g.began).Milliseconds() }

// Now returns the machine's time, unless that is too far ahead.
func (g *Guard) Now() int64 {
	now := g.machine()
	if expected := g.expected(); now-expected > Limit.Milliseconds() {
		return expected
	}
	return now
}

// Ahead returns by how much the machine's clock is ahead of the cluster's, or 0 if that is within Limit.
func (g *Guard) Ahead() time.Duration { return time.Duration(g.ahead.Load()) * time.Millisecond }

// Start takes the last time in the node's log, or 0 for an empty log. If the machine's clock is far ahead
// of it, Start asks the peers whether the node was away for that long. If none answers, it was. An
// empty node asks them too, because its first term would adopt a wrong time.
func (g *Guard) Start(ctx context.Context, logged int64) {
	if g.logged, g.unconfirmed = logged, logged == 0; g.unconfirmed {
		g.compare(ctx)
		return
	}
	if g.machine()-logged <= Limit.Milliseconds() {
		return
	}
	g.trust(logged)
	if !g.compare(ctx) {
		g.trust(g.machine())
		g.unconfirmed = true
	}
}

// Run follows the machine's clock while it is plausible, and asks the peers while it is not. It returns
// when ctx ends.
func (g *Guard) Run(ctx context.Context) {
	for retry.Tick(ctx, checkEvery) == nil {
		now := g.machine()
		plausible := now-g.expected() <= Limit.Milliseconds()
		switch {
		case (!plausible || g.unconfirmed) && g.compare(ctx):
			g.doubtedSince = time.Time{}
		case plausible || g.Ahead() == 0 && !g.doubtedSince.IsZero() && time.Since(g.doubtedSince) >= patience:
			g.trust(now)
			g.ahead.Store(0)
			g.doubtedSince = time.Time{}
		case g.doubtedSince.IsZero():
			g.doubtedSince = time.Now()
		}
	}
}

// compare trusts the lower median of all clocks, and reports whether any peer has answered. It ignores
// peers that are far behind a time that is known to have passed, since those are wrong themselves.
func (g *Guard) compare(ctx context.Context) bool {
	times, known := g.peers(ctx), g.expected()
	if g.unconfirmed {
		known = g.logged
	}
	times = slices.DeleteFunc(times, func(t int64) bool { return known-t > Limit.Milliseconds() })
	if len(times) == 0 {
		return false
	}
	now := g.machine()
	times = append(times, now)
	slices.Sort(times)
	median := times[(len(times)-1)/2]
	if g.unconfirmed = false; now-median <= Limit.Milliseconds() {
		median = now
	}
	g.trust(median)
	g.ahead.Store(now - median)
	return true
}
