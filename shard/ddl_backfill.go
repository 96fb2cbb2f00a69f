package shard

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// An online backfill fills an index while others write, in parts that are each a transaction. It first waits for
// the writers that began before the index was in the catalog; all later ones maintain their rows' entries
// themselves. A part locks its rows, and the values of a unique index, without waiting: it ends at the first lock
// that another transaction holds, and the next part begins at that row. So no writer waits longer than one part's
// commit, and none can deadlock with the backfill.

// fillPartRows is the most rows in one part of a backfill.
var fillPartRows = threshold.Of("shard.fillPartRows", 512, 4, 64)

// errIndexDropped reports that an index was dropped during its backfill.
var errIndexDropped = types.Errorf("42704", "the index was dropped while it was built")

// backfillStep does the work of a backfill for one key. free is false if another transaction holds a lock that it needs.
type backfillStep func(ctx context.Context, key []byte) (free bool, err error)

// backfillPass returns the prefix of the keys that a backfill visits and its step, which is nil if there is no work.
type backfillPass func(ctx context.Context, s *source, tb *table, index types.OID) (prefix []byte, step backfillStep, err error)

// backfillPart runs one part of a pass of an online backfill, starting at key from (nil for the first part). It
// returns the key at which to continue, or nil at the end, and 23505 if a unique index has duplicates.
func (t *Tx) backfillPart(ctx context.Context, index types.OID, from []byte, pass backfillPass) (next []byte, err error) {
	rel, err := t.e.awaitIndexedTable(ctx, index)
	if err != nil {
		return nil, err
	}
	progress := t.e.builds.begin(rel, index)
	defer func() { t.e.builds.end(index, next != nil && err == nil) }()
	if len(from) == 0 {
		from = tablecodec.TablePrefix(rel.StorageID())
		t.e.builds.setWait(index, writersWait{t.tx.ID, t.e.locks.Writers(string(tablecodec.TableLock(rel.StorageID()))), time.Now()})
		if err := t.e.WaitWriters(ctx, rel.OID); err != nil {
			return nil, err
		}
		t.e.builds.setWait(index, writersWait{})
	}
	if err := t.tx.Lock(ctx, tablecodec.TableLock(rel.StorageID()), txn.KeyShare, txn.Skip, 0); err != nil {
		return from, ignoreSkipped(err) // another transaction has locked the whole table
	}
	tb, err := t.e.table(ctx, t.e.Catalog(), rel)
	if err != nil {
		return nil, err
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return nil, err
	}
	defer s.r.close()
	prefix, fill, err := pass(ctx, s, tb, index)
	if err != nil || fill == nil {
		return nil, err
	}
	if !bytes.HasPrefix(from, prefix) { // the pass begins, or the storage has been replaced
		from = prefix
	}
	it := s.view().Summaries(storage.AnyLayout).Scan(from, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for n := 0; it.Next(); n++ {
		key := slices.Clone(it.Row().Key)
		if n == fillPartRows || n > 0 && t.tx.Bytes() >= int64(bulkRecordBytes) {
			return key, nil
		}
		if free, err := fill(ctx, key); err != nil || !free {
			return key, err
		}
		progress.Done.Add(1)
	}
	return nil, it.Err()
}

// enterAllRows is the backfillPass that enters each row into the local index or into the global unique index.
func enterAllRows(ctx context.Context, s *source, tb *table, index types.OID) ([]byte, backfillStep, error) {
	rows := tablecodec.TablePrefix(tb.Rel.StorageID())
	if x, ok := tb.Rel.IndexByOID(index); ok && x.GlobalFilling {
		f, err := s.newGlobalBackfill(ctx, tb, x)
		if err != nil {
			return nil, nil, err
		}
		return rows, f.fill, nil
	}
	x := tb.Index(index)
	if x == nil || x.IsVector() { // a vector index is built in the background
		return nil, nil, nil
	}
	return rows, func(ctx context.Context, key []byte) (bool, error) { return s.backfillRow(ctx, tb, x, key) }, nil
}

// tryLockRow takes a shared lock on a row without waiting, and returns its newest version, or nil if it is
// gone. free is false if another transaction holds the row. Unless layout is 0, the row may be a summary.
func (s *source) tryLockRow(ctx context.Context, tb *table, key []byte, layout storage.Layout) (row types.Row, free bool, err error) {
	if err := s.t.tx.Lock(ctx, key, txn.Share, txn.Skip, 0); err != nil {
		return nil, false, ignoreSkipped(err)
	}
	value, ok, err := s.t.tx.NewestSummary(key, layout)
	if err != nil || !ok {
		return nil, err == nil, err
	}
	if row, err = tb.Decode(value, nil); err != nil && !s.e.ownsUnit(tb, tablecodec.UnitOfRowKey(key)) {
		return nil, true, nil // see eachRow
	}
	return row, err == nil, err
}

// awaitIndexedTable returns the table of an index. A router may know the index before this shard does, so it
// waits up to ten seconds for the catalog to have it.
func (e *Engine) awaitIndexedTable(ctx context.Context, index types.OID) (rel *catalog.Relation, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, errIndexDropped)
	defer cancel()
	return rel, e.pipeline.Wait(ctx, func() (bool, error) {
		cat := e.catalogs.NewestLocked()
		x, ok := cat.ByOID(index)
		if ok {
			rel, ok = cat.ByOID(x.Parent)
		}
		return ok, nil
	})
}

