package shard

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/unitgrid"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// spaceTables lists tables by the placement.Unit.Space in which their rows are stored. A reference table has its
// own space with the single unit 0.
type spaceTables map[uint32]*spaceList

// spaceList is the tables of one space.
type spaceList struct {
	ids       []catalog.StorageID // ascending
	relations map[catalog.StorageID]*catalog.Relation
	vectors   []catalog.StorageID // of their vector indexes, ascending
	common    bool                // every shard has their rows
}

// spaceCache keeps the spaceTables of one catalog, because each step of each move needs them.
type spaceCache struct{ last atomic.Pointer[catalogSpaces] }

type catalogSpaces struct {
	catalog *catalog.Catalog
	tables  spaceTables
}

// of returns the tables of a catalog. The caller must not change them.
func (c *spaceCache) of(cat *catalog.Catalog) spaceTables {
	last := c.last.Load()
	if last == nil || last.catalog != cat {
		last = &catalogSpaces{cat, tablesBySpace(cat)}
		c.last.Store(last)
	}
	return last.tables
}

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
		if out[space] == nil {
			out[space] = &spaceList{relations: map[catalog.StorageID]*catalog.Relation{}}
		}
		out[space].add(rel)
	}
	for _, list := range out {
		list.ids = slices.Sorted(maps.Keys(list.relations))
		slices.Sort(list.vectors)
	}
	return out
}

func (l *spaceList) add(rel *catalog.Relation) {
	l.relations[rel.StorageID()], l.common = rel, l.common || rel.Placement.Strategy == catalog.Reference
	for _, x := range rel.Indexes {
		if x.IsVector() {
			l.vectors = append(l.vectors, x.StorageID())
		}
	}
}

// in returns the tables of a space, which may be none.
func (t spaceTables) in(space uint32) *spaceList { return cmp.Or(t[space], &spaceList{}) }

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
		out = append(out, spaceGrid{unitgrid.New(tablecodec.RowTag, slices.Clone(t.in(space).ids), numbers[space]), space})
	}
	return out
}

// occupiedRanges returns those of Shard.Ranges that may hold data, by unit.
func occupiedRanges(store *storage.Store, tables spaceTables, units []placement.Unit) (map[placement.Unit][][2][]byte, error) {
	out := map[placement.Unit][][2][]byte{}
	for _, g := range tables.grids(units) {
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
	grids := m.Shard.spaces.of(m.Shard.Catalog()).grids(units)
	former, err := formerTables(m.Shard)
	for _, g := range grids {
		for _, rel := range former {
			if spaceOf(rel) == g.space {
				g.Tables = append(g.Tables, rel.StorageID())
			}
		}
		out = append(out, unitgrid.New(g.Tag, g.Tables, g.Units))
	}
	return out, events, err
}

// Occupied returns the ranges of a grid in which this shard may have committed rows.
func (m MoveGrids) Occupied(g unitgrid.Grid) ([][2][]byte, error) {
	pairs, err := g.Occupied(m.Shard.store())
	return unitgrid.Ranges(pairs), err
}
