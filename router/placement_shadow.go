package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/standin"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// writeShadow repeats deletes and writes of a table's rows in its shadow table, if it has one, and in the
// shadow's global indexes. The caller has made the changes in the table and holds the rows' locks, so writers
// and the backfill reach the shadow in the same order as the table. times, if given, are the write times that
// the rows in written keep, because they are copied or moved and not changed.
func (s *statement) writeShadow(ctx context.Context, rel *catalog.Relation, deleted, written []types.Row, times ...hlc.Timestamp) error {
	if rel.Placement.Shadow == 0 || rel.Placement.ShadowIdle {
		return nil
	}
	shadow, ok := s.t.Catalog().ByOID(rel.Placement.Shadow)
	if !ok {
		return errStaleCatalog
	}
	keys, err := s.globalIndexes(ctx, shadow)
	if err != nil {
		return err
	}
	var at [2][]placed
	for i, rows := range [][]types.Row{deleted, written} {
		if at[i], err = s.place(shadow, rows); err != nil {
			return err
		}
	}
	w := s.newBatch()
	replaceShadowRows(w, shadow, at[0], at[1])
	addWriteTimes(w, shadow, at[1], times)
	for _, k := range keys {
		var entries [2][]placed
		for i := range at {
			for _, p := range at[i] {
				e, err := s.entryOf(k, p.row, p.unit.N)
				if err != nil {
					return err
				}
				if e.row != nil {
					entries[i] = append(entries[i], e.placed)
				}
			}
		}
		replaceShadowRows(w, k.tableSQL.rel, entries[0], entries[1])
	}
	return w.run(ctx, false)
}

// replaceShadowRows adds requests to w that delete some rows of a hidden table and then write others. A write
// replaces the row at its key, which therefore needs no deletion.
func replaceShadowRows(w *writeBatch, rel *catalog.Relation, deleted, written []placed) {
	if len(deleted) > 0 && len(written) > 0 {
		type address struct {
			unit placement.Unit
			key  string
		}
		t, replaced := sqlOf(rel), make(map[address]bool, len(written))
		for _, p := range written {
			replaced[address{p.unit, t.keyOf(p.row)}] = true
		}
		deleted = slices.DeleteFunc(slices.Clone(deleted), func(p placed) bool { return replaced[address{p.unit, t.keyOf(p.row)}] })
	}
	addShadowRows(w, rel, deleted, true)
	addShadowRows(w, rel, written, false)
}

// addShadowRows adds requests to w that write rows of a hidden table or, with remove, delete them.
func addShadowRows(w *writeBatch, rel *catalog.Relation, at []placed, remove bool) {
	columns := columnTypes(rel)
	byShard := map[cluster.ShardID][]types.Value{}
	for _, p := range at {
		stored := types.Bytes(types.AppendRow(nil, columns, p.row))
		for _, id := range p.shards {
			byShard[id] = append(byShard[id], stored)
		}
	}
	for id, rows := range byShard {
		w.add(id, remote.Statement{SQL: shardproto.WriteShadow, Params: []remote.Param{
			oidParam(rel.OID), param(rowListType, types.NewArray(types.ByteaOID, rows)), param(types.T(types.BoolOID), types.Bool(remove)),
		}}, nil, nil)
	}
}

// rowListType is the type of a list of stored rows in the shards' functions.
var rowListType = types.T(types.ArrayOf(types.ByteaOID))

func columnTypes(rel *catalog.Relation) []types.Type {
	columns := make([]types.Type, len(rel.Columns))
	for i, c := range rel.Columns {
		columns[i] = standin.Type(c.Type, c.Dropped)
	}
	return columns
}

// placedRows returns the rows without their places.
func placedRows(at []placed) []types.Row {
	rows := make([]types.Row, len(at))
	for i, p := range at {
		rows[i] = p.row
	}
	return rows
}

// writeShadow repeats the batch's applied changes in the table's shadow, if it has one.
func (c *changeBatch) writeShadow(ctx context.Context) error {
	if c.t.rel.Placement.Shadow == 0 {
		return nil
	}
	var deleted, written []types.Row
	for i, x := range c.changes {
		if !c.done[i] {
			continue
		}
		if deleted = append(deleted, x.Old); x.New != nil {
			written = append(written, x.New)
		}
	}
	return c.s.writeShadow(ctx, c.t.rel, deleted, written)
}

// insertShadowed runs w, which inserts rows and their global index entries, and then writes the rows to the
// table's shadow. A single row with entries goes through insertInOrder instead of w.
func (s *statement) insertShadowed(ctx context.Context, w *writeBatch, rel *catalog.Relation, keys []*globalIndex, at []placed) (err error) {
	if len(keys) > 0 && len(at) == 1 {
		err = s.insertInOrder(ctx, rel, keys, at)
	} else {
		err = w.run(ctx, false)
	}
	if err != nil {
		return err
	}
	return s.writeShadow(ctx, rel, nil, placedRows(at))
}
