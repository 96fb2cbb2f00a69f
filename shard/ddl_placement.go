package shard

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// transitionFunctions returns the SQL functions for online placement changes and range operations. Lists of
// rows are arrays of bytea, each element a stored row.
func transitionFunctions(e *Engine) []*builtin.Func {
	oid, raw, list := types.OIDOID, types.ByteaOID, types.ArrayOf(types.ByteaOID)
	return []*builtin.Func{
		primaryQuery("reslot", types.Int4OID, nil, func(ctx context.Context, c *conn, _ []types.Value) (types.Value, error) {
			return types.Int(int64(e.opts.Slots)), reslot(ctx, e, c.info)
		}),
		txFunction("defer_reslot", types.VoidOID, nil, deferReslot),
		txFunction("placement_step", types.VoidOID, []types.OID{types.TextOID, types.Int8OID}, placementStep),
		txFunction("write_shadow", types.VoidOID, []types.OID{oid, list, types.BoolOID}, writeShadow),
		txFunction("walk_rows", list, []types.OID{oid, types.Int8OID, raw, types.Int8OID, types.BoolOID, types.BoolOID}, walkRows),
		txFunction("walk_rows", list, []types.OID{oid, types.Int8OID, raw, types.Int8OID, types.BoolOID, types.BoolOID, types.BoolOID}, walkRows),
		txFunction("keep_write_times", types.VoidOID, []types.OID{oid, list}, keepWriteTimes),
		txFunction("refresh_held", types.BoolOID, []types.OID{types.Int8OID}, refreshHeld),
		txFunction("rehome_rows", list, []types.OID{oid, list, types.BoolOID}, rehomeRows),
		txFunction("receive_rows", types.VoidOID, []types.OID{oid, list}, receiveRows),
		function("cell_for", types.Int4OID, []types.OID{oid, types.VectorOID}, func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
			cell, err := cellFor(ctx, e, a[0], a[1])
			return types.Int(int64(cell)), err
		}),
		txFunction("begin_exchange", types.VoidOID, []types.OID{oid, oid}, beginExchange),
		txFunction("exchange_rows", raw, []types.OID{raw}, exchangeRows),
		txFunction("end_exchange", types.VoidOID, nil, endExchange),
	}
}

// placementStep implements helios.placement_step(step, ownership version). It applies a ddl.Step of an online
// placement change in the caller's transaction.
func placementStep(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	var step ddl.Step
	if err := json.Unmarshal([]byte(a[0].AsText()), &step); err != nil {
		return types.Null, types.Errorf("22023", "invalid placement step: %w", err)
	}
	if err := t.lockCatalog(ctx); err != nil {
		return types.Null, err
	}
	before := t.Catalog()
	change, err := ddl.ApplyStep(before, step, ddl.Env{Bind: binder.Env{Functions: t.e.Functions(), Builtin: &builtin.Context{}}})
	if err != nil {
		return types.Null, err
	}
	t.defining = routedBy(uint64(a[1].AsInt()))
	return types.Text(""), t.alter(ctx, before, change)
}

// tableToWrite locks a table against DDL and returns it with a source that has no snapshot.
func tableToWrite(ctx context.Context, t *Tx, oid types.Value) (*source, *table, error) {
	rel, ok := t.Catalog().ByOID(types.OID(oid.AsInt()))
	if !ok || rel.Kind != catalog.KindTable || rel.Virtual {
		return nil, nil, types.Errorf("42P01", "table with OID %d does not exist", oid.AsInt())
	}
	s := &source{e: t.e, t: t}
	tb, err := s.beginWrite(ctx, rel)
	return s, tb, err
}

// writeShadow implements helios.write_shadow(table, rows, remove), which writes or deletes rows of the shadow
// table of an online placement change. It works on the newest rows under their locks, and not at a snapshot:
// a writer must replace a row that was copied after its snapshot. It checks no constraints, because the
// source table has.
func writeShadow(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	s, tb, err := tableToWrite(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	if !tb.Rel.Hidden {
		return types.Null, types.Errorf("42809", "%q is not a shadow table", tb.Rel.Name)
	}
	if err := t.admitWrite(); err != nil {
		return types.Null, err
	}
	for _, stored := range a[1].AsArray().Elems {
		row, err := tb.Decode(stored.AsBytes(), nil)
		if err != nil {
			return types.Null, err
		}
		if err := s.writeShadowRow(ctx, tb, row, a[2].AsBool()); err != nil {
			return types.Null, err
		}
	}
	return types.Text(""), nil
}

func (s *source) writeShadowRow(ctx context.Context, tb *table, row types.Row, remove bool) error {
	unit, err := s.place(ctx, tb, row)
	if err != nil {
		return err
	}
	key := tablecodec.RowKey(tb.Rel, unit, row)
	if err := s.t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
		return err
	}
	if err := s.erase(tb, key); err != nil || remove {
		return err
	}
	entries, err := tb.Entries(unit, row)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := s.putEntry(ctx, e, row); err != nil {
			return err
		}
	}
	return s.t.tx.Put(key, tb.Encode(row))
}

// erase deletes the newest version of a locked row, if there is one, with its index entries.
func (s *source) erase(tb *table, key []byte) error {
	value, exists, err := s.t.tx.Newest(key)
	if err != nil || !exists {
		return err
	}
	if len(tb.Indexes) > 0 {
		row, err := tb.Decode(value, nil)
		if err != nil {
			return err
		}
		for _, e := range tb.EntriesOfCopy(tablecodec.UnitOfRowKey(key), row) {
			if err := s.t.tx.Delete(e.Key); err != nil {
				return err
			}
		}
	}
	return s.t.tx.Delete(key)
}

