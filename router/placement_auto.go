package router

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// automaticLockWait bounds how long an automatic placement change tries to lock its table. It tries again in
// the next round.
const automaticLockWait = 2 * time.Second

// BeginAutomatic starts the placement change that moves a table with strategy auto out of its colocation group,
// or gives a table that the cluster places automatically another placement; Run copies the rows.
//
// The change yields to users' DDL. It fails with 55P03 if the table's writers do
// not pause, and with 55000 while a shard lacks a standby.
func (p *Placements) BeginAutomatic(ctx context.Context, table types.OID, options string, rowsPerSecond int64) error {
	parsed, err := parseOptions(options)
	if err != nil {
		return err
	}
	if err := p.keepsCopies(ctx, table); err != nil {
		return err
	}
	state := catalog.Transition{RowsPerSecond: rowsPerSecond, Automatic: true}
	_, err = p.apply(ctx, ddl.Step{Kind: ddl.BeginChange, Table: table, Options: parsed, State: state}, automaticLockWait)
	return err
}

// keepsCopies fails while spreading a table over all shards would leave some of its rows on fewer nodes, as
// when a shard has lost its standby: see Options.KeepsCopies.
func (p *Placements) keepsCopies(ctx context.Context, table types.OID) error {
	m, err := p.r.clusterMap()
	rel, ok := p.r.Catalog().ByOID(table)
	if err != nil || !ok || p.r.o.KeepsCopies == nil {
		return err
	}
	if rel.Placement.Strategy == catalog.Reference { // every shard has its rows
		return p.r.o.KeepsCopies(ctx, serving(m), serving(m))
	}
	s := &statement{r: p.r, m: m}
	units, err := unitsOf(s, rel)
	if err != nil {
		return err
	}
	owners := map[cluster.ShardID]bool{}
	for _, u := range units {
		id, err := s.owner(u)
		if err != nil {
			return err
		}
		owners[id] = true
	}
	return p.r.o.KeepsCopies(ctx, slices.Sorted(maps.Keys(owners)), serving(m))
}

// PauseAutomatic pauses or resumes the backfill of a table's placement change. It fails with 55000 if there
// is none.
func (p *Placements) PauseAutomatic(ctx context.Context, table types.OID, paused bool) error {
	rel, ok := p.r.Catalog().ByOID(table)
	if !ok || rel.Placement.Shadow == 0 {
		return types.Errorf("55000", "the placement change has already ended")
	}
	return p.transition(ctx, ddl.SetTransition, rel.Placement.Shadow, table, automaticLockWait, func(t *catalog.Transition) { t.Paused = paused })
}
