package router

import (
	"context"
	"sync"
	"time"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

const (
	// policyEvery is how often Run applies the range policies that it has seen before.
	policyEvery = time.Minute
	// policyLockWait bounds how long Run tries to lock a table for its range policy, before it leaves that to
	// the next round.
	policyLockWait = 5 * time.Second
	// upkeepWorkers bounds the tables that Run backfills, or purges of dropped ranges, at the same time.
	// Retired tables are purged by one further worker, because nobody waits for such a purge, and it pauses for
	// clients.
	upkeepWorkers = 4
)

// Run does the background work until ctx ends, looking for it at every interval: it continues
// placement changes, applies range policies, and deletes the rows of dropped ranges and retired
// tables. One router of a cluster should run it.
func (p *Placements) Run(ctx context.Context, interval time.Duration) {
	var workers sync.WaitGroup
	defer workers.Wait()
	var busy sync.Map // the OIDs of the tables that have a worker
	live, retired := make(chan struct{}, upkeepWorkers), make(chan struct{}, 1)
	var applied map[types.OID]catalog.RangePolicy
	for round := (time.Time{}); sleep(ctx, interval) == nil; {
		if _, err := p.r.refreshCatalog(ctx); err != nil {
			continue
		}
		if time.Since(round) >= policyEvery {
			applied, round = map[types.OID]catalog.RangePolicy{}, time.Now()
		}
		for rel := range p.r.Catalog().Relations() {
			if policy := rel.RangePolicy(); applied[rel.OID] != policy && !rel.Hidden && rel.Placement.Shadow == 0 {
				applied[rel.OID] = policy
				p.report(ctx, rel, p.applyPolicy(ctx, rel, policyLockWait))
			}
			work := p.due(rel)
			if work == nil {
				continue
			}
			if _, running := busy.LoadOrStore(rel.OID, true); running {
				continue
			}
			slots := live
			if rel.Retired() && rel.Transition.PurgedAt == 0 {
				slots = retired
			}
			workers.Go(func() {
				defer busy.Delete(rel.OID)
				slots <- struct{}{}
				defer func() { <-slots }()
				p.report(ctx, rel, types.Guarded(func() error { return work(ctx) }))
			})
		}
	}
}

func (p *Placements) report(ctx context.Context, rel *catalog.Relation, err error) {
	if err != nil && ctx.Err() == nil {
		p.r.log.Warn("placement upkeep failed", "table", rel.Name, "err", err)
	}
}

// due returns the background work that a table needs now, or nil: a backfill, a purge, the removal of a
// retired table, or a conversion for zones.
func (p *Placements) due(rel *catalog.Relation) func(context.Context) error {
	state := rel.Transition
	switch {
	case state == nil && len(rel.Placement.DroppedRanges) > 0:
		return func(ctx context.Context) error { return p.purgeRanges(ctx, rel) }
	case state == nil:
		return zoneUpkeep(p, rel)
	case state.Paused:
		return nil
	case !rel.Retired():
		return func(ctx context.Context) error { return p.drive(ctx, rel.OID, func(int64) {}) }
	case state.PurgedAt == 0:
		return func(ctx context.Context) error {
			if err := p.purge(ctx, rel.OID, nil); err != nil {
				return err
			}
			return p.transition(ctx, ddl.SetTransition, rel.OID, 0, 0, func(t *catalog.Transition) { t.PurgedAt = p.now().UnixMilli() })
		}
	case p.now().UnixMilli()-state.PurgedAt >= p.keep.Milliseconds():
		return func(ctx context.Context) error {
			return p.transition(ctx, ddl.DropRetired, rel.OID, 0, 0, func(*catalog.Transition) {})
		}
	}
	return nil
}

// purgeRanges deletes the rows of a table's dropped ranges.
func (p *Placements) purgeRanges(ctx context.Context, rel *catalog.Relation) error {
	for _, unit := range rel.Placement.DroppedRanges {
		if err := p.purge(ctx, rel.OID, []uint32{unit}); err != nil {
			return err
		}
		if _, err := p.apply(ctx, ddl.Step{Kind: ddl.ForgetRange, Table: rel.OID, Unit: unit}, 0); err != nil {
			return err
		}
	}
	return nil
}
