package shard

import (
	"maps"
	"slices"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/unitgrid"
	"github.com/heliosdb/helios/placement"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/storage"
)

// spaceTables lists tables by the placement.Unit.Space in which their rows are stored. A reference table has its
// own space with the single unit 0.
type spaceTables map[uint32][]*catalog.Relation

func tablesBySpace(cat *catalog.Catalog) spaceTables {
	out := spaceTables{}
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Virtual {
			continue
		}
		space := uint32(0)
		switch rel.Placement.Strategy {
		case catalog.Range, catalog.Geo, catalog.Vector, catalog.Reference:
			space = rel.Space()
		}
		out[space] = append(out[space], rel)
	}
	return out
}

// spaceGrid is the grid of the rows of one space.
type spaceGrid struct {
	unitgrid.Grid
	space uint32
}

// grids returns a grid for each space that has some of the units.
func (t spaceTables) grids(units []placement.Unit) (out []spaceGrid) {
	numbers := map[uint32][]uint32{}
	for _, u := range units {
		numbers[u.Space] = append(numbers[u.Space], u.N)
	}
	for _, space := range slices.Sorted(maps.Keys(numbers)) {
		ids := make([]catalog.StorageID, len(t[space]))
		for i, rel := range t[space] {
			ids[i] = rel.StorageID()
		}
		out = append(out, spaceGrid{unitgrid.New(tablecodec.RowTag, ids, numbers[space]), space})
	}
	return out
}

// occupiedRanges returns those of Shard.Ranges that may hold data, by unit.
func occupiedRanges(store *storage.Store, cat *catalog.Catalog, units []placement.Unit) (map[placement.Unit][][2][]byte, error) {
	out := map[placement.Unit][][2][]byte{}
	for _, g := range tablesBySpace(cat).grids(units) {
		pairs, err := g.Occupied(store)
		if err != nil {
			return nil, err
		}
		for _, p := range pairs {
			u := placement.Unit{Space: g.space, N: p.Unit}
			out[u] = append(out[u], p.Range())
		}
	}
	return out, nil
}

// MoveGrids gives package stream the tables and units of a move.
type MoveGrids struct{ Shard *Shard }

// ToCopy returns the pairs of a table and a unit that a move must copy, former storage included, and the key ranges
// of the units' events.
func (m MoveGrids) ToCopy(units []placement.Unit) (out []unitgrid.Grid, events [][2][]byte, err error) {
	if events, err = eventRanges(m.Shard, units); err != nil {
		return nil, nil, err
	}
	tables := tablesBySpace(m.Shard.Catalog())
	former, err := formerTables(m.Shard)
	for _, rel := range former {
		tables[spaceOf(rel)] = append(tables[spaceOf(rel)], rel)
	}
	for _, g := range tables.grids(units) {
		out = append(out, g.Grid)
	}
	return out, events, err
}

// Occupied returns the ranges of a grid in which this shard may have committed rows.
func (m MoveGrids) Occupied(g unitgrid.Grid) ([][2][]byte, error) {
	pairs, err := g.Occupied(m.Shard.store())
	return unitgrid.Ranges(pairs), err
}
