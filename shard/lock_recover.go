package shard

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// recoveredTx is a prepared transaction, with all its parts, whose locks are being taken again.
type recoveredTx struct {
	id    txn.ID
	rows  map[catalog.StorageID]int      // how many it has written, by table
	whole map[catalog.StorageID]struct{} // tables that it has for itself: one lock stands for all of a row
}

// relock takes the locks of unresolved prepared transactions before anyone else can: first those
// of tables, then those of the rows that they wrote, then those of rows that they only locked.
// The rows of orphaned parts come last and may fail: those lack their table locks, so a later transaction
// that locked a whole table can have the same rows.
func (s *Shard) relock(ctx context.Context) error {
	owners := map[string]*recoveredTx{}
	var locking []string // the names of what holds locks beside those of its writes
	err := s.store().Prepared(func(p storage.Prepared) error {
		o := owners[record.WholeGID(p.GID)]
		if o == nil {
			o = &recoveredTx{txn.ID(s.txids.Add(1)), map[catalog.StorageID]int{}, map[catalog.StorageID]struct{}{}}
			owners[record.WholeGID(p.GID)] = o
		}
		s.txns.Relock(p, o.id)
		restoreGuard(s.locks.Guards(), o.id, p)
		for _, k := range p.Keys {
			if table, ok := tableOfRow(k); ok {
				o.rows[table]++
			}
		}
		if len(p.Locks) > 0 {
			locking = append(locking, p.GID)
		}
		return s.relockTables(ctx, o, p)
	})
	if err != nil || seeded("T15 a primary takes the locks of what is prepared") {
		return err
	}
	for _, o := range owners {
		if err := s.escalateRecovered(ctx, o); err != nil {
			return err
		}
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

// covers tells whether the lock of a table stands for that of a row.
func (o *recoveredTx) covers(key []byte) bool {
	table, row := tableOfRow(key)
	_, whole := o.whole[table]
	return row && whole
}

// tableOfRow reads the table out of a key; false for one that is no row's.
func tableOfRow(key []byte) (catalog.StorageID, bool) {
	if len(key) < tablecodec.UnitPrefixBytes || key[0] != tablecodec.RowTag {
		return 0, false
	}
	return tablecodec.TableOfRowKey(key), true
}

// relockTables takes the locks of tables that something prepared holds.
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

// escalateRecovered takes a table as a whole where the locks of all its rows would need much memory,
// as Tx.maybeEscalate does. A transaction whose end was under way may have logged its rows and not yet
// the lock that it had for them.
func (s *Shard) escalateRecovered(ctx context.Context, o *recoveredTx) error {
	for table, rows := range o.rows {
		if _, whole := o.whole[table]; whole || rows < s.escalationThreshold() {
			continue
		}
		switch err := s.locks.Acquire(ctx, o.id, string(tablecodec.TableLock(table)), txn.Update, txn.NoWait, 0); {
		case err == nil:
			o.whole[table] = struct{}{}
		case types.CodeOf(err) != "55P03":
			return err
		}
	}
	return nil
}

// relockRows takes the locks of rows that something prepared has written, in the modes that it had
// them: no two have one in common that conflict. Many go as a run, which takes less memory. Nobody
// locks the entries of an index.
func (s *Shard) relockRows(ctx context.Context, o *recoveredTx, p storage.Prepared) error {
	weaker := map[string]txn.Mode{}
	for _, l := range p.Locks {
		weaker[string(l.Key)] = txn.Mode(l.Strength)
	}
	var alone []string
	for _, k := range p.Keys {
		if k[0] == tablecodec.IndexTag || o.covers(k) {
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

// reacquire takes a lock that something prepared holds beside those of its writes.
func (s *Shard) reacquire(ctx context.Context, o *recoveredTx, gid string, l storage.Lock) (taken bool, err error) {
	err = s.locks.Acquire(ctx, o.id, string(l.Key), txn.Mode(l.Strength), txn.NoWait, 0)
	if types.CodeOf(err) != "55P03" {
		return err == nil, err
	}
	// It stays another's: better than a shard that nobody can lead.
	s.logger.Warn("a prepared transaction lost a lock that it had not written under",
		"shard", s.opts.ID, "gid", gid, "key", fmt.Sprintf("%x", l.Key))
	return false, nil
}
