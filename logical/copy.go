package logical

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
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
	err = l.to.Transaction(ctx, func() error {
		done = Copied{}
		if err := l.define(ctx, schema, false); err != nil {
			return err
		}
		for _, t := range plan.tables {
			deleted, sent, err := applier.TableCopy{From: l.from, To: l.to, Table: t.Name, Rules: &plan.rules, Overwrite: p.Overwrite}.Run(ctx)
			if err != nil {
				return fmt.Errorf("cannot copy table %s: %w", t, err)
			}
			done = Copied{done.Tables + 1, done.Sent + sent, done.Deleted + deleted}
		}
		if err := l.define(ctx, schema, true); err != nil {
			return err
		}
		return pgclient.CopySequences(ctx, l.from, l.to)
	})
	return done, err
}

// define runs the statements that come before the rows, or the late ones.
func (l *link) define(ctx context.Context, schema []schemacopy.Statement, late bool) error {
	for _, s := range schema {
		if s.Late != late {
			continue
		}
		if err := s.Run(ctx, l.to, l.Notice); err != nil {
			return fmt.Errorf("destination: %w", err)
		}
	}
	return nil
}
