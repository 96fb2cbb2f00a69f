package router

import (
	"context"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// writeShadow repeats changes of a table in its shadow, if it has one, and in the shadow's key
// tables. The caller has made the changes in the table and holds the rows' locks, so writers and
// the backfill reach the shadow in the same order as the table. times are the write times of rows
// that are only copied.
func (s *statement) writeShadow(ctx context.Context, rel *catalog.Relation, deleted, written []types.Row, times ...hlc.Timestamp) error {
	if rel.Placement.Shadow == 0 {
		return nil
	}
	shadow, ok := s.t.Catalog().ByOID(rel.Placement.Shadow)
	if !ok {
		return errStaleCatalog
	}
	keys, err := s.keyTables(ctx, shadow)
	if err != nil {
		return err
	}
	w := s.newWork()
	for i, rows := range [][]types.Row{deleted, written} {
		at, err := s.place(shadow, rows)
		if err != nil {
			return err
		}
		if addShadowRows(w, shadow, at, i == 0); i == 1 {
			addWriteTimes(w, shadow, at, times)
		}
		for _, k := range keys {
			var entries []placed
			for _, p := range at {
				e, err := s.entryOf(k, p.row, p.unit.N)
				if err != nil {
					return err
				}
				if e.row != nil {
					entries = append(entries, e.placed)
				}
			}
			addShadowRows(w, k.tableSQL.rel, entries, i == 0)
		}
	}
	return w.run(ctx, false)
}

// addShadowRows adds to the work that rows of a hidden table are deleted, or else written.
func addShadowRows(w *work, rel *catalog.Relation, at []placed, remove bool) {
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
		columns[i] = c.Type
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

// writeShadow repeats the changes that found their rows in the table's shadow.
func (c *changing) writeShadow(ctx context.Context) error {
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

// insertShadowed runs the work that inserts rows and their keys, then writes the table's shadow.
// A single row with keys takes its locks in order, as in insertInOrder.
func (s *statement) insertShadowed(ctx context.Context, w *work, rel *catalog.Relation, keys []*keyTable, at []placed) (err error) {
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
