package router

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
	"github.com/heliosdb/helios/vectorpart"
)

// assignCurrent calls trainer.assign with the newest cluster map. If a reshard changes the map meanwhile, it
// retries only the assignment, because repeating the whole training would take long enough to collide with the
// reshard's next cutover.
func (t *trainer) assignCurrent(ctx context.Context, set *centroids.Set, coverage *vectorpart.Coverage) (map[uint32]cluster.ShardID, error) {
	for try := 1; ; try++ {
		m, err := t.r.clusterMap()
		if err != nil {
			return nil, err
		}
		owners, err := t.assign(ctx, m, set, coverage)
		if stale := errors.Is(err, cluster.ErrStale) || types.CodeOf(err) == "40001"; !stale || try == mapTries {
			return owners, err
		}
		if err := t.r.refreshMap(ctx, m); err != nil {
			return nil, err
		}
	}
}

// activeShards returns the shards that take new cells.
func activeShards(m *cluster.Map) (shards []vectorpart.Shard) {
	for _, s := range m.Shards {
		if s.State == cluster.Active {
			shards = append(shards, vectorpart.Shard{ID: s.ID, Weight: s.Weight})
		}
	}
	return shards
}

// assign distributes a training's new cells over the active shards and stores that in the cluster map. Cells
// that have an owner keep it. It returns the owners of all cells of set.
func (t *trainer) assign(ctx context.Context, m *cluster.Map, set *centroids.Set, coverage *vectorpart.Coverage) (map[uint32]cluster.ShardID, error) {
	shards := activeShards(m)
	old := m.CellSets[t.rel.Space()]
	owners, owned := map[uint32]cluster.ShardID{}, map[uint32]cluster.ShardID{}
	for _, c := range old.Cells {
		if _, ok := set.Cell(c.Cell); ok {
			owned[c.Cell] = c.Shard
		}
	}
	var err error
	if len(owned) == 0 {
		owners, err = t.chooseOwners(m, set, coverage, shards)
	} else {
		var moves []vectorpart.Move
		moves, err = vectorpart.Rebalance(set, owned, shards)
		for _, v := range moves {
			owners[v.Cell] = v.To
		}
	}
	if err != nil {
		return nil, types.Errorf("XX000", "cannot assign the cells of table %q to shards: %w", t.rel.Name, err)
	}
	// After a placement change a table counts its generations from 1 again, but the generation in the cluster
	// map never decreases.
	next := cluster.CellSet{Generation: max(set.Generation, old.Generation), Cells: slices.Clone(old.Cells)}
	for _, c := range set.Cells {
		if _, ok := owned[c.ID]; !ok {
			next.Cells = append(next.Cells, cluster.CellOwner{Cell: c.ID, Owner: cluster.Owner{Shard: owners[c.ID], Epoch: 1}})
		}
	}
	maps.Copy(owners, owned)
	return owners, t.r.o.AssignUnits(ctx, t.rel.Space(), next)
}

// chooseOwners chooses the shards of a set of cells that are all new. If the table was trained before, most
// rows keep their shards.
func (t *trainer) chooseOwners(m *cluster.Map, set *centroids.Set, coverage *vectorpart.Coverage, shards []vectorpart.Shard) (map[uint32]cluster.ShardID, error) {
	if t.rel.Placement.State != catalog.Trained {
		return vectorpart.Assign(set, coverage, shards)
	}
	p, err := t.r.placer(m, t.rel)
	if err != nil {
		return nil, err
	}
	former, err := t.r.partitioner(m, t.rel, p)
	if err != nil {
		return nil, err
	}
	return vectorpart.Reassign(set, coverage, shards, former)
}
