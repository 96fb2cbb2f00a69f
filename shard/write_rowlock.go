package shard

import (
	"bytes"
	"context"
	"errors"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/recheck"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// Lock implements SELECT … FOR UPDATE and its weaker forms for a batch of rows. It returns the rows that it
// locked, omitting those that SKIP LOCKED skips.
func (s *source) Lock(ctx context.Context, _ *exec.Env, n *ir.Lock, rows []types.Row) ([]types.Row, error) {
	mode := map[string]txn.Mode{
		"update": txn.Update, "no key update": txn.NoKeyUpdate, "share": txn.Share, "key share": txn.KeyShare,
	}[n.Strength]
	wait := map[string]txn.Wait{"": txn.Block, "nowait": txn.NoWait, "skip locked": txn.Skip}[n.Wait] | txn.Pass
	out := rows[:0:0]
	defer s.sendReport()
	for _, row := range rows {
		taken := true
		for _, target := range n.Targets {
			err := s.lockTarget(ctx, target, row, mode, wait)
			if errors.Is(err, txn.ErrSkipped) {
				taken = false
				break
			}
			if err != nil {
				return nil, err
			}
		}
		if taken {
			out = append(out, row)
		}
	}
	return out, nil
}

func (s *source) lockTarget(ctx context.Context, target ir.LockTarget, row types.Row, mode txn.Mode, wait txn.Wait) error {
	t, err := s.beginWriteIn(ctx, target.Rel, txn.OfTable(tablelock.RowShare))
	if err != nil {
		return err
	}
	unit := uint32(0)
	if target.Slot >= 0 {
		if row[target.Slot].IsNull() { // the null side of an outer join
			return nil
		}
		unit = uint32(row[target.Slot].AsInt())
	}
	if err := s.registerWrite(ctx, t, t.Unit(unit)); err != nil {
		return err
	}
	key := tablecodec.UnitPrefix(target.Rel.StorageID(), unit)
	for i, k := range target.Rel.PrimaryKey.Keys {
		key = types.AppendKey(key, row[target.Key[i]], k.Desc, k.NullsFirst)
	}
	fate, err := s.fateOf(t, key, false, s.lockKey(ctx, t, key, mode, wait))
	if err == nil {
		err = s.checkUnitStayed(t, unit)
	}
	if err == nil && fate == recheck.Pass { // a held row is returned, so that a LIMIT ends the run where it would have
		return txn.ErrSkipped
	}
	return err
}

// lockKey locks a row for a locking clause, and fails if it has changed in a way that the mode forbids.
func (s *source) lockKey(ctx context.Context, t *table, key []byte, mode txn.Mode, wait txn.Wait) error {
	if mode != txn.KeyShare {
		return s.lockUnchanged(ctx, key, mode, wait)
	}
	if err := s.t.lock(ctx, key, mode, wait, 0); err != nil {
		return err
	}
	if same, err := s.keysUnchanged(t, key); same || err != nil {
		return err
	}
	return s.t.lock(ctx, key, mode, wait, s.t.conflictAt(s.r))
}

// lockUnchanged locks a row, and fails if it has changed since the snapshot. Under READ COMMITTED, SKIP
// LOCKED skips such a row instead of restarting, because its writer held the lock during the statement.
func (s *source) lockUnchanged(ctx context.Context, key []byte, mode txn.Mode, wait txn.Wait) error {
	if wait&^txn.Pass != txn.Skip || mode < txn.NoKeyUpdate || s.t.repeatable(s.m) || s.m.fixed() {
		return s.t.lock(ctx, key, mode, wait, s.t.conflictAt(s.r))
	}
	mark := s.t.tx.LockMark()
	err := s.t.lock(ctx, key, mode, wait, s.t.conflictAt(s.r))
	if _, changed := errors.AsType[*txn.NewerError](err); changed {
		s.t.tx.Unlock(mark)
		return txn.ErrSkipped
	}
	return err
}

// keysUnchanged reports whether the newest version of a locked row has the same keys as the version that the
// statement sees, whatever else has changed.
func (s *source) keysUnchanged(t *table, key []byte) (bool, error) {
	layout := t.SummariesOfKeys()
	value, ok, err := s.t.tx.NewestSummary(key, layout)
	if err != nil || !ok {
		return false, err
	}
	seen, ok, err := s.view().Summaries(layout).Get(key)
	if err != nil || !ok || bytes.Equal(value, seen.Value) {
		return ok, err
	}
	now, err := t.Decode(value, nil)
	if err != nil {
		return false, err
	}
	then, err := t.Decode(seen.Value, nil)
	return err == nil && t.SameKeys(now, then), err
}
