package backup

import (
	"context"
	"reflect"
	"slices"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/repair"
	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/types"
)

// shardScope selects the chunks and rows of a backup that one shard may need. It only saves work: the shard
// decides what it keeps, so wherever the scope is in doubt, it selects.
type shardScope struct {
	repair.RestoreScope
	today *catalog.Catalog // the shard's; nil if unknown
}

// tableScope is the part of one table that a shard may need. The zero value selects everything.
type tableScope struct {
	nothing bool
	// chunkUnits are the units of the snapshot that may hold needed rows, ascending; nil means all.
	chunkUnits []uint32

	rows    *ownedUnits // nil means all rows
	indexes []globalIndex
	types   []types.Type // by which stored rows are decoded
	need    []bool
	missing types.Row
}

// ownedUnits are a shard's units of one table.
type ownedUnits struct {
	placer *placement.Placer
	units  []uint32 // ascending
}

func (o *ownedUnits) mayHold(row types.Row) bool {
	unit, err := o.placer.Row(row)
	_, owned := slices.BinarySearch(o.units, unit.N)
	return owned || err != nil
}

// globalIndex is a global unique index. The shard that owns an entry needs the entry's row to compute it.
type globalIndex struct {
	*exec.Index
	entries *ownedUnits
}

// unitsOf returns the shard's units of one of today's tables, or nil if they are unknown.
func (s shardScope) unitsOf(rel *catalog.Relation) *ownedUnits {
	placer, err := placement.For(rel, s.Slots)
	if err != nil {
		return nil
	}
	space := uint32(0)
	if placer.Own() {
		space = rel.Space()
	}
	if units, listed := s.Units[space]; listed {
		return &ownedUnits{placer, units}
	}
	return nil
}

// ofTable returns the scope of a table of the backup. t.old is its definition at the restored point.
func (s shardScope) ofTable(ctx context.Context, t shardTable) tableScope {
	if s.today == nil || s.hasLaterHeir(t.description) {
		return tableScope{}
	}
	now, exists := s.today.ByOID(t.old.OID)
	if !exists {
		return tableScope{nothing: s.today.Given(t.old.OID)} // else the shard refuses the backup
	}
	if now.Placement.Strategy == catalog.Reference { // it comes from another shard
		return tableScope{nothing: true}
	}
	scope := tableScope{rows: s.unitsOf(now), need: make([]bool, len(now.Columns)), missing: t.missing}
	columns, _ := now.PrimaryKey.Columns()
	columns = slices.Concat(columns, now.Placement.KeyColumns, []int16{now.Placement.ZoneColumn, now.Placement.VectorColumn})
	for _, x := range now.AllIndexes() {
		keys, isGlobal := s.today.ByOID(x.Global)
		if !isGlobal {
			continue
		}
		index, err := exec.CompileIndex(ctx, now, x, tablecodec.IndexEnv(s.today, now))
		entries := s.unitsOf(keys)
		if err != nil || entries == nil || slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == 0 }) {
			return tableScope{}
		}
		index.Where = nil // which may read any column
		scope.indexes = append(scope.indexes, globalIndex{index, entries})
		for _, k := range x.Keys {
			columns = append(columns, k.Column)
		}
	}
	for _, num := range slices.DeleteFunc(columns, func(num int16) bool { return num == 0 }) {
		if scope.need[num-1] = true; !sameColumnValues(t.old, now, num) {
			return tableScope{}
		}
	}
	for _, typ := range t.description.Types {
		scope.types = append(scope.types, storedType(typ))
	}
	if scope.rows != nil && scope.indexes == nil && t.rows.baseRel != nil {
		scope.chunkUnits = unitsInSnapshot(t.rows.baseRel, now, scope.rows.units)
	}
	return scope
}

// hasLaterHeir reports whether a branch that is newer than the backup inherits the table, perhaps with another
// placement.
func (s shardScope) hasLaterHeir(t *shardproto.RestoredTable) bool {
	return slices.ContainsFunc(heirsOf(s.today, t.Table), func(heir types.OID) bool { return !slices.Contains(t.History.Heirs, heir) })
}

// sameColumnValues reports whether a column of a table's later definition has the values of the earlier one, and
// whether this process can place rows by them. The values of user-defined types depend on a process-wide registry.
func sameColumnValues(old, now *catalog.Relation, num int16) bool {
	if int(num) > len(old.Columns) || old.Rewrites.Columns[num] != now.Rewrites.Columns[num] {
		return false
	}
	typ := now.Columns[num-1].Type
	return old.Columns[num-1].Type == typ && !types.IsUserDefined(typ.OID)
}

// unitsInSnapshot returns the units of a table's earlier definition whose rows may be in the owned units today,
// or nil if that may be any.
func unitsInSnapshot(old, now *catalog.Relation, owned []uint32) []uint32 {
	a, b := &old.Placement, &now.Placement
	layout := func(p *catalog.Placement) catalog.Placement {
		return catalog.Placement{
			Strategy: p.Strategy, KeyColumns: p.KeyColumns, ZoneColumn: p.ZoneColumn, Zones: p.Zones, VectorColumn: p.VectorColumn,
			Generation: p.Generation, SlotOf: p.SlotOf, Space: p.Space, OneSlot: p.OneSlot,
		}
	}
	rowsWereMoving := len(a.Former) > 0
	if old.StorageID() != now.StorageID() || rowsWereMoving || !reflect.DeepEqual(layout(a), layout(b)) {
		return nil
	}
	units := append([]uint32{}, owned...)
	if a.Strategy != catalog.Range {
		return units
	}
	bounds := map[uint32][2]string{}
	for i := range len(b.SplitAt) + 1 {
		lower, upper := b.RangeBounds(i)
		bounds[b.RangeUnit(i)] = [2]string{lower, upper}
	}
	for i := range len(a.SplitAt) + 1 {
		lower, upper := a.RangeBounds(i)
		if today, exists := bounds[a.RangeUnit(i)]; !exists || today != [2]string{lower, upper} {
			units = append(units, a.RangeUnit(i))
		}
	}
	slices.Sort(units)
	return units
}

// skipsChunk reports whether no row of a chunk is needed.
func (t *tableScope) skipsChunk(ref chunkRef) bool {
	i, _ := slices.BinarySearch(t.chunkUnits, ref.firstUnit)
	return t.chunkUnits != nil && (i == len(t.chunkUnits) || t.chunkUnits[i] > ref.lastUnit)
}

// selects reports whether a stored row may be needed. row is scratch space for the columns of both definitions.
func (t *tableScope) selects(stored []byte, row types.Row) bool {
	if t.rows == nil {
		return true
	}
	n, err := types.DecodeRow(row, stored, t.types, t.need)
	if err != nil {
		return true // the shard reports it
	}
	if n < len(t.missing) {
		copy(row[n:], t.missing[n:])
	}
	return t.rows.mayHold(row) || slices.ContainsFunc(t.indexes, func(x globalIndex) bool {
		entry, err := x.KeyRow(row, 0)
		return err != nil || entry != nil && x.entries.mayHold(entry)
	})
}
