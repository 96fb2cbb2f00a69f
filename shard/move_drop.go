package shard

import (
	"bytes"
	"context"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/resource/throttle"
	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/unitgrid"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/wal"
)

// DropUnits deletes the rows and index entries of units that this shard does not own: what a move left behind, or
// copied before it was cancelled. It returns 55000 rather than delete from a unit that the shard owns. It can be
// repeated, and resumes where it stopped. Index entries whose row version is gone or cannot be decoded may remain;
// readers skip them.
func (s *Shard) DropUnits(ctx context.Context, units []placement.Unit) error {
	return (&unitDrop{s: s, units: units, limit: throttle.New(0)}).run(ctx)
}

// dropUnitsCall implements helios.drop_units(units [, bytes per second of log]).
func dropUnitsCall(s *Shard) func(context.Context, *conn, []types.Value) (types.Value, error) {
	return func(ctx context.Context, _ *conn, a []types.Value) (types.Value, error) {
		units, err := ParseUnits(a[0].AsText())
		if err != nil {
			return types.Null, err
		}
		return types.Text(""), (&unitDrop{s: s, units: units, limit: rateArgument(s.opts.Scheduler, a, 1)}).run(ctx)
	}
}

func (d *unitDrop) run(ctx context.Context) error {
	cat := d.s.Catalog()
	tables := d.s.spaces.of(cat)
	for _, g := range tables.grids(d.units) {
		list := tables.in(g.space)
		d.common = d.common || list.common
		rows, err := g.Occupied(d.s.store())
		if err != nil {
			return err
		}
		for _, p := range rows {
			if err := d.drop(ctx, cat, list.relations[p.Table], placement.Unit{Space: g.space, N: p.Unit}); err != nil {
				return err
			}
		}
		if err := d.dropVectorGrid(ctx, unitgrid.New(tablecodec.IndexTag, slices.Clone(list.vectors), g.Units)); err != nil {
			return err
		}
	}
	return d.flush(ctx)
}

// unitDrop collects the deletions of DropUnits, and logs them in bounded records.
type unitDrop struct {
	s      *Shard
	units  []placement.Unit
	common bool // drops data that every shard has: the catalog or reference tables
	b      storage.Batch
	limit  *throttle.Limiter
}

// dropBytes is the size at which a record of deletions is logged. Applying it looks up each index entry, and
// clients' commits wait meanwhile.
var dropBytes = threshold.Of("shard.dropBytes", 128<<10, 256, 8<<10)

// drop removes the rows of a unit in one table.
func (d *unitDrop) drop(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation, u placement.Unit) error {
	t, err := d.s.table(ctx, cat, rel)
	if err != nil {
		return err
	}
	if err := d.unshare(ctx, rel.StorageID(), u.N); err != nil {
		return err
	}
	if err := d.dropRows(ctx, t, u); err != nil || d.b.Size() < d.limit.Batch(dropBytes) {
		return err
	}
	return d.flush(ctx)
}

// dropVectorGrid deletes the entries of units in vector indexes, whether or not they have rows.
func (d *unitDrop) dropVectorGrid(ctx context.Context, g unitgrid.Grid) error {
	pairs, err := g.Occupied(d.s.store())
	for i := 0; err == nil && i < len(pairs); i++ {
		err = d.dropVectorEntries(ctx, pairs[i].Range())
	}
	return err
}

func (d *unitDrop) dropVectorEntries(ctx context.Context, keys [2][]byte) error {
	it := d.s.ExportUnits(keys[0], keys[1])
	defer it.Close()
	var last []byte
	for it.Next() {
		key := it.Version().Key
		if bytes.Equal(key, last) {
			continue
		}
		last = append(last[:0], key...)
		if d.erase(last); d.b.Size() < d.limit.Batch(dropBytes) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		if err := d.flush(ctx); err != nil {
			return err
		}
	}
	return it.Err()
}

// dropRows deletes a unit's rows in one table. If the table has non-vector indexes, it reads each row and
// deletes it in the same record as its entries, so that the remaining rows always lead to the remaining
// entries.
func (d *unitDrop) dropRows(ctx context.Context, t *table, u placement.Unit) error {
	lo, hi := tablecodec.UnitRange(t.Rel.StorageID(), u)
	it := d.s.ExportUnits(lo, hi)
	defer it.Close()
	if !it.Next() {
		return it.Err()
	}
	var last []byte
	for more := len(t.Indexes) > len(t.Vectors); more; more = it.Next() {
		v := it.Version()
		if string(v.Key) != string(last) {
			if err := ctx.Err(); err != nil {
				return context.Cause(ctx)
			}
			if d.b.Size() >= d.limit.Batch(dropBytes) {
				d.b.DeleteRange(lo, v.Key)
				if err := d.flush(ctx); err != nil {
					return err
				}
				lo = slices.Clone(v.Key)
			}
			last = append(last[:0], v.Key...)
		}
		if !v.Tombstone {
			d.dropEntries(t, u, v.Value)
		}
	}
	d.b.DeleteRange(lo, hi)
	return it.Err()
}

// dropEntries deletes the non-vector index entries of a row version. If the version can no longer be decoded,
// because the table has changed since the row was left behind, its entries stay.
func (d *unitDrop) dropEntries(t *table, u placement.Unit, value []byte) {
	row, err := t.Decode(value, nil)
	if err != nil {
		return
	}
	for _, x := range t.Indexes {
		if x.IsVector() {
			continue
		}
		entries, _ := t.AppendEntries(nil, x, u.N, row) // see tablecodec.Table.EntriesOfCopy
		for _, e := range entries {
			d.erase(e.Key)
		}
	}
}

// erase adds the removal of all versions of one key to the batch.
func (d *unitDrop) erase(key []byte) {
	d.b.DeleteRange(key, tablecodec.PrefixEnd(append(slices.Clone(key), 0)))
}

func (d *unitDrop) flush(ctx context.Context) error {
	if d.b.Count() == 0 {
		return nil
	}
	s := d.s
	_, err := s.pipeline.Log(ctx, wal.TypeDrop, func(ts hlc.Timestamp) ([]byte, error) {
		if d.common && s.mu.roster.joined(s.opts.ID) {
			return nil, errJoined
		}
		for _, u := range d.units {
			if x, ok := s.mu.units.state[u]; ok && x.State != record.UnitGone {
				return nil, types.Errorf("55000", "%s still belongs to this shard", u)
			}
		}
		for _, u := range d.units {
			s.mu.dropped[u] = ts
		}
		return d.b.Encode(), nil
	})
	size := d.b.Size()
	if d.b = (storage.Batch{}); err != nil {
		return err
	}
	return d.limit.Pay(ctx, size)
}
