package txntable

import (
	"context"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/commit"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// recent keeps the last commit of each session, by the session's number in the log records. A router
// asks for it when the reply to a COMMIT was lost, on this node or on its successor.
//
// Sessions are kept in two generations; when the newer is full, the older is dropped.
type recent struct {
	older, newer map[uint64]Commit
	since        hlc.Timestamp // all commits above it are kept
	newerSince   hlc.Timestamp
}

// recentMax bounds the sessions of one generation.
var recentMax = threshold.Of("txntable.recentMax", 1<<16, 64, 1<<10)

// Commit is what the table keeps of a record that commits a session's transaction.
type Commit struct {
	session uint64
	at      hlc.Timestamp
	rows    int16 // changed by its only writing statement, -1 if unknown
}

// countMax is the greatest number of rows that the flags of a record can hold.
const countMax = 254

// CountFlags returns the flags of a TXN record whose only writing statement changed so many rows.
// Flags of 0 mean that the number is unknown.
func CountFlags(rows int64) uint8 {
	if rows > countMax {
		return 0
	}
	return uint8(rows) + 1
}

// CommitOf reads the header of a record.
func CommitOf(rec wal.Record) Commit {
	c := Commit{session: rec.TxID, at: hlc.Timestamp(rec.Time), rows: -1}
	if rec.Type == wal.TypeTxn {
		c.rows = int16(rec.Flags) - 1
	}
	return c
}

// reset forgets all commits up to a timestamp.
func (r *recent) reset(to hlc.Timestamp) {
	*r = recent{since: to, newerSince: to, older: map[uint64]Commit{}, newer: map[uint64]Commit{}}
}

// after returns a session's commit above ts, with at 0 if there is none. known is false if one may
// have been forgotten.
func (r *recent) after(session uint64, ts hlc.Timestamp) (c Commit, known bool) {
	c, ok := r.newer[session]
	if !ok {
		c = r.older[session]
	}
	if c.at > ts {
		return c, true
	}
	return Commit{rows: -1}, ts >= r.since
}

// ApplyCommitLocked takes an applied commit. Commits come in timestamp order.
func (t *Table) ApplyCommitLocked(c Commit) {
	if c.session == 0 {
		return
	}
	r := &t.recent
	if len(r.newer) >= recentMax {
		r.older, r.since = r.newer, r.newerSince
		r.newer, r.newerSince = map[uint64]Commit{}, c.at-1
	}
	r.newer[c.session] = c
}

// LogCommit is Pipeline.Commit for the transaction of the session h.TxID. It refuses a session that
// SessionOutcome has fenced.
func (t *Table) LogCommit(ctx context.Context, h commit.Header, build commit.Build, release func()) (hlc.Timestamp, error) {
	return t.o.Pipeline.Commit(ctx, h, func(ts hlc.Timestamp) ([]byte, error) {
		if _, fenced := t.fenced[h.TxID]; fenced {
			return nil, types.Errorf("40001", "could not commit: the router has abandoned this connection")
		}
		return build(ts)
	}, release)
}

// SessionOutcome reports whether a session whose connection a router has lost committed above a
// timestamp. It fences the session first, so that Aborted is final.
func (t *Table) SessionOutcome(ctx context.Context, session uint64, after hlc.Timestamp) (twophase.Outcome, error) {
	t.o.Mu.Lock()
	t.fenced[session] = struct{}{}
	t.o.Mu.Unlock()
	var c Commit
	var known bool
	var term uint32
	err := t.o.Pipeline.Wait(ctx, func() (bool, error) {
		if term = t.o.Pipeline.TermLocked(); !t.o.Pipeline.LeadingLocked() {
			return false, commit.NotPrimary()
		}
		c, known = t.recent.after(session, after)
		return !t.o.Pipeline.CommittingLocked(session), nil
	})
	switch {
	case err != nil:
		return twophase.Outcome{}, err
	case c.at > 0:
		return twophase.Outcome{State: twophase.Committed, Time: c.at}, nil
	case !known:
		return twophase.Outcome{State: twophase.Undecided}, nil
	}
	return twophase.Outcome{State: twophase.Aborted}, t.o.Pipeline.ServingIn(term)
}

// SessionRows returns how many rows a session's last commit above a timestamp changed, or -1 if that
// is unknown.
func (t *Table) SessionRows(session uint64, after hlc.Timestamp) int64 {
	t.o.Mu.Lock()
	defer t.o.Mu.Unlock()
	c, _ := t.recent.after(session, after)
	return int64(c.rows)
}
