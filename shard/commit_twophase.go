package shard

import (
	"context"
	"math"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/twophase"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/types"
)

// Outcome returns the outcome of a distributed transaction that this shard coordinates, for a reader at
// timestamp at. Undecided promises that it will not commit at or below at. If its commit record is in flight,
// Outcome waits for it.
func (s *Shard) Outcome(ctx context.Context, gid string, at hlc.Timestamp) (twophase.Outcome, error) {
	return s.txns.Outcome(ctx, gid, at)
}

// Decide returns the outcome of a transaction that this shard coordinates, and aborts it if the log has
// nothing of it. Only a record in the coordinator shard's log can abort a transaction that is prepared
// elsewhere. The result is Undecided while the transaction's client or router has yet to decide.
func (s *Shard) Decide(ctx context.Context, gid string) (twophase.Outcome, error) {
	return s.txns.Decide(ctx, gid)
}

// Abandon is Decide for the transaction's own router, which will not commit it. Unlike Decide, it aborts the
// transaction even if that still counts as running.
func (s *Shard) Abandon(ctx context.Context, gid string) (twophase.Outcome, error) {
	return s.txns.Abandon(ctx, gid)
}

// ForgetDecisions removes logged decisions that no participant or reader will ask about again.
func (s *Shard) ForgetDecisions(ctx context.Context, gids []string) error {
	return s.txns.Forget(ctx, gids)
}

// ResolvePrepared commits or rolls back a prepared transaction with all its parts. It returns 42704 if there
// is none.
func (s *Shard) ResolvePrepared(ctx context.Context, gid string, o twophase.Outcome) error {
	return s.txns.Resolve(ctx, gid, o)
}

// Heard records that every participant knows the decisions of these transactions. An aborted one is forgotten
// at the next opportunity. A committed one is forgotten only when no snapshot at or above its timestamp, on
// any shard, can still meet one of its intents (T13).
func (s *Shard) Heard(gids []string) {
	s.txns.Delivered(gids)
}

// StillRunning records that a router is still working on these transactions, so that they are not treated as
// abandoned for txntable.AbandonedAfter. Each is named as by twophase.GID.Transaction: a gid without its
// coordinator shard.
func (s *Shard) StillRunning(gids []string) {
	s.txns.StillRunning(gids)
}

// SessionOutcome tells a router that has lost a session's connection whether the session committed a transaction
// above after, the last timestamp that the router received from it. Aborted means that it has not and never will.
// Undecided means that the shard does not remember that far back.
func (s *Shard) SessionOutcome(ctx context.Context, session uint64, after hlc.Timestamp) (twophase.Outcome, error) {
	return s.txns.SessionOutcome(ctx, session, after)
}

// forgettable returns the timestamp up to which commit decisions may be forgotten: it is below every snapshot
// that a router or standby holds or may still open. Such readers began after the commit was resolved
// everywhere. mu must be held.
func (s *Shard) forgettable() hlc.Timestamp {
	newest := hlc.At(s.clock.Last().Millis()-horizonBehind, math.MaxUint16)
	for _, held := range s.mu.holds {
		newest = min(newest, held.oldest-1)
	}
	return newest
}

// decidedWait bounds the lookup of a prepared transaction's outcome where the caller must not block for long: in
// NOWAIT and SKIP LOCKED, and in the commit-time checks of SERIALIZABLE and DDL.
const decidedWait = time.Second

// resolveDecided looks up the outcomes of the prepared transactions among the lock holders ids, resolves those that
// are decided, and reports whether it found any decided. If a holder is undecided or its lookup fails, t does not
// ask about it again.
func (t *Tx) resolveDecided(ctx context.Context, ids []txn.ID) (ended bool, err error) {
	s := t.e.Shard
	for _, p := range s.txns.Holding(ids) {
		if _, asked := t.held[p]; asked {
			continue
		}
		wait, cancel := context.WithTimeout(ctx, decidedWait)
		o, err := s.txns.Lookup(wait, p, 0)
		cancel()
		if err != nil || o.State == twophase.Undecided { // treat the lock as held
			t.noteHeld(p)
			continue
		}
		if err := s.ResolvePrepared(ctx, record.WholeGID(p.GID), o); err != nil && types.CodeOf(err) != "42704" {
			return false, err
		}
		ended = true
	}
	return ended, nil
}

// noteHeld records that a prepared lock holder is undecided, so that the transaction does not ask for its
// outcome again.
func (t *Tx) noteHeld(p txntable.Preparation) {
	if t.held == nil {
		t.held = map[txntable.Preparation]struct{}{}
	}
	t.held[p] = struct{}{}
}

// logPrepare logs the transaction as prepared and returns its prepare timestamp. Its locks stay
// until it is resolved.
func (t *Tx) logPrepare(ctx context.Context, gid string) (hlc.Timestamp, error) {
	if len(gid) > maxGID {
		return 0, types.Errorf("22023", "transaction identifier %q is too long", gid)
	}
	p := record.Prepared{GID: gid, TxID: uint64(t.tx.ID)}
	if t.partSize > 0 { // the rest is prepared in parts
		b, err := t.catalogWrites()
		if err != nil {
			return 0, err
		}
		p.Batch = b.Encode()
	} else {
		b := t.patches.of(t.e.store(), t.tx.Batch(true))
		t.logGuard(b)
		p.Batch = b.Encode()
	}
	t.c.lease.Await(ctx)
	return t.e.txns.Prepare(ctx, p, func(named bool) error {
		if t.partSize == 0 { // else logParts has claimed the GID
			if err := t.e.txns.UnusedLocked(gid); err != nil {
				return err
			}
		}
		if err := t.e.mu.roster.mayPrepare(gid, named); err != nil {
			if !named {
				err = t.staleMapError(err)
			}
			return err
		}
		return t.mayDecide()
	})
}

// maxGID bounds the length of a gid. It fits a client's transaction name of up to 199 bytes after escaping.
const maxGID = 1024
