package shard

import (
	"context"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/conform"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/storage"
	"github.com/heliosdb/helios/types"
)

// restoring is the state of one call of helios.restore_rows. The caller sends all rows of a backup, and the
// shard keeps what it owns by the current catalog and map: rows, their entries in global unique indexes, and
// sequences. So it does not matter where the rows were when the backup was taken. Repeating a call is
// harmless.
type restoring struct {
	e        *Engine
	from     shardproto.RestoredTable
	at       hlc.Timestamp
	versions []storage.Version
}

// globalIndex is a global unique index with the hidden table that enforces it.
type globalIndex struct {
	*exec.Index
	keys *table
}

func (r *restoring) run(ctx context.Context, rows []byte) ([]shardproto.Damage, error) {
	r.e.mu.Lock()
	closed := r.e.mu.roster.closed(r.e.opts.ID)
	r.e.mu.Unlock()
	if !closed {
		return nil, types.Errorf("55000", "shard %d is not being restored", r.e.opts.ID)
	}
	cat := r.e.Catalog()
	rel, ok := cat.ByOID(r.from.Table)
	switch {
	case !ok && !cat.Given(r.from.Table):
		return nil, types.Errorf("55000", "the backup has a table that is newer than the catalog of shard %d", r.e.opts.ID).
			WithHint("Start all other shards, and repeat the restore with empty data directories.")
	case !ok: // dropped since the backup
		return nil, nil
	case rel.Sequence != nil && r.from.Mark != nil:
		return nil, r.sequence(ctx, cat.CounterOf(rel))
	case rel.Kind != catalog.KindTable || !stored(rel) || rel.Placement.Strategy == catalog.Reference:
		return nil, nil // reference tables come from another shard, which has newer rows
	}
	// The rows have today's definition, and must not show in a branch that was made before.
	r.at = max(hlc.Timestamp(r.from.At), hlc.Timestamp(cat.Version()).Next())
	return r.table(ctx, cat, rel, rows)
}

func (r *restoring) sequence(ctx context.Context, counter *catalog.Relation) error {
	if !r.e.Owns([]placement.Unit{placement.SequenceUnit(counter.OID, r.e.opts.Slots)}) {
		return nil
	}
	return r.e.SetSequence(ctx, counter.OID, r.from.Mark.Value, r.from.Mark.Called, r.e.opts.Slots)
}

func (r *restoring) table(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation, rows []byte) ([]shardproto.Damage, error) {
	old := &tablecodec.Table{Types: r.from.Types, Missing: make(types.Row, len(r.from.Types))}
	if _, err := types.DecodeRow(old.Missing, r.from.Missing, old.Types, nil); err != nil {
		return nil, err
	}
	to, err := r.e.table(ctx, cat, rel)
	if err != nil {
		return nil, err
	}
	global, err := r.globalIndexes(ctx, cat, rel)
	if err != nil {
		return nil, err
	}
	convert := conform.New(ctx, cat, r.from.Types, to.Table, r.e.rowID)
	keyless := shardproto.Damage{Table: rel.OID, Name: "(rows in the backup)", Detail: "rows of all shards are older than the table's primary key, and are not restored"}
	for stored, err := range shardproto.RestoredRows(rows) {
		var row types.Row
		if err == nil {
			row, err = old.DecodeInPlace(stored, nil)
		}
		if err != nil {
			return nil, err
		}
		if row = convert.Row(row); !convert.HasKey(row) {
			keyless.Rows++
		} else if r.add(to, global, row) {
			convert.Kept()
		}
	}
	damage := convert.Damage()
	if keyless.Rows > 0 {
		damage = append(damage, keyless)
	}
	return damage, ingest(ctx, r.e.Shard, r.versions, fromBackup)
}

func (r *restoring) globalIndexes(ctx context.Context, cat *catalog.Catalog, rel *catalog.Relation) (list []globalIndex, err error) {
	for _, x := range rel.AllIndexes() {
		hidden, ok := cat.ByOID(x.Global)
		if !ok {
			continue
		}
		var g globalIndex
		if g.Index, err = exec.CompileIndex(ctx, rel, x, tablecodec.IndexEnv(cat, rel)); err != nil {
			return nil, err
		}
		if g.keys, err = r.e.table(ctx, cat, hidden); err != nil {
			return nil, err
		}
		list = append(list, g)
	}
	return list, nil
}

// add queues a row and its entries in global unique indexes, as far as they belong to this shard, and reports
// whether the row does. It omits a row for which the table no longer has a unit, as in a dropped range.
func (r *restoring) add(t *table, global []globalIndex, row types.Row) (own bool) {
	unit, err := t.Placer.Row(row)
	if err != nil || t.Placer.Dropped(unit.N) {
		return false
	}
	for _, g := range global {
		if entry, err := g.KeyRow(row, unit.N); err == nil && entry != nil { // the repair reports what fails here
			r.add(g.keys, nil, entry)
		}
	}
	if own = r.e.ownsUnit(t, unit.N); own {
		r.versions = append(r.versions, storage.Version{Key: tablecodec.RowKey(t.Rel, unit.N, row), Value: t.Encode(row), Time: r.at, WriteTime: r.at})
	}
	return own
}
