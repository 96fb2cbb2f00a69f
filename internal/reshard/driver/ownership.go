package driver

import (
	"context"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/reshard"
)

// cutover is the commit point of a move: one compare-and-set on the cluster map makes the target the
// owner. It is idempotent, and reports FlipLost if the move was undone first. It raises the epochs by
// two and undoMove raises them by one, so the map shows which of them won.
func (v *mover) cutover(ctx context.Context, m *reshard.Move, floor hlc.Timestamp) (reshard.Event, error) {
	kind := reshard.FlipDone
	_, err := consensus.ClusterMap(v.o.Store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		units := unitsOf(m)
		kind = reshard.FlipDone
		if o := ownerOf(now, units[0]); o.Shard == m.To && o.Epoch > m.Epochs[0] {
			return now, nil // an earlier attempt succeeded
		}
		for i, u := range units {
			if o := ownerOf(now, u); o.Shard != m.From || o.Epoch != m.Epochs[i] {
				kind = reshard.FlipLost
				return now, nil
			}
		}
		return now.Edit(func(next *cluster.Map) error {
			next.Floor = max(next.Floor, uint64(floor))
			for i, u := range units {
				setOwner(next, u, cluster.Owner{Shard: m.To, Epoch: m.Epochs[i] + 2})
			}
			return nil
		})
	})
	if err == nil && kind == reshard.FlipDone {
		m.PauseMS = max(1, time.Since(m.Sealed).Milliseconds())
	}
	return event(kind), err
}

// Undo returns units to their source when their move has stalled. The source calls it, so that it
// can serve the units again even if no driver is running. It does nothing if the cutover came first.
func Undo(ctx context.Context, store consensus.Store, source cluster.ShardID, units []placement.Unit) error {
	now, _, err := consensus.ClusterMap(store).Load(ctx)
	if err != nil {
		return err
	}
	epochs := make([]uint32, len(units))
	for i, u := range units {
		epochs[i] = ownerOf(now, u).Epoch
	}
	return undoMove(ctx, store, source, units, epochs)
}

// undoMove confirms the source as owner under the next epoch, which makes it serve reads and writes
// again. epochs are those at the time of the seal, or nil if there was none. It does nothing if the
// cutover or another undo came first.
func undoMove(ctx context.Context, store consensus.Store, from cluster.ShardID, units []placement.Unit, epochs []uint32) error {
	if len(epochs) != len(units) {
		return nil
	}
	_, err := consensus.ClusterMap(store).Edit(ctx, func(now *cluster.Map) (*cluster.Map, error) {
		for i, u := range units {
			if o := ownerOf(now, u); o.Shard != from || o.Epoch != epochs[i] {
				return now, nil
			}
		}
		return now.Edit(func(next *cluster.Map) error {
			for i, u := range units {
				setOwner(next, u, cluster.Owner{Shard: from, Epoch: epochs[i] + 1})
			}
			return nil
		})
	})
	return err
}

// splitByOwner divides a move's units into those that the stored map assigns to shard id, and the others. The owner
// cannot be inferred from the move's state: a rolled-back DDL statement can leave units in the map, which later DDL
// may reassign.
func splitByOwner(ctx context.Context, store consensus.Store, m *reshard.Move, id cluster.ShardID) (owned, others []placement.Unit, err error) {
	now, _, err := consensus.ClusterMap(store).Load(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, u := range unitsOf(m) {
		if ownerOf(now, u).Shard == id {
			owned = append(owned, u)
		} else {
			others = append(others, u)
		}
	}
	return owned, others, nil
}

func ownerOf(m *cluster.Map, u placement.Unit) cluster.Owner {
	if u.Space == 0 {
		return m.Slots[u.N]
	}
	o, _ := m.Cell(u.Space, u.N)
	return o
}

func setOwner(m *cluster.Map, u placement.Unit, o cluster.Owner) {
	if u.Space == 0 {
		m.Slots[u.N] = o
		return
	}
	cells := m.CellSets[u.Space].Cells
	i := slices.IndexFunc(cells, func(c cluster.CellOwner) bool { return c.Cell == u.N })
	if i >= 0 {
		cells[i].Owner = o
	}
}
