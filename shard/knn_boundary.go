package shard

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/distance"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// A boundary replica ("copy" in names) is a duplicate of a row near the edge of its cell, stored in a
// boundary cell ("border") of the same table. It has entries only in vector indexes, is read only by
// statements that name its cell, and is written only by the functions in this file. It is created while the
// original row is locked, and deleted in the transaction that changes that row, so a snapshot that sees a
// replica sees an identical original. See docs/internals/vector-routing.md.

// Limits of one call that looks for rows to replicate, or removes boundary replicas.
var (
	copiesMost      = threshold.Of("shard.copiesMost", 1024, 4, 64)
	copiesBytes     = threshold.Of("shard.copiesBytes", 1<<20, 1<<10, 16<<10)
	copiesLookedFor = 16 * copiesMost
)

// borderFunctions returns the SQL functions with which routers create and remove boundary replicas.
func (e *Engine) borderFunctions() []*builtin.Func {
	bytea, big, oid := types.ByteaOID, types.Int8OID, types.OIDOID
	return []*builtin.Func{
		function("set_borders", types.VoidOID, []types.OID{oid, types.Int4OID, big, bytea}, e.setBorders),
		e.borderFunction("border_rows", bytea, []types.OID{big, big, bytea, big}, false, func(ctx context.Context, s *source, t *table, a []types.Value) (types.Value, error) {
			if !t.Placer.Borders().Has(uint32(a[0].AsInt())) {
				return types.Null, errBorders(t.Rel)
			}
			found, err := s.borderRows(ctx, t, uint32(a[1].AsInt()), a[2].AsBytes(), hlc.Timestamp(max(0, a[3].AsInt())))
			if err != nil {
				return types.Null, err
			}
			text, err := json.Marshal(found)
			return types.Bytes(text), err
		}),
		e.borderFunction("put_copies", types.VoidOID, []types.OID{bytea}, false, eachCopy((*source).putCopy)),
		e.borderFunction("drop_copies", types.VoidOID, []types.OID{bytea}, true, eachCopy((*source).dropCopy)),
		e.borderFunction("clear_copies", big, []types.OID{big}, false, func(ctx context.Context, s *source, t *table, a []types.Value) (types.Value, error) {
			n, err := s.clearCopies(ctx, t, uint32(a[0].AsInt()))
			return types.Int(int64(n)), err
		}),
	}
}

// borderFunc is the body of a SQL function on boundary replicas. t is the table that the first SQL argument
// names, and args are the remaining arguments.
type borderFunc func(ctx context.Context, s *source, t *table, args []types.Value) (types.Value, error)

// borderFunction builds a SQL function that writes or locks rows of a vector-placed table. Unless waits is
// set, it fails instead of waiting for the table lock, so it cannot deadlock with DDL.
func (e *Engine) borderFunction(name string, ret types.OID, args []types.OID, waits bool, work borderFunc) *builtin.Func {
	return function(name, ret, append([]types.OID{types.OIDOID}, args...), func(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
		t := c.tx()
		if t == nil {
			return types.Null, types.Errorf("25P01", "helios.%s needs a transaction", name)
		}
		if err := e.syncOwnership(ctx, t.last); err != nil {
			return types.Null, err
		}
		rel, err := vectorPlaced(t.Catalog(), a[0])
		if err != nil {
			return types.Null, err
		}
		if !waits {
			if err := t.tx.Lock(ctx, tablecodec.TableLock(rel.StorageID()), txn.KeyShare, txn.NoWait, 0); err != nil {
				return types.Null, err
			}
		}
		s := &source{e: e, t: t, m: t.last}
		tb, err := s.beginWrite(ctx, rel)
		if err != nil {
			return types.Null, err
		}
		v, err := work(ctx, s, tb, a[1:])
		return v, sqlError(err)
	})
}

func vectorPlaced(cat *catalog.Catalog, oid types.Value) (*catalog.Relation, error) {
	rel, ok := cat.ByOID(types.OID(oid.AsInt()))
	if !ok || rel.Placement.Strategy != catalog.Vector {
		return nil, types.Errorf("42P01", "vector-placed table with OID %d does not exist", oid.AsInt())
	}
	return rel, nil
}

