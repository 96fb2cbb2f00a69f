package shard

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/conform"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// adoptCatalog implements helios.adopt_catalog(catalog, ownership version). It replaces the catalog of a
// shard that has lost schema changes with the given catalog.Stored, and redoes the effect of those changes on
// the shard's rows, as far as the two catalogs reveal it. If the argument is empty, the shard keeps its
// catalog. In both cases the commit gives the catalog a new version, so that all shards of the transaction
// agree on one again.
func adoptCatalog(ctx context.Context, t *Tx, a []types.Value) (types.Value, error) {
	if err := t.lockCatalog(ctx); err != nil {
		return types.Null, err
	}
	if err := t.tx.Put(catalogcache.MarkKey, nil); err != nil || a[0].AsText() == "" {
		return types.Text("null"), err
	}
	var want catalog.Stored
	if err := json.Unmarshal([]byte(a[0].AsText()), &want); err != nil {
		return types.Null, types.Errorf("22023", "invalid catalog: %w", err)
	}
	c := &catalogRepair{t: t, before: t.e.Catalog()}
	have, err := c.before.Rows()
	if err != nil {
		return types.Null, err
	}
	changes := changesBetween(have, want.Rows)
	if c.after, err = c.before.Apply(c.before.Version(), changes); err != nil {
		return types.Null, err
	}
	t.defining = routedBy(uint64(a[1].AsInt()))
	if err := cmp.Or(t.e.syncOwnership(ctx, t.defining), t.putCatalogRows(ctx, changes)); err != nil {
		return types.Null, err
	}
	for rel := range c.after.Relations() { // branch tables first, while their parents still have the old rows
		if err := c.repairBranchTable(ctx, rel); err != nil {
			return types.Null, err
		}
	}
	for old := range c.before.Relations() {
		if err := c.repairTable(ctx, old); err != nil {
			return types.Null, err
		}
	}
	return damageText(c.damage)
}

// changesBetween returns the changes that turn one set of catalog rows into another.
func changesBetween(have, want []catalog.Change) (changes []catalog.Change) {
	left := map[string][]byte{}
	for _, row := range have {
		left[string(row.Key)] = row.Value
	}
	for _, row := range want {
		if !bytes.Equal(left[string(row.Key)], row.Value) {
			changes = append(changes, row)
		}
		delete(left, string(row.Key))
	}
	for key := range left {
		changes = append(changes, catalog.Change{Key: []byte(key)})
	}
	slices.SortFunc(changes, func(a, b catalog.Change) int { return bytes.Compare(a.Key, b.Key) })
	return changes
}

// catalogRepair converts a shard's rows and index entries from one catalog to another during a repair, and
// collects the damage that it finds.
type catalogRepair struct {
	t             *Tx
	before, after *catalog.Catalog
	damage        []shardproto.Damage
}

func (c *catalogRepair) noteDamage(rel *catalog.Relation, name, detail string) {
	c.damage = append(c.damage, shardproto.Damage{Table: rel.OID, Name: name, Detail: detail})
}

// repairTable brings one table of the old catalog in line with the new catalog, and drops storage that is no
// longer used. A table that exists only in the new catalog is empty here, unless it belongs to a branch.
func (c *catalogRepair) repairTable(ctx context.Context, old *catalog.Relation) error {
	rel, kept := c.after.ByOID(old.OID)
	if !stored(old) || old.Kind != catalog.KindTable || old.Partitioned() || kept && rel.Same(old) {
		return nil
	}
	if err := c.t.excludeWriters(ctx, c.before, old.OID); err != nil {
		return err
	}
	if kept && !rel.Hidden {
		if err := c.convertRows(ctx, old, rel); err != nil {
			return err
		}
	}
	owner, used := c.after.ByStorage(old.StorageID())
	if !used {
		return c.t.applyFill(ctx, c.before, c.after, ddl.Fill{Kind: ddl.DropTable, Table: old.OID})
	}
	var unused [][]byte
	for _, x := range old.StoredIndexes() {
		if storedAs(owner, x) == nil {
			unused = append(unused, tablecodec.IndexPrefix(x.StorageID()))
		}
	}
	return retire(c.t.tx, unused)
}

// storedAs returns the index of rel that has the same storage id as x, or nil.
func storedAs(rel *catalog.Relation, x *catalog.Index) *catalog.Index {
	for _, y := range rel.StoredIndexes() {
		if y.StorageID() == x.StorageID() {
			return y
		}
	}
	return nil
}

// hasEntriesOf reports whether an index, as this shard stores it, has the entries that its new definition needs.
func hasEntriesOf(stored, wanted *catalog.Index) bool {
	return !stored.Filling && !lostRebuild(stored, wanted)
}

