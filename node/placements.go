package node

import (
	"cmp"
	"context"
	"time"

	"github.com/heliosdb/helios/consensus"
	"github.com/heliosdb/helios/internal/protocol"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/types"
)

// placementsEvery is how often a router looks for placement changes and ranges that need work.
const placementsEvery = 2 * time.Second

func (f *front) placements() *router.Placements { return router.NewPlacements(f.router) }

// keepPlacements does the background work of placement changes and ranges, while no other router does.
func (f *front) keepPlacements() {
	for f.ctx.Err() == nil {
		err := f.exclusive(f.ctx, "placements", func(ctx context.Context) error {
			f.placements().Run(ctx, cmp.Or(f.o.cells, placementsEvery))
			return ctx.Err()
		})
		if err != nil && sleep(f.ctx, time.Second) == nil {
			f.log.Info("placement upkeep", "err", err)
		}
	}
}

// permitsOnlinePlacement refuses while a process of the cluster may be unable to read the catalog
// fields of placement changes and range operations.
func (f *front) permitsOnlinePlacement(ctx context.Context) error {
	now, _, err := consensus.At[protocol.Cluster](f.o.store, protocol.Key).Load(ctx)
	if err == nil && now.Version < protocol.Elastic {
		return types.Errorf("55000", "this operation needs protocol version %d, and the cluster uses version %d", protocol.Elastic, now.Version).
			WithHint("Finish the upgrade. helios.protocol_versions shows the processes that hold it back.")
	}
	return err
}
