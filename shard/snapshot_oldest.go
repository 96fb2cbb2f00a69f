package shard

import (
	"fmt"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
)

// OldestSnapshot is the oldest timestamp for which a node keeps row versions. The zero value means that it has none.
type OldestSnapshot struct {
	At     hlc.Timestamp
	Age    time.Duration
	Holder string // such as "session 12", "router 3", "standby s1b", "slot orders" or "prepared transaction x"
}

// consider takes a snapshot if it is the oldest so far. Of equal ones the first stays.
func (o *OldestSnapshot) consider(at hlc.Timestamp, holder string) {
	if at != 0 && (o.At == 0 || at < o.At) {
		o.At, o.Holder = at, holder
	}
}

// considerHolds considers the snapshots that routers and standbys have reported.
func (o *OldestSnapshot) considerHolds(holds map[string]hold) {
	for name, h := range holds {
		if h.until.IsZero() {
			o.consider(h.oldest, "standby "+name)
		} else if time.Now().Before(h.until) {
			o.consider(h.oldest, name)
		}
	}
}

// considerSessions considers the transactions that read at one snapshot. The shard's mu must be held.
func (o *OldestSnapshot) considerSessions(fixed map[*Tx]struct{}) {
	for t := range fixed {
		if t.c.info.Login == RouterRole {
			o.consider(t.fixed, "a router's session")
		} else {
			o.consider(t.fixed, fmt.Sprint("session ", t.c.info.PID))
		}
	}
}

// oldestSnapshot returns the oldest of the snapshots that garbageHorizon respects.
func oldestSnapshot(s *Shard) (o OldestSnapshot) {
	s.mu.Lock()
	o.considerHolds(s.mu.holds)
	o.considerSessions(s.mu.fixed)
	s.mu.Unlock()
	for _, p := range s.txns.Undecided() {
		name := p.GID
		if gid, err := twophase.ParseGID(p.GID); err == nil && gid.Own() {
			name = gid.Name
		}
		o.consider(p.At, "prepared transaction "+name)
	}
	if at, ok := s.store().OldestSnapshot(); ok {
		o.consider(at, "a statement")
	}
	state, _ := pinState(s) // garbage collection reports a failure
	for i := range state.Pins {
		if p := &state.Pins[i]; state.Readable(p) {
			o.consider(p.At, "slot "+p.Name)
		}
	}
	if o.At != 0 {
		o.Age = time.Duration(max(0, s.clock.Last().Millis()-o.At.Millis())) * time.Millisecond
	}
	return o
}
