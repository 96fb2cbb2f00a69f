package shard

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/txn"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// Training computes new cells for a vector-placed table, and then moves each row to the cell in which it belongs.
// Rows travel in their stored form and with their write times, so nothing is parsed or checked again. The router
// maintains the global unique indexes in the same transaction.

// cellFor implements helios.cell_for(table, vector). It returns the cell in which a vector belongs, or some
// untrained cell if it fits no trained one.
func cellFor(ctx context.Context, e *Engine, table, vector types.Value) (uint32, error) {
	cat := e.Catalog()
	rel, ok := cat.ByOID(types.OID(table.AsInt()))
	if !ok {
		return 0, types.Errorf("42P01", "table with OID %d does not exist", table.AsInt())
	}
	if rel.Placement.Strategy != catalog.Vector {
		return 0, errNotByVector(rel)
	}
	t, err := e.table(ctx, cat, rel)
	if err != nil {
		return 0, err
	}
	return t.Placer.Cell(vector)
}

// errNotByVector returns the error for a table that is not placed by vector. It is a stale-schema error,
// because the router planned with another placement.
func errNotByVector(rel *catalog.Relation) error {
	return types.Errorf(shardproto.StaleSchema, "stale schema: table %q is not placed by vector", rel.Name)
}

// tableToMove is tableToWrite for rows that travel between shards in their stored form. Under the table lock,
// it verifies that the shard defines the table as the router does, and thus as the other shards of the move
// do.
func tableToMove(ctx context.Context, t *Tx, oid types.Value) (*source, *table, error) {
	if err := t.e.syncOwnership(ctx, t.last); err != nil {
		return nil, nil, err
	}
	s, tb, err := tableToWrite(ctx, t, oid)
	if err != nil {
		return nil, nil, err
	}
	if version := t.last.Schema; version != 0 && version != t.e.Catalog().Version() {
		changed, err := rowsChanged(t.e.store(), [][]byte{catalog.RelationKey(tb.Rel.OID)}, version, t.e.Visible())
		if changed || err != nil {
			return nil, nil, cmp.Or(err, error(types.Errorf(shardproto.StaleSchema, "stale schema: %q has changed since the plan was made", tb.Rel.Name)))
		}
	}
	if tb.Rel.Placement.Strategy != catalog.Vector {
		return nil, nil, errNotByVector(tb.Rel)
	}
	return s, tb, t.admitWrite()
}

// rehomeRows implements helios.rehome_rows(table, keys, whole), which must be the first write of its
// transaction. It deletes the rows with the given cells and primary keys from those cells, skipping rows that
// belong there, are gone or are locked. It reinserts those whose new cell is on this shard, each keeping its
// place in the vector indexes. It returns a shardproto.RowMove for each row moved; a reinserted row omits its
// placing vector unless whole is set.
func rehomeRows(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	if t.tx.Writes() > 0 {
		return types.Null, types.Errorf("25001", "helios.rehome_rows must be the first write of its transaction")
	}
	s, tb, err := tableToMove(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	r := &rehoming{s: s, tb: tb, whole: a[2].AsBool()}
	keys, err := r.lock(ctx, a[1].AsArray().Elems)
	if err == nil {
		err = r.takeAll(ctx, keys)
	}
	if err == nil {
		err = r.storeAll(ctx)
	}
	return types.NewArray(types.ByteaOID, r.moves), err
}

// rehoming is the state of one call of rehomeRows, which moves rows to the cells in which they belong.
type rehoming struct {
	s     *source
	tb    *table
	whole bool

	moves   []types.Value // the reply
	places  newRows       // the new keys of the rows that stay on the shard
	staying []stayingRow  // in the same order
}

// stayingRow is the data that a row keeps when it moves to another cell on the same shard.
type stayingRow struct {
	value   []byte
	written hlc.Timestamp
	listed  [][]byte // the value of its entry in each vector index; nil where it has none, as during a backfill
}

// lock locks the wanted rows, skipping those that others hold, and returns the locked keys in order.
func (r *rehoming) lock(ctx context.Context, wanted []types.Value) (locked [][]byte, err error) {
	keys := make([][]byte, len(wanted))
	for i, element := range wanted {
		if element.IsNull() || len(element.AsBytes()) <= 4 {
			return nil, types.Errorf("22023", "a row to move lacks its cell or key")
		}
		keys[i] = append(tablecodec.TablePrefix(r.tb.Rel.StorageID()), element.AsBytes()...)
	}
	slices.SortFunc(keys, bytes.Compare)
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		if err := r.s.registerWrite(ctx, r.tb, r.tb.Unit(tablecodec.UnitOfRowKey(key))); err != nil {
			return nil, err
		}
		if err := r.s.t.tx.Lock(ctx, key, txn.Update, txn.Skip, 0); err == nil {
			locked = append(locked, key)
		} else if ignoreSkipped(err) != nil {
			return nil, err
		}
	}
	return locked, nil
}

