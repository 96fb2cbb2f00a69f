package shard

import (
	"context"
	"math/rand/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// recent remembers when each session committed last, and how many rows a statement changed that
// committed by itself, by the session's number in the log's records: what a router asks for after
// the answer to a COMMIT was lost, here or on a node that leads since. It is filled by the applier,
// on primaries and standbys alike.
//
// Sessions are kept in two halves; when one is full, the older goes. What it knows is
// complete above since.
type recent struct {
	since        hlc.Timestamp // of the older half
	older, newer map[uint64]lastCommit
	newerSince   hlc.Timestamp
}

// lastCommit is what is remembered of a session.
type lastCommit struct {
	at   hlc.Timestamp
	rows int16 // that its only statement changed, -1 if that is not known
}

// countMost is the greatest number of rows that the flags of a record can say.
const countMost = 254

// countFlag is what the flags of the transaction's record say: 1 + the number of rows that its
// only writing statement changed, 0 if there were several or too many rows.
func (t *Tx) countFlag() uint8 {
	if t.changes != 1 {
		return 0
	}
	if n := t.changed.Count(); n <= countMost {
		return uint8(n) + 1
	}
	return 0
}

// countOf reads it.
func countOf(rec wal.Record) int16 {
	if rec.Type != wal.TypeTxn {
		return -1
	}
	return int16(rec.Flags) - 1
}

// recentMax bounds the sessions of one half.
const recentMax = 1 << 16

// reset forgets everything up to a timestamp.
func (r *recent) reset(to hlc.Timestamp) {
	*r = recent{since: to, newerSince: to, older: map[uint64]lastCommit{}, newer: map[uint64]lastCommit{}}
}

// note keeps a commit. Commits come in the order of their timestamps.
func (r *recent) note(session uint64, c lastCommit) {
	if len(r.newer) >= recentMax {
		r.older, r.since = r.newer, r.newerSince
		r.newer, r.newerSince = map[uint64]lastCommit{}, c.at-1
	}
	r.newer[session] = c
}

// after gives a session's commit above a timestamp, at 0 if there was none; known is false
// when there may have been one that is forgotten.
func (r *recent) after(session uint64, ts hlc.Timestamp) (c lastCommit, known bool) {
	c, ok := r.newer[session]
	if !ok {
		c = r.older[session]
	}
	if c.at > ts {
		return c, true
	}
	return lastCommit{rows: -1}, ts >= r.since
}

// newSession draws the number of a session, which no other has in the whole cluster.
func newSession() uint64 { return rand.Uint64()>>1 | 1 }

// SessionOutcome tells whether a session that a router has lost committed a transaction
// above a timestamp: the last one that the router had heard of it. If not, it never will.
func (s *Shard) SessionOutcome(ctx context.Context, session uint64, after hlc.Timestamp) (twophase.Outcome, error) {
	s.mu.Lock()
	s.mu.lost[session] = struct{}{} // whatever of it is still to come is refused
	s.mu.Unlock()
	err := s.pipeline.Wait(ctx, func() (bool, error) {
		if !s.pipeline.LeadingLocked() {
			return false, commit.NotPrimary()
		}
		return !s.pipeline.CommittingLocked(session), nil
	})
	if err != nil {
		return twophase.Outcome{}, err
	}
	s.mu.Lock()
	c, known := s.mu.recent.after(session, after)
	s.mu.Unlock()
	switch {
	case c.at > 0:
		return twophase.Outcome{State: twophase.Committed, Time: c.at}, nil
	case !known:
		return twophase.Outcome{State: twophase.Undecided}, nil
	}
	return twophase.Outcome{State: twophase.Aborted}, s.pipeline.Serving()
}

// sessionRows tells how many rows the statement changed that a session committed last, above a
// timestamp; -1 if it is not known.
func (s *Shard) sessionRows(session uint64, after hlc.Timestamp) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, _ := s.mu.recent.after(session, after)
	return int64(c.rows)
}

// mayLog refuses the transaction of a session whose router has been told that it will not
// commit; mu is held.
func (s *Shard) mayLog(session uint64) error {
	if _, lost := s.mu.lost[session]; lost {
		return types.Errorf("40001", "could not commit: the router has abandoned this connection")
	}
	return nil
}
