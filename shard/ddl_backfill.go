package shard

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/threshold"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/txn"
	"github.com/heliosdb/helios/types"
)

// An index is filled while others write, in parts, each a transaction of its own. Whoever
// began to write before the index was in the catalog is waited for; all others keep their
// rows' entries themselves. A part takes the locks of its rows, and of the values of a unique
// index, only where they are free: where one is not it ends, and the next part begins there.
// So no writer waits for longer than a part's commit, and none can be in a deadlock with it.

// fillPartRows is how many rows are a part.
var fillPartRows = threshold.Of("shard.fillPartRows", 512, 4, 64)

// errIndexDropped tells that the index went while it was filled.
var errIndexDropped = types.Errorf("42704", "the index was dropped while it was built")

// backfillPart writes the entries of an index for the rows from a key on (nil: the first), and
// tells where to go on: nil after the last. 23505 when a unique one would have two.
func (t *Tx) backfillPart(ctx context.Context, index types.OID, from []byte) (next []byte, err error) {
	rel, err := t.e.awaitIndexedTable(ctx, index)
	if err != nil {
		return nil, err
	}
	progress := t.e.builds.begin(rel, index)
	defer func() { t.e.builds.end(index, next != nil && err == nil) }()
	prefix := tablecodec.TablePrefix(rel.StorageID())
	if len(from) == 0 {
		from = prefix
		t.e.builds.setWait(index, writersWait{t.tx.ID, t.e.locks.Writers(string(tablecodec.TableLock(rel.StorageID()))), time.Now()})
		if err := t.e.WaitWriters(ctx, rel.OID); err != nil {
			return nil, err
		}
		t.e.builds.setWait(index, writersWait{})
	}
	if err := t.tx.Lock(ctx, tablecodec.TableLock(rel.StorageID()), txn.KeyShare, txn.Skip, 0); err != nil {
		return from, ignoreSkipped(err) // somebody writes the whole table: it is not free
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
	fill, err := s.backfillFunc(ctx, tb, index)
	if err != nil || fill == nil {
		return nil, err
	}
	it := s.view().Scan(from, tablecodec.PrefixEnd(prefix), false)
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

// backfillFunc gives what writes the entry of a row: in the index or, when that has them, in its key
// table; nil for nothing.
func (s *source) backfillFunc(ctx context.Context, tb *table, index types.OID) (func(context.Context, []byte) (bool, error), error) {
	if x, ok := tb.Rel.IndexByOID(index); ok && x.GlobalFilling {
		f, err := s.newGlobalBackfill(ctx, tb, x)
		if err != nil {
			return nil, err
		}
		return f.fill, nil
	}
	x := tb.Index(index)
	if x == nil || x.IsVector() { // a build fills it
		return nil, nil
	}
	return func(ctx context.Context, key []byte) (bool, error) { return s.backfillRow(ctx, tb, x, key) }, nil
}

// tryLockRow locks a row against changes and reads it as it is now: nil if it is gone, or not free.
func (s *source) tryLockRow(ctx context.Context, tb *table, key []byte) (row types.Row, free bool, err error) {
	if err := s.t.tx.Lock(ctx, key, txn.Share, txn.Skip, 0); err != nil {
		return nil, false, ignoreSkipped(err)
	}
	value, ok, err := s.t.tx.Newest(key)
	if err != nil || !ok {
		return nil, err == nil, err
	}
	if row, err = tb.Decode(value, nil); err != nil && !s.e.ownsUnit(tb, tablecodec.UnitOfRowKey(key)) {
		return nil, true, nil // see eachRow
	}
	return row, err == nil, err
}

// awaitIndexedTable finds the table of an index, which a router may have heard of before this shard.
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

// backfillRow writes the entry of one row as it is now; free is false when another transaction
// has the row or its value.
func (s *source) backfillRow(ctx context.Context, tb *table, x *tablecodec.Index, key []byte) (free bool, err error) {
	row, free, err := s.tryLockRow(ctx, tb, key)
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

// ignoreSkipped passes over that a lock is not free.
func ignoreSkipped(err error) error {
	if errors.Is(err, txn.ErrSkipped) {
		return nil
	}
	return err
}

// setValid puts an index into use whose entries are complete.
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

// FillIndex fills an index while others write, and puts it into use.
func (e *Engine) FillIndex(ctx context.Context, info *session.Info, index types.OID) error {
	part := func(f func(*Tx) error) error {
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
		err := part(func(t *Tx) (err error) {
			from, err = t.backfillPart(ctx, index, before)
			return err
		})
		if err != nil {
			return sqlError(err)
		}
		if err := pauseIfBlocked(ctx, before, from); err != nil {
			return err
		}
	}
	return sqlError(part(func(t *Tx) error { return t.setValid(ctx, index) }))
}

// pauseIfBlocked waits a little for whoever has the row that a part began and ended at.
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

// indexFunctions let a router fill an index on all shards, and lock a table of any database.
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
			next, err := t.backfillPart(ctx, types.OID(a[0].AsInt()), a[1].AsBytes())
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
