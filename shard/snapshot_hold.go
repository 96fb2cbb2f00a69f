package shard

import (
	"math"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
)

// hold keeps the garbage horizon at or below the oldest snapshot of a router or standby.
type hold struct {
	oldest hlc.Timestamp
	until  time.Time // when a router's hold expires; zero for a standby's, which ends with its stream
}

// holdSilence is how long a router may be silent before its hold is dropped.
const holdSilence = 30 * time.Second

// HoldForRouter keeps the versions that a router's oldest snapshot needs, for holdSilence. An oldest of 0
// releases the hold.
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

// heldSnapshot returns the oldest snapshot that a router or standby holds, or math.MaxInt64, and removes
// expired holds. mu must be held.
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

// fixSnapshot sets the snapshot at which a transaction reads, and protects it from garbage collection until the
// transaction ends. An at of 0 clears it.
func (s *Shard) fixSnapshot(t *Tx, at hlc.Timestamp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t.fixed = at; at == 0 {
		delete(s.mu.fixed, t)
	} else {
		s.mu.fixed[t] = struct{}{}
	}
}

// clampSnapshot returns the timestamp with which a snapshot holds back the garbage horizon: at, but no older
// than shardproto.SnapshotKept.
func (s *Shard) clampSnapshot(at hlc.Timestamp) hlc.Timestamp {
	return max(at, hlc.At(s.clock.Last().Millis()-shardproto.SnapshotKept.Milliseconds(), 0))
}

// Holds returns the oldest snapshot that each standby and router holds, by name.
func (s *Shard) Holds() map[string]hlc.Timestamp {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make(map[string]hlc.Timestamp, len(s.mu.holds))
	for name, h := range s.mu.holds {
		out[name] = h.oldest
	}
	return out
}
