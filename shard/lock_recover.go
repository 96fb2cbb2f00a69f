package shard

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// recoveredTx is a prepared transaction, with all its parts, whose locks a new primary is reacquiring.
type recoveredTx struct {
	id    txn.ID
	whole map[catalog.StorageID]struct{} // tables that it has locked exclusively, and so needs no row locks in
}

// relock reacquires the locks of unresolved prepared transactions on a new primary, before it serves: first table
// locks, then those of written rows, then those of rows that were only locked. Orphaned parts, those of a large
// transaction that the old primary did not log to the end, come last. A conflict on their rows is ignored: such
// parts lack their table locks, so a later transaction that locked a whole table can have written the same rows.
func (s *Shard) relock(ctx context.Context) error {
	owners := map[string]*recoveredTx{}
	var locking []string // the gids that hold locks besides those of their writes
	err := s.store().Prepared(func(p storage.Prepared) error {
		o := owners[record.WholeGID(p.GID)]
		if o == nil {
			o = &recoveredTx{txn.ID(s.txids.Add(1)), map[catalog.StorageID]struct{}{}}
			owners[record.WholeGID(p.GID)] = o
		}
		s.txns.Relock(p, o.id)
		restoreGuard(s.locks.Guards(), o.id, p)
		if len(p.Locks) > 0 {
			locking = append(locking, p.GID)
		}
		return s.relockTables(ctx, o, p)
	})
	if err != nil || seeded("T15 a primary takes the locks of what is prepared") {
		return err
	}
	var orphans []string
	err = s.store().Prepared(func(p storage.Prepared) error {
		if s.txns.Orphaned(p.GID) {
			orphans = append(orphans, p.GID)
		} else if err := s.relockRows(ctx, owners[record.WholeGID(p.GID)], p); err != nil {
			return fmt.Errorf("lock a row that %q has written: %w", p.GID, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, gid := range locking {
		p, _, err := s.store().PreparedAs(gid)
		if err != nil {
			return err
		}
		o := owners[record.WholeGID(gid)]
		for _, l := range p.Locks {
			if _, table := tablecodec.TableOfLock(l.Key); table || l.Key[0] == guardTag || o.covers(l.Key) {
				continue
			}
			if _, err := s.reacquire(ctx, o, gid, l); err != nil {
				return err
			}
		}
	}
	for _, gid := range orphans {
		p, _, err := s.store().PreparedAs(gid)
		if err == nil {
			err = s.relockRows(ctx, owners[record.WholeGID(gid)], p)
		}
		if err != nil && types.CodeOf(err) != "55P03" {
			return err
		}
	}
	return nil
}

// covers reports whether key is that of a row in a table that the transaction has locked exclusively.
func (o *recoveredTx) covers(key []byte) bool {
	table, row := tableOfRow(key)
	_, whole := o.whole[table]
	return row && whole
}

// tableOfRow returns the storage id in a row key, and false for any other key.
func tableOfRow(key []byte) (catalog.StorageID, bool) {
	if len(key) < tablecodec.UnitPrefixBytes || key[0] != tablecodec.RowTag {
		return 0, false
	}
	return tablecodec.TableOfRowKey(key), true
}

// relockTables reacquires the table locks of a prepared transaction or part.
func (s *Shard) relockTables(ctx context.Context, o *recoveredTx, p storage.Prepared) error {
	for _, l := range p.Locks {
		table, ok := tablecodec.TableOfLock(l.Key)
		if !ok {
			continue
		}
		taken, err := s.reacquire(ctx, o, p.GID, l)
		if err != nil {
			return err
		}
		if taken && txn.Mode(l.Strength).Table() >= tablelock.Exclusive {
			o.whole[table] = struct{}{}
		}
	}
	return nil
}

// relockRows reacquires the locks of the rows that a prepared transaction or part has written, in their
// original modes, so no two transactions conflict. Many sorted keys are locked as one run, which takes less
// memory. Index entries and events are never locked.
func (s *Shard) relockRows(ctx context.Context, o *recoveredTx, p storage.Prepared) error {
	weaker := map[string]txn.Mode{}
	for _, l := range p.Locks {
		weaker[string(l.Key)] = txn.Mode(l.Strength)
	}
	var alone []string
	for _, k := range p.Keys {
		if k[0] == tablecodec.IndexTag || k[0] == tablecodec.EventPrefix[0] || o.covers(k) {
			continue
		}
		mode, ok := weaker[string(k)]
		if !ok || mode == txn.Update {
			alone = append(alone, string(k))
		} else if err := s.locks.Acquire(ctx, o.id, string(k), mode, txn.NoWait, 0); err != nil {
			return err
		}
	}
	if len(alone) >= manyRows && slices.IsSorted(alone) {
		if ok, err := s.locks.AcquireRun(o.id, alone); ok || err != nil {
			return err
		}
	}
	for _, k := range alone {
		if err := s.locks.Acquire(ctx, o.id, k, txn.Update, txn.NoWait, 0); err != nil {
			return err
		}
	}
	return nil
}

// reacquire reacquires one logged lock of a prepared transaction, other than those of its writes. If another
// transaction holds it, it logs a warning and returns false.
func (s *Shard) reacquire(ctx context.Context, o *recoveredTx, gid string, l storage.Lock) (taken bool, err error) {
	err = s.locks.Acquire(ctx, o.id, string(l.Key), txn.Mode(l.Strength), txn.NoWait, 0)
	if types.CodeOf(err) != "55P03" {
		return err == nil, err
	}
	// Leave it to the other holder: that is better than a shard that no node can lead.
	s.logger.Warn("a prepared transaction lost a lock that it had not written under",
		"shard", s.opts.ID, "gid", gid, "key", fmt.Sprintf("%x", l.Key))
	return false, nil
}
