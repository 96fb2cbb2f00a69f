package session

import (
	"context"

	"github.com/heliosdb/helios/sql"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/sql/exec"
	"github.com/heliosdb/helios/sql/plan"
	"github.com/heliosdb/helios/types"
)

// plannedSink stores the rows of COPY FROM by an INSERT that the session plans. The engines' own
// sinks know nothing of the session's replication role.
type plannedSink struct {
	session *Session
	table   types.OID
	columns []int16
	where   sql.Expr
	log     *exec.KeyLog
	query   *plan.Query
	rows    int64
}

// openCopy returns the sink for the rows of COPY FROM.
func openCopy(ctx context.Context, s *Session, rel *catalog.Relation, columns []int16, where sql.Expr, env *exec.Env) (RowSink, error) {
	switch {
	case rel.Temp:
		return s.copyIntoTemp(s.tx.tx, rel, columns, where)
	case !plansCopy(s):
		return s.tx.tx.CopyIn(ctx, rel, columns, where, env)
	}
	sink := &plannedSink{session: s, table: rel.OID, columns: columns, where: where, log: env.Log}
	return sink, sink.plan()
}

// plansCopy reports whether COPY FROM needs a plannedSink.
func plansCopy(s *Session) bool { return s.values.often().replica }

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
		env.Log = c.log
		res, err := s.tx.tx.Query(ctx, plan.WithRows(c.query, rows), env)
		if err == nil {
			c.rows += res.Count()
			err = res.Rows.Close()
		}
		s.tx.tx.EndStatement(err)
		return err
	})
}

// Close ends the COPY.
func (c *plannedSink) Close(context.Context) (int64, error) { return c.rows, nil }
