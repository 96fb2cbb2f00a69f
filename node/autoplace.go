package node

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/base/optional"
	"github.com/heliosdb/helios/internal/base/retry"
	"github.com/heliosdb/helios/internal/cluster/autoplace"
	"github.com/heliosdb/helios/internal/monitor/workload"
	"github.com/heliosdb/helios/internal/reshard/driver"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// groupsEvery is how often a router looks for tables that have outgrown their placement.
const groupsEvery = 10 * time.Second

// groupRoundLimit bounds a round, which may ask a shard that has no primary.
const groupRoundLimit = time.Minute

// groupKeeper is a router as autoplace.Keeper sees it.
type groupKeeper struct{ f *front }

// run does the keeper's rounds until ctx ends. The router must hold the lock on placement upkeep.
func (g groupKeeper) run(ctx context.Context) {
	keeper := &autoplace.Keeper{Cluster: g, Store: g.f.o.store, Every: cmp.Or(g.f.o.cells, groupsEvery), Reserve: g.f.changes.adviser.work.Reserve}
	for retry.Sleep(ctx, keeper.Every) == nil {
		round, cancel := context.WithTimeout(ctx, groupRoundLimit)
		err := optional.Step(g.f.log, "automatic placement", func() error { return keeper.Round(round, time.Now().UTC()) })
		if cancel(); err != nil && ctx.Err() == nil {
			g.f.log.Info("automatic placement", "err", err)
		}
	}
}

func (g groupKeeper) Catalog(ctx context.Context) (_ *catalog.Catalog, err error) {
	r := g.f.router
	if _, err = r.Renew(ctx, nil); err == nil && autoplace.Watches(r.Catalog()) {
		err = r.RenewStatistics(ctx)
	}
	return r.Catalog(), err
}

func (g groupKeeper) Map() *cluster.Map { return g.f.current.Load() }

func (g groupKeeper) Resharding(ctx context.Context) bool { return !driver.Idle(ctx, g.f.o.store) }

func (g groupKeeper) Load(ctx context.Context) (autoplace.Load, error) {
	load := autoplace.Load{}
	for _, id := range activeShards(g.Map()) {
		text, err := g.f.peers.one(ctx, id, "SELECT helios.accesses()")
		if err != nil {
			return nil, err
		}
		load[id] = map[types.OID]int64{}
		for line := range strings.Lines(text) {
			var space, unit, table uint32
			var n int64
			if _, err := fmt.Sscan(line, &space, &unit, &n, &table); err != nil {
				return nil, fmt.Errorf("parse the accesses of shard %d: %w", id, err)
			}
			load[id][types.OID(table)] += n
		}
	}
	return load, nil
}

func (g groupKeeper) Statements(ctx context.Context, database types.OID) ([]workload.Statement, error) {
	return g.f.changes.adviser.statements(ctx, database)
}

func (g groupKeeper) FreeBytes(ctx context.Context, id cluster.ShardID) int64 {
	text, _ := g.f.peers.one(ctx, id, "SELECT helios.free_bytes()") // a failure gives 0
	free, _ := strconv.ParseInt(text, 10, 64)
	return free
}

func (g groupKeeper) Begin(ctx context.Context, table types.OID, options string, rowsPerSecond int64) error {
	return g.f.placements().BeginAutomatic(ctx, table, options, rowsPerSecond)
}

func (g groupKeeper) SetPaused(ctx context.Context, table types.OID, paused bool) error {
	return g.f.placements().PauseAutomatic(ctx, table, paused)
}