// checkMetric returns 40001 if the encoded cells were trained for another metric than the table now has.
func checkMetric(rel *catalog.Relation, cells []byte) error {
	if len(cells) == 0 {
		return nil
	}
	set, _, err := vectorpart.Decode(cells)
	if err != nil {
		return err
	}
	if want, err := distance.Parse(cmp.Or(rel.Placement.Metric, "l2")); err != nil || want != set.Metric {
		return types.Errorf("40001", "the metric of table %q was changed concurrently", rel.Name)
	}
	return nil
}

func errBorders(rel *catalog.Relation) error {
	return types.Errorf("40001", "the boundary replica cells of table %q were changed concurrently", rel.Name)
}

// setBorders implements helios.set_borders(table, generation, terms, blob). In the caller's transaction, it
// stores in the catalog the rule that selects which rows get boundary replicas.
func (e *Engine) setBorders(ctx context.Context, c *conn, a []types.Value) (types.Value, error) {
	t := c.tx()
	if t == nil {
		return types.Null, types.Errorf("25P01", "helios.set_borders needs a transaction")
	}
	if err := t.lockCatalog(ctx); err != nil {
		return types.Null, err
	}
	before := t.Catalog()
	rel, err := vectorPlaced(before, a[0])
	if err != nil {
		return types.Null, err
	}
	b, err := vectorpart.DecodeBorders(a[3].AsBytes())
	if err != nil {
		return types.Null, types.Errorf("22023", "%w", err)
	}
	if p := rel.Placement; int64(p.Generation) != a[1].AsInt() || p.State != catalog.Trained || p.Copies != b.Share {
		return types.Null, errBorders(rel)
	}
	next := rel.Clone()
	next.Placement.Borders, next.Placement.BordersTerms = slices.Clone(a[3].AsBytes()), uint64(a[2].AsInt())
	edit := catalog.NewEdit(before)
	if err := edit.ReplaceRelation(next); err != nil {
		return types.Null, err
	}
	return types.Text(""), t.alter(ctx, before, ddl.Change{Edit: edit})
}

