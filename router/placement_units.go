package router

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// assignUnits gives owners to the ranges, zone units and cells that a DDL statement adds. Shards adopt them
// from the cluster map. It runs before the DDL is written, which may need those units.
//
// The map is not part of the transaction. So DDL only adds to it, and never takes a unit that may have rows
// from its owner: after a rollback the earlier placement still finds its rows, and the added units stay
// unused.
func (d *definition) assignUnits(ctx context.Context) error {
	for _, rel := range d.change.Edit.Relations() {
		if rel.Virtual || rel.Kind != catalog.KindTable {
			continue
		}
		if base := d.newBase(rel); base != 0 {
			if err := d.inheritUnits(ctx, rel.Space(), base); err != nil {
				return err
			}
			continue
		}
		old, existed := d.before.BySpace(rel.Space())
		if existed && sameUnits(old.Placement, rel.Placement) && !lacksRange(d.s.m, rel) {
			continue
		}
		if err := d.assignTable(ctx, old, rel); err != nil {
			return err
		}
	}
	return cmp.Or(d.renewMap(ctx), d.checkInheritedUnits())
}

// sameUnits reports whether two placements of a table, before and after a DDL statement, have the same set of
// units. It ignores the cells of a vector-placed table, which only training changes.
func sameUnits(a, b catalog.Placement) bool {
	sameName := func(x, y catalog.Zone) bool { return x.Name == y.Name }
	return a.Strategy == b.Strategy && len(a.SplitAt) == len(b.SplitAt) && slices.Equal(a.RangeUnits, b.RangeUnits) &&
		slices.EqualFunc(a.Zones, b.Zones, sameName)
}

// lacksRange reports whether the last range of a table has no owner. Release 0.1.0 could store a split without
// one; the next DDL statement on the table repairs that.
func lacksRange(m *cluster.Map, rel *catalog.Relation) bool {
	_, owned := m.Cell(rel.Space(), rel.Placement.RangeUnit(len(rel.Placement.SplitAt)))
	return rel.Placement.Strategy == catalog.Range && !owned
}

// assignTable stores owners for one table's new units in the cluster map. old is the table before the
// statement, or nil if the statement creates it.
func (d *definition) assignTable(ctx context.Context, old, rel *catalog.Relation) error {
	p, err := placement.For(rel, d.s.m.SlotCount())
	if err != nil {
		return err
	}
	units := p.Units()
	if len(units) == 0 {
		return nil
	}
	if d.t.r.o.AssignUnits == nil {
		return types.Errorf("0A000", "this router cannot place tables by strategy %q", rel.Placement.Strategy).
			WithHint("It has no way to write the cluster map.")
	}
	if err := d.renewMap(ctx); err != nil {
		return err
	}
	if units, err = addedUnits(d.s.m, old, units); err != nil {
		return err
	}
	set, err := distributeUnits(d.s.m, rel, units)
	if err != nil {
		return err
	}
	return d.t.r.o.AssignUnits(ctx, rel.Space(), set)
}

// addedUnits returns those of units that need an owner: the ones that the table's old definition does not use,
// or that have no owner in m. old is nil for a new table, and then it returns all.
func addedUnits(m *cluster.Map, old *catalog.Relation, units []placement.Unit) ([]placement.Unit, error) {
	if old == nil {
		return units, nil
	}
	p, err := placement.For(old, m.SlotCount())
	if err != nil {
		return nil, err
	}
	used := map[placement.Unit]bool{}
	for _, u := range p.Units() {
		_, used[u] = m.Cell(u.Space, u.N)
	}
	return slices.DeleteFunc(units, func(u placement.Unit) bool { return used[u] }), nil
}

// renewMap makes the statement use the router's newest cluster map, such as one that it has just changed.
func (d *definition) renewMap(ctx context.Context) error {
	m, err := d.t.r.clusterMap()
	if err != nil {
		return err
	}
	d.s.m = m
	return nil
}

// distributeUnits returns the table's cell set from m, with owners for the given units added. It assigns units
// round-robin to the active shards of positive weight, and fails with 57P03 if there are none. A zone's units
// go to such shards in that zone, or else to the zone's active shards of weight 0. If the zone has no active
// shard, all its units go to one shard elsewhere.
//
// A unit that is already in the map keeps its owner, unless it is a zone's unit and the owner is not among the
// shards chosen in that zone. Reassigning it loses no rows: a new zone never gets the number of a unit in use,
// so the map's entry is an empty remnant of earlier DDL.
func distributeUnits(m *cluster.Map, rel *catalog.Relation, units []placement.Unit) (cluster.CellSet, error) {
	var active []cluster.ShardID
	inZone := map[string][]cluster.ShardID{}
	for _, s := range m.Shards {
		if s.State == cluster.Active && s.Weight > 0 {
			active = append(active, s.ID)
			inZone[s.Zone] = append(inZone[s.Zone], s.ID)
		}
	}
	weighted := maps.Clone(inZone)
	for _, s := range m.Shards { // residency outranks a weight of 0
		if s.State == cluster.Active && len(weighted[s.Zone]) == 0 {
			inZone[s.Zone] = append(inZone[s.Zone], s.ID)
		}
	}
	if len(active) == 0 {
		return cluster.CellSet{}, types.Errorf("57P03", "the cluster has no active shard")
	}
	set := m.CellSets[rel.Space()]
	set.Generation, set.Cells = max(set.Generation, uint64(rel.Placement.Generation)), slices.Clone(set.Cells)
	at := make(map[uint32]int, len(set.Cells))
	for i, c := range set.Cells {
		at[c.Cell] = i
	}
	for _, u := range units {
		id := active[int(u.N)%len(active)]
		var local []cluster.ShardID
		if rel.Placement.Strategy == catalog.Geo {
			zone := placement.ZoneOf(u.N)
			id = active[zone%len(active)]
			if local = inZone[rel.Placement.Zones[zone].Name]; len(local) > 0 {
				id = local[int(u.N)%len(local)]
			}
		}
		j, known := at[u.N]
		switch {
		case !known:
			set.Cells = append(set.Cells, cluster.CellOwner{Cell: u.N, Owner: cluster.Owner{Shard: id, Epoch: 1}})
		case len(local) == 0 || slices.Contains(local, set.Cells[j].Shard):
		default:
			set.Cells[j].Owner = cluster.Owner{Shard: id, Epoch: set.Cells[j].Epoch + 1}
		}
	}
	return set, nil
}
