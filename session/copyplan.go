package session

import (
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/internal/sql/tablelock"
	"github.com/heliosdb/helios/types"
)

// plannedSink stores the rows of COPY FROM by an INSERT that the session plans. The engines' own
// sinks know nothing of triggers, functions that run statements, or the replication role.
type plannedSink struct {
	session *Session
	table   types.OID
	columns []int16
	where   sql.Expr
	log     *exec.KeyLog
	query   *plan.Query
	rows    int64
}

// openCopy returns the sink for the rows of COPY FROM, and fires the BEFORE STATEMENT triggers.
func openCopy(ctx context.Context, s *Session, rel *catalog.Relation, columns []int16, where sql.Expr, env *exec.Env) (RowSink, error) {
	if _, err := s.tables.take(ctx, s.tx.tx, rel, tablelock.RowExclusive); err != nil {
		return nil, err
	}
	switch {
	case plansCopy(s, rel, where):
	case rel.Temp:
		return s.copyIntoTemp(s.tx.tx, rel, columns, where)
	default:
		return s.tx.tx.CopyIn(ctx, rel, columns, where, env)
	}
	sink := &plannedSink{session: s, table: rel.OID, columns: columns, where: where, log: env.Log}
	if err := sink.plan(); err != nil {
		return nil, err
	}
	return sink, fireBefore(ctx, s, sink.query.Triggers)
}

// plansCopy reports whether COPY FROM needs a plannedSink.
func plansCopy(s *Session, rel *catalog.Relation, where sql.Expr) bool {
	return !s.inner() && (s.values.often().replica || s.restrictor.waives() || rel.Partitioned() || len(rel.Triggers) > 0 || rel.CallsFunctions() || where != nil && len(s.catalog().Functions()) > 0)
}

// CheckCopyTriggers returns 40001 if a table has got a trigger since the session passed it to
// Tx.CopyIn. An engine calls it when it plans the COPY again, because its sink fires no triggers.
func CheckCopyTriggers(opened, now *catalog.Relation) error {
	if len(now.Triggers) <= len(opened.Triggers) {
		return nil
	}
	return types.Errorf("40001", "could not serialize access: table %q got a trigger during COPY", now.Name).
		WithHint("Run the transaction again.")
}

// endCopy enforces foreign keys and fires the AFTER triggers.
func endCopy(ctx context.Context, s *Session, sink RowSink, log *exec.KeyLog) error {
	if planned, ok := sink.(*plannedSink); ok {
		return afterStatement(ctx, s, planned.query.Triggers, log)
	}
	return s.watchKeys(ctx, log)
}

func (c *plannedSink) plan() (err error) {
	rel, ok := c.session.catalog().ByOID(c.table)
	if !ok {
		return types.Errorf("42P01", "the table of the COPY was dropped")
	}
	c.query, err = plan.CopyInto(rel, c.columns, c.where, c.session.bindEnv(nil))
	return err
}

// Write stores rows.
func (c *plannedSink) Write(ctx context.Context, rows []types.Row) error {
	s, stale := c.session, false
	return s.replanning(ctx, func() error {
		if stale {
			if err := c.plan(); err != nil {
				return err
			}
		}
		stale = true
		env := s.execEnv(nil)
		env.Log, env.Attempts = &exec.KeyLog{}, &engineAttempts{of: &s.repeated}
		err := runNesting(ctx, s, c.query, nil, env, func() error {
			res, err := s.tx.tx.Query(ctx, plan.WithRows(c.query, rows), env)
			if err != nil {
				return err
			}
			c.rows += res.Count()
			c.log.Append(env.Log)
			return res.Rows.Close()
		})
		s.tx.tx.EndStatement(err)
		return err
	})
}

// Close ends the COPY.
func (c *plannedSink) Close(context.Context) (int64, error) { return c.rows, nil }
