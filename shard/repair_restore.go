package shard

import (
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/conform"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// restoring is the state of one call of helios.restore_rows. The caller sends all rows of a backup, and the
// shard keeps what it owns by the current catalog and map: rows, their entries in global unique indexes, and
// sequences. So it does not matter where the rows were when the backup was taken. Repeating a call is
// harmless.
//
// The statements that ran since the backup are unknown, so the shard compares a table's current definition with
// that in the backup. Where the effect of a difference on the rows is certain, the shard applies that effect. It
// reports any other difference as damage.
type restoring struct {
	e        *Engine
	from     shardproto.RestoredTable
	cat      *catalog.Catalog
	at       hlc.Timestamp
	versions []storage.Version
	damage   []shardproto.Damage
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
	r.cat = r.e.Catalog()
	rel, exists := r.cat.ByOID(r.from.Table)
	switch {
	case !exists && !r.cat.Given(r.from.Table):
		return nil, types.Errorf("55000", "the backup has a table that is newer than the catalog of shard %d", r.e.opts.ID).
			WithHint("Start all other shards, and repeat the restore with empty data directories.")
	case r.from.Mark != nil && exists && rel.Sequence != nil:
		return nil, r.sequence(ctx, r.cat.CounterOf(rel))
	case r.from.Mark != nil:
		return nil, nil
	}
	r.from.UserTypes.Register()
	// The rows have today's definition, and must not show in a branch that was made before.
	r.at = max(hlc.Timestamp(r.from.At), hlc.Timestamp(r.cat.Version()).Next())
	if exists {
		if err := r.table(ctx, rel, r.changesOf(rel, rel.LastEmptied()+1), rows); err != nil {
			return nil, err
		}
	}
	for _, heir := range r.laterHeirs() {
		changes := r.inheritedChanges(rel, heir)
		if err := r.table(ctx, heir, changes, rows); err != nil {
			return nil, err
		}
		if !changes.emptied && (rel == nil || rel.LastEmptied() > heir.OID) { // only the last TRUNCATE leaves a mark
			r.note(heir, "(rows of the parent)", 1, "the parent's table was truncated or dropped after the branch point; rows that an earlier TRUNCATE removed may have returned")
		}
	}
	return r.damage, ingest(ctx, r.e.Shard, r.versions, fromBackup)
}

func (r *restoring) sequence(ctx context.Context, counter *catalog.Relation) error {
	if !r.e.Owns([]placement.Unit{placement.SequenceUnit(counter.OID, r.e.opts.Slots)}) {
		return nil
	}
	return r.e.SetSequence(ctx, counter.OID, r.from.Mark.Value, r.from.Mark.Called, r.e.opts.Slots)
}

// laterHeirs returns the tables that inherit from the restored table, in branches that were created after the
// backup. Each must get its own copy of the restored rows, because those rows get timestamps above its branch
// point, and so are not inherited.
func (r *restoring) laterHeirs() (heirs []*catalog.Relation) {
	if r.from.History == nil || seeded("a later branch gets the restored rows") {
		return nil
	}
	for _, d := range r.cat.Databases() {
		if d.Branch == nil {
			continue
		}
		for oid, inherited := range d.Branch.Tables {
			if heir, ok := r.cat.ByOID(oid); ok && inherited.Base == r.from.Table && !slices.Contains(r.from.History.Heirs, oid) {
				heirs = append(heirs, heir)
			}
		}
	}
	return heirs
}

// rowChanges is what statements have done to all rows of a table since the backup.
type rowChanges struct {
	types     []types.Type // with which the backup's rows are read
	emptied   bool
	converted []int16
}

// changesOf returns what has happened to a table's rows since the backup, by comparing rel with the backup's
// definition. rel is nil for a dropped table, and then no change is reported. A TRUNCATE counts only if
// rel.LastEmptied, a number from the OID counter, is below bound.
func (r *restoring) changesOf(rel *catalog.Relation, bound types.OID) rowChanges {
	c, was := rowChanges{types: r.from.Types}, r.from.History
	if was == nil || rel == nil {
		return c
	}
	c.emptied = rel.LastEmptied() != was.Emptied && rel.LastEmptied() < bound && !seeded("a restore follows TRUNCATE")
	for num, mark := range rel.Rewrites.Columns {
		if mark != was.Converted[num] && !seeded("a restore lists conversions") {
			c.converted = append(c.converted, num)
		}
	}
	return c
}

// inheritedChanges is changesOf for heir, a table of a branch that was created after the backup. It combines the
// parent's changes with the heir's own. The parent's TRUNCATE counts only if it preceded the branch point, which a
// comparison with the heir's OID shows. parent is nil if it was dropped.
func (r *restoring) inheritedChanges(parent, heir *catalog.Relation) rowChanges {
	c := r.changesOf(parent, heir.OID)
	c.types = typesInBranch(c.types, parent, r.cat.BranchOf(heir).Tables[heir.OID])
	for i, own := range c.types {
		if types.Lookup(own.OID) == nil { // the branch has dropped its copy
			c.types[i] = r.from.Types[i]
		}
	}
	c.emptied = c.emptied || heir.LastEmptied() != 0
	c.converted = slices.AppendSeq(c.converted, maps.Keys(heir.Rewrites.Columns))
	return c
}

// table converts the backup's rows to the definition of rel, and adds those that belong to this shard to
// r.versions. It skips reference tables, and tables that were emptied since the backup.
func (r *restoring) table(ctx context.Context, rel *catalog.Relation, changes rowChanges, rows []byte) error {
	if rel.Kind != catalog.KindTable || !stored(rel) || rel.Placement.Strategy == catalog.Reference {
		return nil // reference tables come from another shard, which has newer rows
	}
	if changes.emptied {
		if rel.Materialized() {
			r.note(rel, "(refresh)", 1, "the view was refreshed after the backup, and lacks this shard's rows until it is refreshed again")
		}
		return nil
	}
	old := &tablecodec.Table{Types: changes.types, Missing: make(types.Row, len(changes.types))}
	if _, err := types.DecodeRow(old.Missing, r.from.Missing, old.Types, nil); err != nil {
		return err
	}
	to, err := r.e.table(ctx, r.cat, rel)
	if err != nil {
		return err
	}
	global, err := r.globalIndexes(ctx, rel)
	if err != nil {
		return err
	}
	convert := conform.New(ctx, r.cat, old.Types, to.Table, r.e.o.NextRowID)
	convert.NoteConverted(changes.converted)
	var keyless, misplaced int64
	for stored, err := range shardproto.RestoredRows(rows) {
		var row types.Row
		if err == nil {
			row, err = old.DecodeInPlace(stored, nil)
		}
		if err == nil {
			row, err = convert.Row(ctx, row)
		}
		switch {
		case err != nil:
			return err
		case !convert.HasKey(row):
			keyless++
		case !convert.Admits(row) && !seeded("a restore keeps to partition bounds"):
			if unit, err := to.Placer.Row(row); err == nil && r.e.ownsUnit(to, unit.N) {
				misplaced++
			}
		case r.add(to, global, row):
			convert.Kept()
		}
	}
	r.damage = append(r.damage, convert.Damage()...)
	r.note(rel, "(rows in the backup)", keyless, "rows of all shards are older than the table's primary key, and are not restored")
	r.note(rel, shardproto.PartitionBound, misplaced, "rows of the backup lie outside the partition's present bounds, and are not restored")
	return nil
}

func (r *restoring) note(rel *catalog.Relation, name string, rows int64, detail string) {
	if rows > 0 {
		r.damage = append(r.damage, shardproto.Damage{Table: rel.OID, Name: name, Rows: rows, Detail: detail})
	}
}

func (r *restoring) globalIndexes(ctx context.Context, rel *catalog.Relation) (list []globalIndex, err error) {
	for _, x := range rel.AllIndexes() {
		hidden, ok := r.cat.ByOID(x.Global)
		if !ok {
			continue
		}
		var g globalIndex
		if g.Index, err = exec.CompileIndex(ctx, rel, x, tablecodec.IndexEnv(r.cat, rel)); err != nil {
			return nil, err
		}
		if g.keys, err = r.e.table(ctx, r.cat, hidden); err != nil {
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
