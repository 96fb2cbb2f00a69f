package shard

import (
	"math"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// hold keeps the garbage horizon at or below what somebody reads.
type hold struct {
	oldest hlc.Timestamp
	until  time.Time // a router's ends by itself; zero for a standby's, which ends with its stream
}

// holdSilence is how long a router may be silent before its hold is dropped.
const holdSilence = 30 * time.Second

// HoldForRouter keeps what the transactions of a router read, for a while; 0 ends it.
func (s *Shard) HoldForRouter(name string, oldest hlc.Timestamp) {
	s.hold(name, hold{oldest: oldest, until: time.Now().Add(holdSilence)})
}

func (s *Shard) hold(name string, h hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.oldest == 0 {
		delete(s.mu.holds, name)
		return
	}
	s.mu.holds[name] = h
}

// heldSnapshot is the oldest timestamp that somebody elsewhere reads; mu is held.
func (s *Shard) heldSnapshot(now time.Time) hlc.Timestamp {
	oldest := hlc.Timestamp(math.MaxInt64)
	for name, h := range s.mu.holds {
		if !h.until.IsZero() && now.After(h.until) {
			delete(s.mu.holds, name)
			continue
		}
		oldest = min(oldest, h.oldest)
	}
	return oldest
}

// fixSnapshot has a transaction read at one snapshot, and keeps what it reads there to its end; 0 is none yet.
func (s *Shard) fixSnapshot(t *Tx, at hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.fixed = at; at == 0 {
		delete(s.mu.fixed, t)
	} else {
		s.mu.fixed[t] = struct{}{}
	}
}

// clampSnapshot is a snapshot's timestamp as it counts for the garbage horizon: no further back
// than snapshots are kept.
func (s *Shard) clampSnapshot(at hlc.Timestamp) hlc.Timestamp {
	return max(at, hlc.At(s.clock.Last().Millis()-shardproto.SnapshotKept.Milliseconds(), 0))
}

// Holds are the snapshots that standbys and routers hold, by name.
func (s *Shard) Holds() map[string]hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[string]hlc.Timestamp, len(s.mu.holds))
	for name, h := range s.mu.holds {
		out[name] = h.oldest
	}
	return out
}
