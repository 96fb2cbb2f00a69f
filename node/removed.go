package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/consensus"
)

// errShardRemoved ends a node whose shard was drained, and refuses its data directory afterwards.
var errShardRemoved = errors.New("its shard was removed from the cluster")

// wasRemoved reports whether the control store marks a node as one of a removed shard. It returns
// false if the store does not answer.
func wasRemoved(ctx context.Context, o memberOptions) bool {
	ctx, cancel := context.WithTimeout(ctx, storeAnswer)
	defer cancel()
	_, rev, err := consensus.RemovedNodes(o.store).At(o.id).Load(ctx)
	return err == nil && rev != 0
}

// admitAfterRemoval refuses a used data directory of a removed shard, whose catalog, sequences and
// terms are obsolete. A node with an unused directory may take the name once the removal is complete.
func admitAfterRemoval(ctx context.Context, o memberOptions, used bool) error {
	mark := consensus.RemovedNodes(o.store).At(o.id)
	_, rev, err := mark.Load(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("control store: %w", err)
	case used && rev != 0:
		return fmt.Errorf("data directory %s: %w; to add the shard again, start the node with an empty directory", o.data, errShardRemoved)
	case used:
		return nil
	}
	m, _, err := consensus.ClusterMap(o.store).Load(ctx)
	if err == nil {
		if s, _ := m.Shard(o.shard); s.State == cluster.Dead {
			return fmt.Errorf("shard %d is being removed: start the node when the reshard job has ended", o.shard)
		}
	}
	if rev == 0 {
		return nil
	}
	_, err = mark.Remove(ctx, rev)
	return err
}

// exitAfterRemoval turns the end of a removed node into a clean exit, so that a supervisor which
// restarts on failure leaves it stopped.
func exitAfterRemoval(err error, log *slog.Logger) error {
	if !errors.Is(err, errShardRemoved) {
		return err
	}
	log.Info("the shard was removed from the cluster: this node stops, and its data directory can be deleted")
	return nil
}
