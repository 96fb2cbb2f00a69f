package shard

import (
	"cmp"
	"context"
	"sync"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// A rewrite stores every row of a table again: under another key or placement, or with converted
// columns. The rows keep their write times, so that merges and streams can tell them from writes.

// rewriteRows rewrites all of a table's rows under its new definition, for a ddl.FillReplace or
// ddl.FillConvert.
func rewriteRows(ctx context.Context, t *Tx, before, after *catalog.Catalog, f ddl.Fill) error {
	old, ok := before.ByOID(f.Table)
	if !ok {
		return nil
	}
	if f.TakesOut() && t.o.Info.Login == RouterRole {
		return removeForReinsert(ctx, t, before, after, f)
	}
	rel, _ := after.ByOID(f.Table)
	from, err := t.e.table(ctx, before, old)
	if err != nil {
		return err
	}
	to, err := t.e.table(ctx, after, rel)
	if err != nil {
		return err
	}
	s, err := t.newestSource(ctx)
	if err != nil {
		return err
	}
	defer s.r.close()
	convert, err := exec.NewConverter(ctx, old, rel, f.Convert, binder.Env{Catalog: before, SearchPath: []string{"public"}, Builtin: t.functions})
	if err != nil {
		return err
	}
	whole := t.e.o.Alone || after.OneShard() && old.Placement.Strategy == rel.Placement.Strategy
	// The old rows are removed once the scan is open, so it still sees them all. Rows of units that the shard
	// does not own will arrive from their owner, converted.
	empty := sync.OnceValue(func() error { return removeRewritten(ctx, t, before, f) })
	err = t.eachRow(ctx, from, 0, func(unit uint32, own bool, row types.Row, written hlc.Timestamp) error {
		switch {
		case !own || cluster.IsBorder(unit):
			return nil
		case f.TakesOut() && !whole && to.Placer.Spread():
			return errNeedsRouter("changing the placement of a table")
		}
		if err := cmp.Or(empty(), t.admitWrite()); err != nil {
			return err
		}
		next, err := convert(row)
		if err != nil {
			return err
		}
		return s.insertMoved(ctx, to, next, written)
	})
	if err != nil {
		return err
	}
	return empty()
}

// removeForReinsert deletes the rows that a router has read and is about to reinsert, with their entries in
// the global unique indexes that the definition keeps.
func removeForReinsert(ctx context.Context, t *Tx, before, after *catalog.Catalog, f ddl.Fill) error {
	old, _ := before.ByOID(f.Table)
	for _, x := range old.AllIndexes() {
		if _, kept := after.ByOID(x.Global); kept {
			if err := t.applyFill(ctx, before, after, ddl.Fill{Kind: ddl.FillEmpty, Table: x.Global}); err != nil {
				return err
			}
		}
	}
	return removeRewritten(ctx, t, before, f)
}

// removeRewritten removes the rows and index entries that a table had before a rewrite.
func removeRewritten(ctx context.Context, t *Tx, before *catalog.Catalog, f ddl.Fill) error {
	if old, _ := before.ByOID(f.Table); f.Retires {
		return retire(t.tx, storedPrefixes(old))
	}
	return t.clear(ctx, before, f.Table, true)
}

// insertMoved inserts a row and keeps its earlier write time. A written of 0 means this transaction.
func (s *source) insertMoved(ctx context.Context, t *table, row types.Row, written hlc.Timestamp) error {
	row, err := s.e.fillHidden(ctx, t.Rel, row)
	if err != nil {
		return err
	}
	if err := s.insert(ctx, t, row); err != nil || seeded("a rewrite keeps write times") {
		return err
	}
	unit, err := t.Placer.Row(row)
	if err != nil {
		return err
	}
	return s.t.tx.KeepWriteTime(tablecodec.RowKey(t.Rel, unit.N, row), written)
}

// keepWriteTimes implements helios.keep_write_times(table, rows). It gives rows that the transaction has
// inserted their original write times, so that they count as moved and not as written. Each is given by its
// write time, unit and primary key.
func keepWriteTimes(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	_, tb, err := tableToWrite(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	for _, element := range a[1].AsArray().Elems {
		written, key, err := shardproto.CutWriteTime(element.AsBytes())
		if err == nil {
			err = t.tx.KeepWriteTime(append(tablecodec.TablePrefix(tb.Rel.StorageID()), key...), written)
		}
		if err != nil {
			return types.Null, err
		}
	}
	return types.Text(""), nil
}