// lostRebuild reports whether an outdated index has been rebuilt in its storage by commits that this shard lacks.
func lostRebuild(stored, wanted *catalog.Index) bool {
	return wanted.FixedRounding && !stored.FixedRounding
}

// convertRows adapts a table's stored data to its new definition, by rewriting the rows or by building the new
// indexes. It discards rows only for a lost TRUNCATE.
func (c *catalogRepair) convertRows(ctx context.Context, old, rel *catalog.Relation) error {
	from, err := c.t.e.table(ctx, c.before, old)
	if err != nil {
		return err
	}
	to, err := c.t.e.table(ctx, c.after, rel)
	if err != nil {
		return err
	}
	convert := conform.New(ctx, c.after, from.Types, to.Table, c.t.e.o.NextRowID)
	for num, mark := range rel.Rewrites.Columns {
		if mark != old.Rewrites.Columns[num] {
			convert.NoteConverted([]int16{num})
		}
	}
	if rel.Rewrites.Emptied != old.Rewrites.Emptied && rel.Emptied == old.Emptied {
		c.noteDamage(rel, "(truncate)", "the shard has lost a TRUNCATE, and still has its rows from before")
	}
	renewed := old.StorageID() != rel.StorageID()
	if renewed && old.Emptied != rel.Emptied {
		return nil
	}
	heir, inherited := c.after.ByStorage(old.StorageID())
	switched := inherited && heir.OID != rel.OID // a shadow table has taken its place
	moved := switched || !samePlace(old, rel) || renewed && !convert.Retypes()
	if moved || old.Placement.Generation != rel.Placement.Generation {
		c.noteDamage(rel, "", "rows that a lost change of the placement or primary key had moved to this shard are missing")
	}
	rewrites := moved || convert.Retypes()
	if !rewrites {
		err = c.buildIndexes(ctx, old, to)
		if rewrites = failsForRow(err); rewrites {
			if err := c.clearNewIndexes(ctx, old, to); err != nil {
				return err
			}
		}
	}
	if rewrites {
		err = c.rewrite(ctx, from, to, convert)
	} else if err == nil && convert.MayDamage() {
		err = c.t.eachOwnedRow(ctx, from, 0, func(types.Row) error { convert.Kept(); return nil })
	}
	c.damage = append(c.damage, convert.Damage()...)
	if err == nil && rel.Partition != nil && !reflect.DeepEqual(old.Partition, rel.Partition) {
		err = c.checkBounds(ctx, to, convert)
	}
	return err
}

// checkBounds reports the rows that a partition no longer admits, which lost statements had deleted or moved.
func (c *catalogRepair) checkBounds(ctx context.Context, to *table, convert *conform.Converter) error {
	outside := shardproto.Damage{Table: to.Rel.OID, Name: shardproto.PartitionBound, Detail: "rows lie outside the partition's bounds, where queries of its parent may miss them"}
	err := c.t.eachOwnedRow(ctx, to, 0, func(row types.Row) error {
		if !convert.Admits(row) {
			outside.Rows++
		}
		return nil
	})
	if outside.Rows > 0 {
		c.damage = append(c.damage, outside)
	}
	return err
}

// failsForRow reports whether an index expression has failed because of a row's values. A lost DELETE may
// have brought such a row back.
func failsForRow(err error) bool {
	return err != nil && slices.Contains([]string{"22", "23", "2F", "54", "P0"}, types.CodeOf(err)[:2])
}

// clearNewIndexes deletes the entries that buildIndexes has written, because they may point to rows that a
// rewrite omits.
func (c *catalogRepair) clearNewIndexes(ctx context.Context, old *catalog.Relation, to *table) error {
	for _, x := range to.Indexes {
		was := storedAs(old, x.Index)
		if x.Backfilled() && (was == nil || lostRebuild(was, x.Index)) {
			if err := c.t.clearPrefix(ctx, tablecodec.IndexPrefix(x.StorageID()), false); err != nil {
				return err
			}
		}
	}
	return nil
}

// samePlace reports whether two definitions of a table give a row the same unit and primary key.
func samePlace(old, rel *catalog.Relation) bool {
	a, b := old.Placement, rel.Placement
	sameKey := func(x, y catalog.IndexKey) bool { return x.Column == y.Column && x.Desc == y.Desc }
	return a.Strategy == b.Strategy && slices.Equal(a.KeyColumns, b.KeyColumns) && a.OneSlot == b.OneSlot &&
		a.ZoneColumn == b.ZoneColumn && a.VectorColumn == b.VectorColumn && slices.EqualFunc(old.PrimaryKey.Keys, rel.PrimaryKey.Keys, sameKey)
}

