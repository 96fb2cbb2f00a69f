package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// AdoptLists prepares the vector indexes of a move's target for the cells among units, by copying the lists
// in which the source stores those rows. The tables of all units also get the source's orders. fetch reads key
// ranges from the source and calls each for every version, the newest of a key first. The caller must call release
// once the rows have arrived, and also after an error.
func AdoptLists(ctx context.Context, s *Shard, units []placement.Unit, fetch func(ctx context.Context, ranges [][2][]byte, each func(storage.Version)) error) (release func(), err error) {
	var holds []func()
	release = func() {
		for _, end := range holds {
			end()
		}
	}
	cells := map[uint32][]uint32{}
	for _, u := range units {
		cells[u.Space] = append(cells[u.Space], u.N)
	}
	if len(units) > 0 {
		if err := s.vectors.Orders.Follow(ctx, func(rel *catalog.Relation) bool { return len(cells[spaceOf(rel)]) > 0 }, fetch); err != nil {
			return release, err
		}
	}
	cat := s.Catalog()
	for _, rel := range cat.VectorIndexed() {
		// Under other placements, a unit holds a few rows of every list.
		if rel.Placement.Strategy != catalog.Vector || len(cells[rel.Space()]) == 0 {
			continue
		}
		t, err := s.table(ctx, cat, rel)
		if err != nil {
			return release, err
		}
		for _, x := range t.Vectors {
			end, err := s.vectors.Adopt(ctx, t.Table, x, cells[rel.Space()], fetch)
			if holds = append(holds, end); err != nil {
				return release, err
			}
		}
	}
	return release, nil
}