// backfillRow writes the index entries of a row's newest version. free is false if another transaction has
// locked the row or its unique value.
func (s *source) backfillRow(ctx context.Context, tb *table, x *tablecodec.Index, key []byte) (free bool, err error) {
	row, free, err := s.tryLockRow(ctx, tb, key, x.Summaries)
	if row == nil || err != nil {
		return free, err
	}
	entries, err := tb.AppendEntries(nil, x, tablecodec.UnitOfRowKey(key), row)
	own := s.e.ownsUnit(tb, tablecodec.UnitOfRowKey(key))
	if err != nil && own {
		return false, err
	}
	if len(entries) == 0 {
		return true, nil // see tablecodec.Table.EntriesOfCopy
	}
	if e := entries[0]; own && e.Distinct() {
		if err := s.t.tx.Lock(ctx, e.ValueLock(), txn.Update, txn.Skip, 0); err != nil {
			return false, ignoreSkipped(err)
		}
		other, err := s.findValueHolder(tb, e, nil, func(storage.Intent) (hlc.Timestamp, error) { return 0, txn.ErrSkipped })
		if err != nil {
			return false, ignoreSkipped(err)
		}
		if other != nil {
			return false, exec.DuplicatedKey(tb.Rel, x.Compiled(), row)
		}
	}
	return true, putEntries(s.t.tx, entries)
}

// ignoreSkipped returns nil for txn.ErrSkipped, which means that another transaction holds the lock, and any other
// error unchanged.
func ignoreSkipped(err error) error {
	if errors.Is(err, txn.ErrSkipped) {
		return nil
	}
	return err
}

// setValid marks a backfilled index as complete in the catalog, so that queries can use it.
func (t *Tx) setValid(ctx context.Context, index types.OID) error {
	if err := t.lockCatalog(ctx); err != nil {
		return err
	}
	before := t.Catalog()
	x, ok := before.ByOID(index)
	if !ok {
		return errIndexDropped
	}
	table, _ := before.ByOID(x.Parent)
	next := table.Clone()
	if own, _ := next.IndexByOID(index); own.Filling || own.GlobalFilling {
		own.Filling, own.GlobalFilling = false, false
		edit := catalog.NewEdit(before)
		if err := edit.ReplaceRelation(next); err != nil {
			return err
		}
		return t.alter(ctx, before, ddl.Change{Edit: edit})
	}
	return nil
}

// FillIndex backfills an index without blocking writers, and then marks it as complete.
func (e *Engine) FillIndex(ctx context.Context, info *session.Info, index types.OID) error {
	part := func(t *Tx, from []byte) ([]byte, error) { return t.backfillPart(ctx, index, from, enterAllRows) }
	return runBackfill(ctx, e, info, part, func(t *Tx) error { return t.setValid(ctx, index) })
}

// runBackfill runs the parts of a backfill and then finish, each in a transaction of its own.
func runBackfill(ctx context.Context, e *Engine, info *session.Info, part func(*Tx, []byte) ([]byte, error), finish func(*Tx) error) error {
	commit := func(f func(*Tx) error) error {
		tx, err := e.Begin(ctx, session.TxOptions{Info: info, Implicit: true})
		if err != nil {
			return err
		}
		if err := f(tx.(*Tx)); err != nil {
			return errors.Join(err, tx.Rollback(ctx))
		}
		return tx.Commit(ctx)
	}
	var from []byte
	for first := true; first || from != nil; first = false {
		before := from
		err := commit(func(t *Tx) (err error) {
			from, err = part(t, before)
			return err
		})
		if err != nil {
			return sqlError(err)
		}
		if err := pauseIfBlocked(ctx, before, from); err != nil {
			return err
		}
	}
	return sqlError(commit(finish))
}

// pauseIfBlocked sleeps briefly if a part of a backfill made no progress, to let the holder of its first row
// finish.
func pauseIfBlocked(ctx context.Context, from, next []byte) error {
	if next == nil || !slices.Equal(from, next) {
		return nil
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(5 * time.Millisecond):
		return nil
	}
}

// indexFunctions returns the SQL functions with which a router backfills an index on all shards, and locks a
// table of any database.
func (e *Engine) indexFunctions() []*builtin.Func {
	oid, raw := types.OIDOID, types.ByteaOID
	own := func(c *conn) (*Tx, error) {
		if t := c.tx(); t != nil {
			return t, nil
		}
		return nil, types.Errorf("25P01", "this function needs a transaction")
	}
	return []*builtin.Func{
		function("lock_table", types.VoidOID, []types.OID{oid}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t, err := own(c)
			if err != nil {
				return types.Null, err
			}
			return types.Text(""), t.tx.Lock(ctx, tableLock(t.Catalog(), types.OID(a[0].AsInt())), txn.Update, txn.Block, 0)
		}),
		function("fill_index", raw, []types.OID{oid, raw}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t, err := own(c)
			if err != nil {
				return types.Null, err
			}
			next, err := t.backfillPart(ctx, types.OID(a[0].AsInt()), a[1].AsBytes(), enterAllRows)
			return types.Bytes(next), err
		}),
		function("spread_keys", types.VoidOID, nil, func(ctx context.Context, c *conn, _ []types.Value) (types.Value, error) {
			t, err := own(c)
			if err != nil {
				return types.Null, err
			}
			return types.Text(""), t.createGlobalIndexes(ctx)
		}),
		function("use_index", types.VoidOID, []types.OID{oid}, func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
			t, err := own(c)
			if err != nil {
				return types.Null, err
			}
			return types.Text(""), t.setValid(ctx, types.OID(a[0].AsInt()))
		}),
	}
}