// rewrite converts a table's rows and stores them under the new definition. It omits rows that now belong to
// another shard, because that shard received them from the lost statement. A row that cannot be stored with
// all its values is saved in a file.
func (c *catalogRepair) rewrite(ctx context.Context, from, to *table, convert *conform.Converter) error {
	t, saved := c.t, newSavedRowsFile(c.t.e.opts, to.Rel.OID, from.Rel, c.before.Version())
	cleared := from.Rel.StorageID() != to.Rel.StorageID()
	unmapped := from.Placer.Own() && from.Rel.Space() != to.Rel.Space() // the map may have dropped the old units
	err := t.eachRow(ctx, from, 0, func(unit uint32, own bool, old types.Row, written hlc.Timestamp) error {
		if !cleared { // the scan is already open, so it still sees all the old rows
			cleared = true
			if err := t.clear(ctx, c.before, from.Rel.OID, true); err != nil {
				return err
			}
		}
		if !own && !unmapped || cluster.IsBorder(unit) {
			return nil
		}
		whole, err := c.store(ctx, to, convert, old, written)
		if err != nil || whole {
			return err
		}
		return saved.add(old)
	})
	if err = errors.Join(err, saved.close()); saved.rows > 0 {
		c.damage = append(c.damage, shardproto.Damage{
			Table: to.Rel.OID, Name: "(saved rows)", Rows: saved.rows,
			Detail: fmt.Sprintf("rows do not fit the table's definition; the primary has saved them in %s/%s of its data directory", lostDir, saved.name),
		})
	}
	for _, x := range to.Indexes {
		if err == nil && x.Unique && x.Backfilled() {
			err = c.noteDuplicates(to, x, t.checkUnique(ctx, to, x, new(Building)))
		}
	}
	return err
}

// store writes one converted row if it belongs to this shard. whole is false if some or all of the row's data
// would be lost: its key is missing or duplicate, an index rejects it, or a cast failed.
func (c *catalogRepair) store(ctx context.Context, to *table, convert *conform.Converter, old types.Row, written hlc.Timestamp) (whole bool, err error) {
	t := c.t
	row, err := convert.Row(ctx, old)
	if err != nil || !convert.HasKey(row) {
		return false, err
	}
	home, err := to.Placer.Row(row)
	if err != nil || !t.e.ownsUnit(to, home.N) {
		return err == nil, nil
	}
	former, existed := c.before.ByStorage(to.Rel.StorageID())
	backfilled := existed && former.Transition != nil // a shadow's storage may have the row's own copy
	if _, taken, err := t.tx.Newest(tablecodec.RowKey(to.Rel, home.N, row)); err != nil || taken && !backfilled {
		return false, err
	}
	if _, err := to.Entries(home.N, row); failsForRow(err) {
		return false, nil
	}
	convert.Kept()
	s := &source{e: t.e, t: t, m: t.defining}
	if err := cmp.Or(t.admitWrite(), s.writeShadowRow(ctx, to, row, false)); err != nil {
		return false, err
	}
	return !convert.Failed(), t.tx.KeepWriteTime(tablecodec.RowKey(to.Rel, home.N, row), written) // a branch merge must not mistake it for a new write
}

// noteDuplicates records a unique violation (23505) as damage to index x and returns nil. It returns other
// errors unchanged.
func (c *catalogRepair) noteDuplicates(to *table, x *tablecodec.Index, err error) error {
	if err == nil || types.CodeOf(err) != "23505" {
		return err
	}
	c.noteDamage(to.Rel, x.Name, "the unique index has duplicate keys")
	return nil
}

// buildIndexes builds the indexes of a table that the shard lacks, except vector indexes, which are built in
// the background. Lost deletions may have left rows that violate a unique index; both rows are kept and
// reported, for an operator to decide.
func (c *catalogRepair) buildIndexes(ctx context.Context, old *catalog.Relation, to *table) error {
	for _, x := range to.Indexes {
		was := storedAs(old, x.Index)
		if !x.Backfilled() || was != nil && hasEntriesOf(was, x.Index) {
			continue
		}
		if was != nil && lostRebuild(was, x.Index) {
			if err := c.t.clearPrefix(ctx, tablecodec.IndexPrefix(x.StorageID()), false); err != nil {
				return err
			}
		}
		progress := c.t.e.builds.begin(to.Rel, x.OID)
		err := buildIndex(ctx, c.t, to, x, false, progress)
		if err == nil && x.Unique {
			err = c.t.checkUnique(ctx, to, x, progress)
		}
		c.t.e.builds.end(x.OID, false)
		if err := c.noteDuplicates(to, x, err); err != nil {
			return err
		}
	}
	return nil
}
