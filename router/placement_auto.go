package router

import (
	"context"
	"time"

	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/ddl"
	"github.com/heliosdb/helios/types"
)

// automaticLockWait bounds the attempts of an automatic change to lock its table, until the next round.
const automaticLockWait = 2 * time.Second

// BeginAutomatic starts to take a table with strategy auto out of its group; Run copies the rows. The change
// yields to users' DDL. It fails with 55P03 if the table's writers do not pause.
func (p *Placements) BeginAutomatic(ctx context.Context, table types.OID, options string, rowsPerSecond int64) error {
	parsed, err := parseOptions(options)
	if err != nil {
		return err
	}
	state := catalog.Transition{RowsPerSecond: rowsPerSecond, Automatic: true}
	_, err = p.apply(ctx, ddl.Step{Kind: ddl.BeginChange, Table: table, Options: parsed, State: state}, automaticLockWait)
	return err
}

// PauseAutomatic pauses or resumes the copy of a table that has a shadow.
func (p *Placements) PauseAutomatic(ctx context.Context, table types.OID, paused bool) error {
	rel, ok := p.r.Catalog().ByOID(table)
	if !ok || rel.Placement.Shadow == 0 {
		return types.Errorf("55000", "the placement change has already ended")
	}
	return p.transition(ctx, ddl.SetTransition, rel.Placement.Shadow, table, automaticLockWait, func(t *catalog.Transition) { t.Paused = paused })
}

// automaticRest is how many times as long as a batch took an automatic copy, or the purge of a retired table,
// then pauses.
const automaticRest = 3

// restAfter returns the pause after a batch of a copy. One that nobody has asked for leaves most of the time
// to clients. It stops doing so when it has copied twice the expected rows, because it would never
// overtake clients that append faster.
func restAfter(state *catalog.Transition, took time.Duration, batch, copied, expected int64) (rest time.Duration) {
	if state.RowsPerSecond > 0 {
		rest = time.Duration(batch)*time.Second/time.Duration(state.RowsPerSecond) - took
	}
	if state.Automatic && copied < 2*expected {
		rest = max(rest, automaticRest*min(took, time.Second)) // a longer batch has waited for something
	}
	return rest
}
