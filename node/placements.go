package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/session"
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
