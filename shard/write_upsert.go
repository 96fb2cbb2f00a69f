package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/types"
)

// upsert runs INSERT … ON CONFLICT for one row. It returns the row as written, or nil if the existing row
// stays unchanged.
func (s *source) upsert(ctx context.Context, t *table, o *ir.OnConflict, row types.Row, conflict exec.Conflict) (types.Row, error) {
	key, err := s.lockArbiters(ctx, t, o, row)
	if err != nil {
		return nil, err
	}
	if key != nil {
		s.m.reads.Key(key)
	}
	if !o.DoUpdate {
		if key != nil {
			return nil, s.checkConflictVisible(key)
		}
		return row, s.insert(ctx, t, row)
	}
	if key == nil && s.holding.outdated() && !t.Rel.Hidden { // the arbiters' values stay locked
		return nil, nil
	} else if key == nil {
		return row, s.insert(ctx, t, row)
	}
	mode := txn.Update
	if o.KeepsKeys(t.Rel) {
		mode = txn.NoKeyUpdate
	}
	locked := s.t.tx.Lock(ctx, key, mode, txn.Block|txn.Pass, s.t.conflictAt(s.r))
	if fate, err := s.fateOf(t, key, true, locked); err != nil || fate != recheck.Take {
		return nil, err
	}
	own, err := s.before.Changed(key)
	if err != nil {
		return nil, err
	}
	value, ok, err := s.t.tx.Newest(key)
	if err != nil {
		return nil, err
	}
	if !ok { // deleted while we waited
		return row, s.insert(ctx, t, row)
	}
	old, err := t.Decode(value, nil)
	if err != nil {
		return nil, err
	}
	next, err := conflict(old, row, own)
	if err != nil || next == nil {
		return nil, err
	}
	_, err = s.replace(ctx, t, key, old, next)
	return next, err
}

// checkConflictVisible verifies, at a transaction-wide snapshot, that the conflicting row of ON CONFLICT DO
// NOTHING is unchanged since that snapshot. Otherwise the transaction would skip an insert because of a row
// that it cannot see.
func (s *source) checkConflictVisible(key []byte) error {
	if !s.m.fixed() && !s.t.repeatable(s.m) {
		return nil
	}
	return s.t.tx.Unchanged(key, s.t.conflictAt(s.r))
}

// lockArbiters returns the key of the row with which an insert would conflict on one of the arbiter indexes,
// or nil. Without a conflict, the arbiters' values stay locked for the insert. With one they are released,
// except in a reference table.
func (s *source) lockArbiters(ctx context.Context, t *table, o *ir.OnConflict, row types.Row) ([]byte, error) {
	unit, err := s.place(ctx, t, row)
	if err != nil {
		return nil, err
	}
	before := s.t.tx.LockMark()
	key, err := s.findConflict(ctx, t, o, unit, row)
	if key != nil && err == nil && t.Placer.Spread() {
		s.t.tx.Unlock(before)
	}
	return key, err
}

// findConflict checks the primary key and each unique index that is an arbiter, and returns the key of the
// first conflicting row, or nil.
func (s *source) findConflict(ctx context.Context, t *table, o *ir.OnConflict, unit uint32, row types.Row) ([]byte, error) {
	arbiter := func(oid types.OID) bool {
		return len(o.Arbiters) == 0 || slices.ContainsFunc(o.Arbiters, func(x *catalog.Index) bool { return x.OID == oid })
	}
	if arbiter(t.Rel.PrimaryKey.OID) {
		key := tablecodec.RowKey(t.Rel, unit, row)
		found, err := s.findStableHolder(ctx, t, o, t.KeyLock(key), func(storage.Resolver) ([]byte, error) { return s.findPrimaryKey(t, key) })
		if err != nil || found != nil {
			return found, err
		}
	}
	entries, err := t.SingleEntries(unit, row)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !arbiter(e.Index.OID) || !e.Distinct() {
			continue
		}
		e.Key = nil // the entry of a row with the same primary key counts, too
		other, err := s.findStableHolder(ctx, t, o, e.ValueLock(), func(resolve storage.Resolver) ([]byte, error) {
			return findHolder(ctx, s, t, e, nil, resolve)
		})
		if err != nil {
			return nil, err
		}
		if other != nil {
			key, _, err := e.Index.RowKeyOf(t.Rel.StorageID(), other)
			return key, err
		}
	}
	return nil, nil
}

// findStableHolder returns the key of the row or index entry that holds a primary key or unique value, or nil. look
// searches for that holder, and key is the value's lock, which is taken only if the answer could change. An
// existing holder that nobody is changing is returned without the lock, so that nobody waits for it. So is a row
// that DO UPDATE locks next by that very key. If there is no holder, findStableHolder looks again under the
// exclusive lock.
//
// The lock is tested before the search. A transaction that is acknowledged keeps its lock until searches find its
// writes, so in the other order it could end between the two, and the holder that it has removed would count.
//
// The statement meets a row of a reference table on each shard in turn, and the row must still exist on the last.
// So for such a table an existing holder always gets a shared lock, which keeps the row without blocking other
// upserts of it.
func (s *source) findStableHolder(ctx context.Context, t *table, o *ir.OnConflict, key []byte, look func(storage.Resolver) ([]byte, error)) ([]byte, error) {
	tx := s.t.tx
	changing := s.e.locks.HeldByOther(tx.ID, string(key), txn.KeyShare)
	found, err := look(skipIntents)
	if err != nil {
		return nil, err
	}
	if changing && seeded("a lock is tested before its row is read") {
		changing = s.e.locks.HeldByOther(tx.ID, string(key), txn.KeyShare)
	}
	if found != nil {
		lockedNext := o.DoUpdate && bytes.Equal(found, key)
		if t.Placer.Spread() && (lockedNext || !changing) {
			return found, nil
		}
		before := tx.LockMark()
		if err := tx.Lock(ctx, key, txn.KeyShare, txn.Block|txn.Pass, 0); err != nil {
			return nil, err
		}
		if found, err = look(refusePrepared); found != nil || err != nil {
			return found, err
		}
		tx.Unlock(before) // two transactions that upgrade the lock would deadlock
	}
	if err := tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
		return nil, err
	}
	return look(refusePrepared)
}
