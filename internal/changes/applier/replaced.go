package applier

import (
	"context"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/changes/history"
	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/sql"
)

// checkReplaced refuses a truncation that only stands for a rewrite at the source, if it would erase rows or columns that
// the destination has of its own.
func checkReplaced(ctx context.Context, s *session, r *relation) error {
	if s.change == nil || s.Overwrite {
		return nil
	}
	replaced := s.change.summary.Replaced
	at := slices.IndexFunc(replaced, func(t history.ReplacedTable) bool { return t.OID == r.RelationID })
	if at < 0 {
		return nil
	}
	t, err := s.newTarget(ctx, r)
	if err != nil {
		return err
	}
	rows, err := pgclient.Value[int64](ctx, s.store.Conn, "SELECT count(*) FROM "+t.table.Only())
	if err != nil || rows == 0 {
		return err
	}
	const refusal = "the source has rewritten table %s, which would erase %s that only the destination has: %w"
	if own := rows - replaced[at].Rows; own > 0 {
		return fmt.Errorf(refusal, r.name, fmt.Sprintf("%d of %d rows", own, rows), ErrNotEmpty)
	}
	for _, c := range t.table.Columns {
		if !c.Generated && !slices.ContainsFunc(t.columns, func(sent pgclient.Column) bool { return sent.Name == c.Name }) {
			return fmt.Errorf(refusal, r.name, "the values of a column, "+sql.QuoteIdent(c.Name)+",", ErrNotEmpty)
		}
	}
	return nil
}
