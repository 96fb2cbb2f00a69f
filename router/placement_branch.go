package router

import (
	"context"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// inheritUnits assigns the ranges, zone units or cells of a new branch's table to the shards that own those
// of its base table, because the inherited rows are stored there.
func (d *definition) inheritUnits(ctx context.Context, table, base uint32) error {
	set := inheritedCells(d.s.m, base)
	if len(set.Cells) == 0 {
		return nil
	}
	for i, c := range set.Cells {
		left, _ := d.s.m.Cell(table, c.Cell) // left by DDL that was rolled back
		set.Cells[i].Owner = cluster.Owner{Shard: c.Shard, Epoch: left.Epoch + 1}
	}
	set.Generation = max(set.Generation, d.s.m.CellSets[table].Generation)
	return d.t.r.o.AssignUnits(ctx, table, set)
}

func inheritedCells(m *cluster.Map, base uint32) cluster.CellSet {
	set := m.CellSets[base]
	set.Cells = slices.DeleteFunc(slices.Clone(set.Cells), func(c cluster.CellOwner) bool { return cluster.IsBorder(c.Cell) })
	return set
}

// newBase returns the unit space of rel's base table if this DDL statement adds rel to a new branch, and
// otherwise 0.
func (d *definition) newBase(rel *catalog.Relation) uint32 {
	b := d.change.Edit.Catalog().BranchOf(rel)
	if _, existed := d.before.ByOID(rel.OID); existed || b == nil {
		return 0
	}
	stored := b.Tables[rel.OID].BaseStorage()
	if base, ok := d.before.ByStorage(stored); ok {
		return base.Space()
	}
	return uint32(stored)
}

// checkInheritedUnits fails with 40001 if a unit of a new branch's base table has moved since inheritUnits.
// The shards refuse the commit if one moves later.
func (d *definition) checkInheritedUnits() error {
	for _, rel := range d.change.Edit.Relations() {
		for _, c := range inheritedCells(d.s.m, d.newBase(rel)).Cells {
			if own, _ := d.s.m.Cell(rel.Space(), c.Cell); own.Shard != c.Shard {
				return types.Errorf("40001", "could not create the branch, because rows of table %q moved meanwhile", rel.Name)
			}
		}
	}
	return nil
}
