package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/types"
)

// sharedSnapshot is the snapshot of a statement, for the queries of the STABLE routines that it calls. It implements
// exec.Taken.
type sharedSnapshot struct {
	caller *readSnapshot
	start  txn.Mark          // where the statement's own writes begin, which the routines do not see
	pin    *storage.Snapshot // keeps the row versions, also once the caller has ended
}

func share(r *readSnapshot, start txn.Mark) *sharedSnapshot {
	return &sharedSnapshot{caller: r, start: start, pin: r.s.store().Snapshot(r.at, skipIntents)}
}

func (s *sharedSnapshot) Release() { s.pin.Close() }

// open opens the snapshot for a query of a routine.
func (s *sharedSnapshot) open(ctx context.Context) (*readSnapshot, error) {
	c := s.caller
	r := &readSnapshot{s: c.s, at: c.at, seen: c.seen, fixed: c.fixed, ctx: ctx, shared: s}
	r.silent, r.chosen, r.waiting = c.silent, c.chosen, c.waiting
	return r.open()
}

// passOn handles a restart that a query of a routine needs. It cannot restart by itself, so the calling statement
// does, if that is still running.
func (s *sharedSnapshot) passOn(restart error) error {
	if restart == nil {
		return nil
	}
	c := s.caller
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return types.Errorf("40001", "could not serialize access: a newer row version was found while a function ran").
			WithHint("Run the transaction again.")
	}
	c.mu.decided = max(c.mu.decided, shardproto.TimestampOf(restart))
	return nil
}