// walkRows implements helios.walk_rows(table, unit, from, limit, wait, purge [, dated]). It visits up to
// limit rows of a unit, starting at the encoded primary key from. The first element of the result is the key
// at which to continue, or NULL after the unit's last row. One element follows for each row.
//
// With purge it deletes the rows, and their elements are empty. Otherwise it locks them against writers, and stops
// at a row that another transaction holds. If wait is set, it waits for the lock of the first row, and of no other,
// so that a caller without other locks cannot cause a deadlock. With dated, each row is preceded by its write time.
func walkRows(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	s, tb, err := tableToWrite(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	unit, limit, wait, purge := uint32(a[1].AsInt()), int(a[3].AsInt()), a[4].AsBool(), a[5].AsBool()
	if purge && !tb.Rel.Retired() && !tb.Placer.Dropped(unit) {
		return types.Null, types.Errorf("55000", "unit %d of table %q is in use", unit, tb.Rel.Name)
	}
	if err := s.registerWrite(ctx, tb, tb.Unit(unit)); err != nil {
		return types.Null, err
	}
	if s, err = t.newestSource(ctx); err != nil {
		return types.Null, err
	}
	defer s.r.close()
	prefix := tablecodec.UnitPrefix(tb.Rel.StorageID(), unit)
	it := s.view().Scan(slices.Concat(prefix, a[2].AsBytes()), tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	out := []types.Value{types.Null}
	for size := 0; it.Next(); wait = false {
		key := slices.Clone(it.Row().Key)
		var row []byte
		free := len(out) <= limit && size < batchBytes
		if free && purge {
			row, err = []byte{}, s.purgeRow(ctx, tb, key)
		} else if free {
			row, free, err = s.holdRow(ctx, tb, key, wait, len(a) > 6 && a[6].AsBool())
		}
		if err != nil {
			return types.Null, err
		}
		if !free {
			out[0] = types.Bytes(key[len(prefix):])
			break
		}
		if row != nil {
			out, size = append(out, types.Bytes(row)), size+len(row)
		}
	}
	return types.NewArray(types.ByteaOID, out), cmp.Or(it.Err(), s.checkUnitStayed(tb, unit))
}

func (s *source) purgeRow(ctx context.Context, tb *table, key []byte) error {
	if err := s.t.admitDelete(); err != nil {
		return err
	}
	if err := s.t.tx.Lock(ctx, key, txn.Update, txn.Block, 0); err != nil {
		return err
	}
	return s.erase(tb, key)
}

// holdRow locks a row against writers and returns it encoded with all columns, preceded by its write time if
// dated, or nil if it is gone. Without wait, free is false if another transaction holds the row.
func (s *source) holdRow(ctx context.Context, tb *table, key []byte, wait, dated bool) (stored []byte, free bool, err error) {
	if wait {
		if err := s.t.tx.Lock(ctx, key, txn.Share, txn.Block, 0); err != nil {
			return nil, false, err
		}
	}
	row, free, err := s.tryLockRow(ctx, tb, key, 0)
	if row == nil {
		return nil, free, err
	}
	if dated {
		newest, _, err := s.e.store().Newest(key)
		if err != nil {
			return nil, false, err
		}
		stored = shardproto.AppendWriteTime(nil, newest.WriteTime)
	}
	return types.AppendRow(stored, tb.Types, row), true, nil
}

// rangeCheckRows bounds the rows that checkRange reads while writers wait.
var rangeCheckRows = threshold.Of("shard.rangeCheckRows", 10_000, 4, 128)

// checkRange verifies that the rows of the unit f.Value still belong there after a split or merge of ranges. It
// returns 23514 if one does not, or if there are more than rangeCheckRows to check. If the primary key begins with
// the shard key, it checks only the first and the last row.
func (t *Tx) checkRange(ctx context.Context, after *catalog.Catalog, f ddl.Fill) error {
	rel, _ := after.ByOID(f.Table)
	tb, err := t.e.table(ctx, after, rel)
	if err != nil {
		return err
	}
	unit := uint32(f.Value)
	if !t.e.ownsUnit(tb, unit) {
		return nil
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	sorted := rel.PrimaryKey.Keys[0].Column == rel.Placement.KeyColumns[0]
	if err := s.rowsStay(tb, unit, sorted, false); err != nil || !sorted {
		return err
	}
	return s.rowsStay(tb, unit, true, true)
}

func (s *source) rowsStay(tb *table, unit uint32, firstOnly, backward bool) error {
	prefix := tablecodec.UnitPrefix(tb.Rel.StorageID(), unit)
	it := s.view().Scan(prefix, tablecodec.PrefixEnd(prefix), backward)
	defer it.Close()
	for n := 0; (n == 0 || !firstOnly) && it.Next(); n++ {
		row, err := tb.Decode(it.Row().Value, nil)
		if err != nil {
			return err
		}
		home, err := tb.Placer.Row(row)
		if err != nil {
			return err
		}
		if home.N != unit || n == rangeCheckRows {
			return types.Errorf("23514", "rows of table %q may have to move to another range", tb.Rel.Name)
		}
	}
	return it.Err()
}

// visibleUnits returns the units of owned, minus those of the table's dropped ranges. If restricted is set, it
// instead returns owned.only(only): the listed units that the shard owns, including boundary cells.
func visibleUnits(t *table, owned *ownedSet, only []uint32, restricted bool) *ownedSet {
	switch {
	case restricted:
		return owned.only(only)
	case len(t.Rel.Placement.DroppedRanges) > 0:
		return owned.only(slices.DeleteFunc(slices.Clone(owned.list), t.Placer.Dropped))
	}
	return owned
}