// borderRows scans part of a cell, starting at the primary key from, for rows that need a boundary replica and were
// written after since. It locks them and returns their current values. It skips such rows if another transaction
// has locked them, and counts them in the result's Busy.
func (s *source) borderRows(ctx context.Context, t *table, cell uint32, from []byte, since hlc.Timestamp) (*placement.BorderRows, error) {
	if err := s.registerWrite(ctx, t, t.Unit(cell)); err != nil {
		return nil, err
	}
	r, err := s.e.openPrimarySnapshot(ctx, 0, &restartState{}, false)
	if err != nil {
		return nil, err
	}
	defer r.close()
	prefix := tablecodec.UnitPrefix(t.Rel.StorageID(), cell)
	it := r.snap.Scan(slices.Concat(prefix, from), tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	out := &placement.BorderRows{At: int64(r.at)}
	for size := 0; it.Next(); {
		v := it.Version()
		if out.Rows == copiesLookedFor || len(out.Copies) == copiesMost || size >= copiesBytes {
			out.Next = slices.Clone(v.Key[len(prefix):])
			break
		}
		if out.Rows++; v.Time <= since {
			continue
		}
		row, err := t.Decode(v.Value, nil)
		if err != nil {
			return nil, err
		}
		if _, ok := t.Placer.CopyOf(cell, row); !ok {
			continue
		}
		row, free, err := s.tryLockRow(ctx, t, slices.Clone(v.Key), 0)
		if err != nil {
			return nil, err
		}
		if !free {
			out.Busy++
		}
		if row == nil {
			continue
		}
		if c, ok := t.Placer.CopyOf(cell, row); ok {
			c.Row = t.Encode(row)
			out.Copies, size = append(out.Copies, c), size+len(c.Row)
		}
	}
	return out, it.Err()
}

// eachCopy returns a function body that calls f for each boundary replica listed in its argument.
func eachCopy(f func(s *source, ctx context.Context, t *table, c placement.Copy) error) borderFunc {
	return func(ctx context.Context, s *source, t *table, a []types.Value) (types.Value, error) {
		copies, err := readCopies(a[0])
		if err != nil {
			return types.Null, err
		}
		for _, c := range copies {
			if !cluster.IsBorder(c.Cell) {
				return types.Null, types.Errorf("22023", "cell %d is not a boundary replica cell", c.Cell)
			}
			if err := f(s, ctx, t, c); err != nil {
				return types.Null, err
			}
		}
		return types.Text(""), nil
	}
}

func readCopies(list types.Value) (copies []placement.Copy, err error) {
	if err := json.Unmarshal(list.AsBytes(), &copies); err != nil {
		return nil, types.Errorf("22023", "boundary replicas cannot be read: %w", err)
	}
	return copies, nil
}

// lockCopy locks the key of a boundary replica and returns its newest value, which may be newer than any
// snapshot of the transaction.
func (s *source) lockCopy(ctx context.Context, t *table, c placement.Copy, wait txn.Wait) (key, value []byte, there bool, err error) {
	if err := s.registerWrite(ctx, t, t.Unit(c.Cell)); err != nil {
		return nil, nil, false, err
	}
	key = append(tablecodec.UnitPrefix(t.Rel.StorageID(), c.Cell), c.Key...)
	if err := s.t.tx.Lock(ctx, key, txn.Update, wait, 0); err != nil {
		return nil, nil, false, err
	}
	value, there, err = s.t.tx.Newest(key)
	return key, value, there, err
}

// putCopy writes a boundary replica unless it exists. It can safely wait for the replica's lock: a holder has
// already released the original row and is about to finish.
func (s *source) putCopy(ctx context.Context, t *table, c placement.Copy) error {
	if !t.Placer.Borders().Has(c.Cell) {
		return errBorders(t.Rel)
	}
	key, _, there, err := s.lockCopy(ctx, t, c, txn.Block)
	if there || err != nil {
		return err
	}
	row, err := t.Decode(c.Row, nil)
	if err != nil {
		return err
	}
	if err := s.t.admitWrite(); err != nil {
		return err
	}
	return s.store(ctx, t, c.Cell, key, row)
}

// dropCopy deletes a boundary replica if it exists.
func (s *source) dropCopy(ctx context.Context, t *table, c placement.Copy) error {
	key, value, there, err := s.lockCopy(ctx, t, c, txn.Block)
	if !there || err != nil {
		return err
	}
	row, err := t.Decode(value, nil)
	if err != nil {
		return err
	}
	if err := s.t.admitDelete(); err != nil {
		return err
	}
	return s.remove(ctx, t, key, row)
}

// clearCopies deletes up to copiesMost replicas from a boundary cell that is no longer in use, and returns
// their number.
func (s *source) clearCopies(ctx context.Context, t *table, cell uint32) (n int, err error) {
	if !cluster.IsBorder(cell) || t.Placer.Borders().Has(cell) {
		return 0, errBorders(t.Rel)
	}
	if err := s.registerWrite(ctx, t, t.Unit(cell)); err != nil {
		return 0, err
	}
	r, err := s.e.openPrimarySnapshot(ctx, 0, &restartState{}, false)
	if err != nil {
		return 0, err
	}
	defer r.close()
	prefix := tablecodec.UnitPrefix(t.Rel.StorageID(), cell)
	it := r.snap.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	for ; n < copiesMost && it.Next(); n++ {
		if err := s.dropCopy(ctx, t, placement.Copy{Cell: cell, Key: it.Version().Key[len(prefix):]}); err != nil {
			return 0, err
		}
	}
	return n, it.Err()
}

// checkBorderCells returns a stale-schema error if cells names a boundary cell that the table does not have
// at the statement's snapshot. Replicas in such a cell are no longer removed when their rows change.
func (t *table) checkBorderCells(cells []uint32) error {
	for _, cell := range cells {
		if cluster.IsBorder(cell) && !t.Placer.Borders().Has(cell) {
			return types.Errorf(shardproto.StaleSchema, "stale schema: table %q has no boundary replica cell %d", t.Rel.Name, cell)
		}
	}
	return nil
}
