package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/remote"
	"github.com/heliosdb/helios/types"
)

// exchanges reports whether the shards can redistribute a table's rows in their stored form, without the
// router decoding them. That requires a new primary key for a hash-placed table, no change of any value, and
// old rows that stay readable because their storage is retired.
func (d *definition) exchanges(f ddl.Fill, after *catalog.Catalog) bool {
	old, existed := d.before.ByOID(f.Table)
	rel, exists := after.ByOID(f.Table)
	if !existed || !exists || !f.Retires || len(f.Convert) > 0 {
		return false
	}
	key, _ := rel.PrimaryKey.Columns()
	keyPlaces := !slices.ContainsFunc(rel.Placement.KeyColumns, func(num int16) bool { return !slices.Contains(key, num) })
	_, drawsKeys := rel.RowID()
	return old.Placement.Strategy == catalog.Hash && rel.Placement.Strategy == catalog.Hash && rel.Placement.Shadow == 0 &&
		len(old.Columns) == len(rel.Columns) && !drawsKeys && (keyPlaces || rel.PrimaryKey.Global != 0) &&
		!slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool { return !x.Backfilled() || x.MaxSim() || x.Deferrable })
}

// exchange redistributes the stored rows of a table among the shards, and then backfills its global unique
// indexes. It works in rounds: each shard returns some of its old rows, and receives those from the previous
// round that belong to it. The router thus holds only about one round's rows.
func (d *definition) exchange(ctx context.Context, table types.OID) error {
	old, _ := d.before.ByOID(table)
	rel, _ := d.t.draft.ByOID(table)
	reading, w := serving(d.s.m), d.s.newBatch()
	for _, id := range reading {
		w.add(id, remote.Statement{SQL: shardproto.BeginExchange, Params: []remote.Param{oidParam(table), oidParam(types.OID(old.StorageID()))}}, nil, nil)
	}
	for bound := (rowsByShard{}); len(reading) > 0; w = d.s.newBatch() {
		var still []cluster.ShardID
		next := rowsByShard{}
		for _, id := range serving(d.s.m) {
			rows := remote.Param{Type: types.ByteaOID, Format: remote.Binary, Value: bound[id]}
			if rows.Value == nil {
				rows.Value = []byte{}
			}
			w.add(id, remote.Statement{SQL: shardproto.ExchangeRows, Params: []remote.Param{rows}, Result: remote.Binary}, nil, firstRow(func(values [][]byte) error {
				if values[0] == nil {
					return nil
				}
				still = append(still, id)
				return next.add(d.s.m, values[0])
			}))
		}
		if err := w.run(ctx, false); err != nil {
			return err
		}
		reading, bound = still, next
	}
	for _, id := range serving(d.s.m) {
		w.add(id, remote.Statement{SQL: shardproto.EndExchange}, nil, nil)
	}
	if err := w.run(ctx, false); err != nil {
		return notUnique(err, rel.Declared(rel.PrimaryKey))
	}
	for _, x := range rel.AllIndexes() {
		if err := d.backfillGlobalIndex(ctx, table, x.OID); err != nil {
			return err
		}
	}
	return nil
}

// rowsByShard holds encoded shardproto.StoredRows for the owners of their slots.
type rowsByShard map[cluster.ShardID][]byte

func (b rowsByShard) add(m *cluster.Map, rows []byte) error {
	for len(rows) > 0 {
		r, rest, err := shardproto.CutStoredRow(rows)
		if err != nil {
			return err
		}
		id, err := ownerOf(m, placement.Unit{N: r.Slot})
		if err != nil {
			return err
		}
		if b[id] == nil {
			b[id] = make([]byte, 0, len(rows)+len(rows)/8) // about what one shard returns
		}
		b[id], rows = append(b[id], rows[:len(rows)-len(rest)]...), rest
	}
	return nil
}