// takeAll reads the newest version of each locked row, and calls take for it. The rows and each vector index
// have their own iterator, which only moves forward.
func (r *rehoming) takeAll(ctx context.Context, keys [][]byte) (err error) {
	lookups := make([]*storage.Lookup, 1+len(r.tb.Vectors))
	for i := range lookups {
		if lookups[i], err = r.s.e.store().Lookup(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, lookups[i].Close()) }()
	}
	for _, key := range keys {
		v, ok, err := lookups[0].At(key, hlc.Max)
		if err == nil && ok && !v.Tombstone {
			err = r.take(ctx, key, stayingRow{value: slices.Clone(v.Value), written: v.WriteTime}, lookups[1:])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// take deletes a row if it belongs in another cell, and adds it to the reply. If that cell is on this shard,
// it queues the row for storeAll.
func (r *rehoming) take(ctx context.Context, key []byte, kept stayingRow, entries []*storage.Lookup) error {
	row, err := r.tb.DecodeInPlace(kept.value, nil)
	if err != nil {
		return err
	}
	home, err := r.tb.Placer.Row(row)
	move := shardproto.RowMove{Written: kept.written, From: tablecodec.UnitOfRowKey(key), To: home.N}
	if err != nil || move.To == move.From {
		return err
	}
	if err := r.s.remove(ctx, r.tb, key, row); err != nil {
		return err
	}
	sent := row
	if move.Stored = r.s.e.mayRead(home, r.tb); move.Stored {
		if kept.listed, err = r.listed(key, entries); err != nil {
			return err
		}
		next := slices.Clone(key)
		tablecodec.PutUnitPrefix(next, r.tb.Rel.StorageID(), home.N)
		p := &r.places
		p.rows, p.units, p.keys, r.staying = append(p.rows, row), append(p.units, home.N), append(p.keys, string(next)), append(r.staying, kept)
		if !r.whole {
			sent = slices.Clone(row)
			sent[r.tb.Rel.Placement.VectorColumn-1] = types.Null
		}
	}
	r.moves = append(r.moves, types.Bytes(types.AppendRow(move.Append(nil), r.tb.Types, sent)))
	return nil
}

// listed returns the value of a row's entry in each vector index, for stayingRow.listed.
func (r *rehoming) listed(key []byte, entries []*storage.Lookup) ([][]byte, error) {
	values := make([][]byte, len(entries))
	for i, x := range r.tb.Vectors {
		v, ok, err := entries[i].At(append(tablecodec.IndexPrefix(x.StorageID()), key[tablecodec.IndexPrefixBytes:]...), hlc.Max)
		if err != nil {
			return nil, err
		}
		if ok && !v.Tombstone {
			values[i] = slices.Clone(v.Value)
		}
	}
	return values, nil
}

// storeAll writes the rows that stay on the shard at their new places.
func (r *rehoming) storeAll(ctx context.Context) error {
	for _, unit := range r.places.units {
		if err := r.s.registerWrite(ctx, r.tb, r.tb.Unit(unit)); err != nil {
			return err
		}
	}
	if err := r.s.lockAndCheckMany(ctx, &r.places); err != nil {
		return err
	}
	if slices.Contains(r.places.exists, true) {
		return types.Errorf("XX001", "table %q has a primary key in two cells", r.tb.Rel.Name)
	}
	for i, kept := range r.staying {
		if err := r.store(ctx, []byte(r.places.keys[i]), r.places.rows[i], kept); err != nil {
			return err
		}
	}
	return nil
}

func (r *rehoming) store(ctx context.Context, key []byte, row types.Row, kept stayingRow) error {
	entries, err := r.tb.Entries(tablecodec.UnitOfRowKey(key), row)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if i := slices.Index(r.tb.Vectors, e.Index); i >= 0 && kept.listed[i] != nil {
			err = r.s.t.tx.PutMoved(e.Key, kept.listed[i], kept.written) // see vecindex.Op.Moved
		} else if err = r.s.checkUnique(ctx, r.tb, e, row, nil); err == nil {
			err = r.s.putEntry(ctx, e, row)
		}
		if err != nil {
			return err
		}
	}
	return r.s.t.tx.PutMoved(key, kept.value, kept.written)
}

// receiveRows implements helios.receive_rows(table, moves). It inserts the rows that rehomeRows deleted on
// other shards, keeping their write times.
func receiveRows(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	s, tb, err := tableToMove(ctx, t, a[0])
	if err != nil {
		return types.Null, err
	}
	elements := a[1].AsArray().Elems
	moves, rows := make([]shardproto.RowMove, len(elements)), make([]types.Row, len(elements))
	for i, element := range elements {
		var stored []byte
		if moves[i], stored, err = shardproto.CutRowMove(element.AsBytes()); err == nil {
			rows[i], err = tb.DecodeInPlace(stored, nil)
		}
		if err != nil {
			return types.Null, err
		}
	}
	if _, err := s.Insert(ctx, nil, &ir.Insert{Rel: tb.Rel}, rows, nil); err != nil {
		return types.Null, err
	}
	for i, m := range moves {
		if err := t.tx.KeepWriteTime(tablecodec.RowKey(tb.Rel, m.To, rows[i]), m.Written); err != nil {
			return types.Null, err
		}
	}
	return types.Text(""), nil
}
