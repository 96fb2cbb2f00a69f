package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// placementsEvery is how often a router looks for placement changes and ranges that need work.
const placementsEvery = 2 * time.Second

func (f *front) placements() *router.Placements { return router.NewPlacements(f.router) }

// keepPlacements does the background work of placement changes, ranges and groups, while no other router does.
func (f *front) keepPlacements() {
	for f.ctx.Err() == nil {
		err := f.exclusive(f.ctx, "placements", func(ctx context.Context) error {
			var groups sync.WaitGroup
			defer groups.Wait()
			groups.Go(func() { groupKeeper{f}.run(ctx) })
			f.placements().Run(ctx, cmp.Or(f.o.cells, placementsEvery))
			return ctx.Err()
		})
		if err != nil && retry.Sleep(f.ctx, time.Second) == nil {
			f.log.Info("placement upkeep", "err", err)
		}
	}
}

// requireProtocol returns the function that refuses an operation until the cluster has reached its
// protocol version. The version never falls, so the store is read only until it has.
func requireProtocol(store consensus.Store) func(context.Context, protocol.Version) error {
	var reached atomic.Int64
	return func(ctx context.Context, needed protocol.Version) error {
		if int64(needed) <= reached.Load() {
			return nil
		}
		now, _, err := consensus.At[protocol.Cluster](store, protocol.Key).Load(ctx)
		if err != nil {
			return err
		}
		reached.Store(int64(now.Version))
		if now.Version < needed {
			return types.Errorf("55000", "this operation needs protocol version %d, and the cluster uses version %d", needed, now.Version).
				WithHint("Finish the upgrade. helios.protocol_versions shows the processes that hold it back.")
		}
		return nil
	}
}

// withDefaultStrategy returns a world whose sessions begin with that helios.default_strategy; "" changes nothing.
func (w World) withDefaultStrategy(strategy string) (World, error) {
	if strategy == "" {
		return w, nil
	}
	value, err := session.CheckDefault(placement.DefaultStrategySetting, strategy)
	if err != nil {
		return w, fmt.Errorf("must be hash or auto, not %q", strategy)
	}
	settings := map[string]string{placement.DefaultStrategySetting: value}
	maps.Copy(settings, w.settings)
	w.settings = settings
	return w, nil
}
