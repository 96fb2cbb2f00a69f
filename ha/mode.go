package ha

import (
	"fmt"
	"strings"
	"time"
)

// Mode has two uses. For a primary it names the commit rule: which standbys a commit waits for. For a standby it is
// the standby's class, which determines whether its flushes count toward that rule: those of Sync and SemiSync
// standbys can, and those of Async standbys cannot.
type Mode string

// The modes. Quorum is a rule only, never a class.
const (
	Async    Mode = "async"     // commits wait for no standby
	SemiSync Mode = "semi-sync" // commits wait for one standby, unless the sync set is empty
	Sync     Mode = "sync"      // commits wait for a sync standby, however long it takes
	Quorum   Mode = "quorum"    // commits wait for a majority of all voting copies
)

// ParseMode reads a mode in any of its spellings.
func ParseMode(s string) (Mode, error) {
	switch strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(s)) {
	case "async", "asynchronous":
		return Async, nil
	case "semisync", "semisynchronous":
		return SemiSync, nil
	case "sync", "synchronous":
		return Sync, nil
	case "quorum":
		return Quorum, nil
	}
	return "", fmt.Errorf("ha: unknown sync mode %q: must be async, semi-sync, sync or quorum", s)
}

// votes reports whether the flush of a standby of this class may count for a
// rule that waits for standbys.
func (m Mode) votes() bool { return m == Sync || m == SemiSync }

// Profile is a set of timings that fit together.
type Profile struct {
	TTL       time.Duration // how long a lease lasts after its last renewal
	Renew     time.Duration // interval between renewals
	Margin    time.Duration // the holder stops this long before the TTL ends, and others wait this long after it
	Heartbeat time.Duration // interval between heartbeats, in both directions of a stream
	Degrade   time.Duration // how long a member of the sync set may be unresponsive
	Seal      time.Duration // how long a candidate waits for promises
}

// DefaultProfile fails over within 15 s, and tolerates pauses of several seconds.
var DefaultProfile = Profile{
	TTL: 10 * time.Second, Renew: 3 * time.Second, Margin: 2 * time.Second,
	Heartbeat: 500 * time.Millisecond, Degrade: 10 * time.Second, Seal: time.Second,
}

// FastProfile fails over within 2 s; for one machine or one rack.
var FastProfile = Profile{
	TTL: 1200 * time.Millisecond, Renew: 300 * time.Millisecond, Margin: 200 * time.Millisecond,
	Heartbeat: 100 * time.Millisecond, Degrade: time.Second, Seal: 250 * time.Millisecond,
}

// ParseProfile returns the profile of a name: default or fast.
func ParseProfile(name string) (Profile, error) {
	switch name {
	case "", "default":
		return DefaultProfile, nil
	case "fast":
		return FastProfile, nil
	}
	return Profile{}, fmt.Errorf("ha: unknown profile %q: must be default or fast", name)
}
