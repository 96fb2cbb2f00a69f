package shard

import (
	"context"
	"math"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/txntable"
	"github.com/heliosdb/helios/twophase"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// Outcome tells what became of a distributed transaction that this shard owns, to a
// reader at timestamp at. Undecided is a promise: it will not commit at or below at. A
// commit record in flight is waited for.
func (s *Shard) Outcome(ctx context.Context, gid string, at hlc.Timestamp) (twophase.Outcome, error) {
	return s.txns.Outcome(ctx, gid, at)
}

// Decide gives the outcome of a transaction that this shard owns, and makes it aborted
// if nothing is logged of it: only a record in the owner's log aborts a transaction that
// is prepared elsewhere. Undecided is the answer while its client or its router has yet to
// decide.
func (s *Shard) Decide(ctx context.Context, gid string) (twophase.Outcome, error) {
	return s.txns.Decide(ctx, gid)
}

// Abandon is Decide for the router itself, which is done with the transaction.
func (s *Shard) Abandon(ctx context.Context, gid string) (twophase.Outcome, error) {
	return s.txns.Abandon(ctx, gid)
}

// ForgetDecisions drops decisions that nobody will ask about any more.
func (s *Shard) ForgetDecisions(ctx context.Context, gids []string) error {
	return s.txns.Forget(ctx, gids)
}

// ResolvePrepared commits or rolls back a prepared transaction with all its parts; 42704 if
// there is none.
func (s *Shard) ResolvePrepared(ctx context.Context, gid string, o twophase.Outcome) error {
	return s.txns.Resolve(ctx, gid, o)
}

// Heard notes that every participant knows a decision. An aborted transaction is forgotten
// at the next occasion; a committed one only when no snapshot at or above its timestamp
// can meet an intent of it any more, anywhere (T13).
func (s *Shard) Heard(gids []string) {
	s.txns.Delivered(gids)
}

// StillRunning notes that a router is at work on transactions, named without their owners:
// none is taken for abandoned for a while.
func (s *Shard) StillRunning(gids []string) {
	s.txns.StillRunning(gids)
}

// SessionOutcome tells whether a session that a router has lost committed a transaction
// above a timestamp: the last one that the router had heard of it. If not, it never will.
func (s *Shard) SessionOutcome(ctx context.Context, session uint64, after hlc.Timestamp) (twophase.Outcome, error) {
	return s.txns.SessionOutcome(ctx, session, after)
}

// forgettable returns the greatest commit timestamp below every snapshot that a router or standby
// holds or may still open. Such readers began after the commit was resolved everywhere. mu is held.
func (s *Shard) forgettable() hlc.Timestamp {
	newest := hlc.At(s.clock.Last().Millis()-horizonBehind, math.MaxUint16)
	for _, held := range s.mu.holds {
		newest = min(newest, held.oldest-1)
	}
	return newest
}

// decidedWait bounds the outcome lookup of NOWAIT and SKIP LOCKED.
const decidedWait = time.Second

// resolveDecided ends here those of some prepared transactions that routers have decided, and tells
// whether there were any. It asks for each once.
func (t *Tx) resolveDecided(ctx context.Context, ids []txn.ID) (ended bool, err error) {
	s := t.e.Shard
	for _, p := range s.txns.Holding(ids) {
		if _, asked := t.held[p]; asked {
			continue
		}
		wait, cancel := context.WithTimeout(ctx, decidedWait)
		o, err := s.txns.Lookup(wait, p, 0)
		cancel()
		if err != nil || o.State == twophase.Undecided { // held, as far as can be told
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

// noteHeld keeps the transaction from asking again for the outcome of a lock's holder.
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
		b := t.tx.Batch(true)
		t.logGuard(b)
		p.Batch = b.Encode()
	}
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
		return t.mayCommit()
	})
}

// maxGID bounds a gid: the name that a client gives has at most 199 bytes, escaped.
const maxGID = 1024
