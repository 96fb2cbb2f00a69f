package shard

import (
	"context"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// copyIn is a COPY FROM in progress. Each batch runs as an INSERT of VALUES that is planned once.
type copyIn struct {
	t    *Tx
	rel  *catalog.Relation
	cols []int16
	// where is the WHERE clause of the COPY, or nil.
	where sql.Expr
	q     *plan.Query
	env   exec.Env
	rows  int64
}

// CopyIn opens a table for COPY FROM. Rows take the path of INSERT, including defaults and checks: the plan
// is that of INSERT … VALUES ($1, …), run for every row of a batch.
func (t *Tx) CopyIn(_ context.Context, rel *catalog.Relation, cols []int16, where sql.Expr, env *exec.Env) (session.RowSink, error) {
	c := &copyIn{t: t, rel: rel, cols: cols, where: where, env: *env}
	return c, c.plan()
}

func (c *copyIn) plan() (err error) {
	c.q, err = plan.CopyInto(c.rel, c.cols, c.where, binder.Env{
		Catalog: c.t.Catalog(), SearchPath: c.env.Builtin.SearchPath, Functions: c.t.e.Functions(), Builtin: c.env.Builtin,
		Moved: c.env.Moved, Checked: c.t.o.Info.Login == RouterRole, Fills: c.t.o.Info.Login == RouterRole,
	})
	return err
}

// Write inserts a batch of rows, and plans again if the table's definition has changed.
func (c *copyIn) Write(ctx context.Context, rows []types.Row) error {
	opened := c.rel
	res, err := c.insert(ctx, rows)
	if session.WantsReplan(err) && c.renew() { // only the first batch can wait for DDL
		if err = c.plan(); err == nil && c.t.o.Info.Login != RouterRole {
			err = session.CheckCopyTriggers(opened, c.rel)
		}
		if err == nil {
			res, err = c.insert(ctx, rows)
		}
	}
	if err != nil {
		return err
	}
	c.rows += res.Count()
	return res.Rows.Close()
}

func (c *copyIn) insert(ctx context.Context, rows []types.Row) (*exec.Result, error) {
	env := c.env
	return c.t.Query(ctx, plan.WithRows(c.q, rows), &env)
}

// renew switches to the table's newest definition. It returns false if the table is gone, or a column that
// the client sends was dropped or changed its type.
func (c *copyIn) renew() bool {
	now, ok := c.t.Catalog().ByOID(c.rel.OID)
	if !ok {
		return false
	}
	for _, n := range c.cols {
		if x := now.Columns[n-1]; x.Dropped || x.Type != c.rel.Columns[n-1].Type {
			return false
		}
	}
	c.rel = now
	return true
}

// Close ends the COPY and returns the number of rows inserted.
func (c *copyIn) Close(context.Context) (int64, error) { return c.rows, nil }
