package logical

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// Copied counts the work of Pipeline.Copy. A replaced row counts as deleted and as sent.
type Copied struct {
	Tables        int
	Sent, Deleted int64
}

// Copy copies the tables once, from one snapshot of the source in one transaction of the
// destination. It needs no slot or publication, and stores no state.
func (p Pipeline) Copy(ctx context.Context) (done Copied, err error) {
	l, err := p.connect(ctx)
	if err != nil {
		return done, err
	}
	defer l.close()
	if err := l.from.Run(ctx, pgclient.BeginSnapshot); err != nil {
		return done, err
	}
	snapshot, err := pgclient.Value[string](ctx, l.from, "SELECT pg_export_snapshot()")
	if err != nil {
		return done, fmt.Errorf("source: %w", err)
	}
	plan, err := l.plan(ctx)
	if err != nil {
		return done, err
	}
	schema, err := plan.schema(ctx, snapshot)
	if err != nil {
		return done, err
	}
	load := applier.Load{From: l.from, To: l.to, Tables: plan.names(), Rules: &plan.rules, Overwrite: p.Overwrite, Notice: l.Notice, Schema: schema}
	err = l.to.Transaction(ctx, func() (err error) {
		done.Deleted, done.Sent, err = load.Run(ctx)
		return err
	})
	done.Tables = len(load.Tables)
	return done, err
}
