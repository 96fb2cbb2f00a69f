package router

import (
	"context"
	"fmt"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/session"
)

// runFollowUp runs the DML that a DDL statement implies, if any: the INSERT of CREATE TABLE AS, or the UPDATE
// that fills a new column. It returns the command tag.
func (d *definition) runFollowUp(ctx context.Context) (string, error) {
	if d.change.Then == nil {
		return d.change.Tag, nil
	}
	if err := d.announceBackfill(ctx, true); err != nil {
		return "", err
	}
	d.t.EndStatement(nil) // a retry of the DML must undo neither the DDL nor the announcement
	res, err := d.queryFollowUp(ctx)
	if err != nil {
		return "", clientError(err)
	}
	if d.change.Tag == "SELECT" {
		return fmt.Sprintf("SELECT %d", res.Count()), res.Rows.Close()
	}
	if err := res.Rows.Close(); err != nil {
		return "", err
	}
	return d.change.Tag, d.announceBackfill(ctx, false)
}

// followUpPlans bounds how often the DML of a DDL statement is planned.
const followUpPlans = 10

// queryFollowUp plans and runs the DML, and again if a shard refuses the plan because other DDL has committed. The
// session cannot do that, since it would repeat the DDL too.
func (d *definition) queryFollowUp(ctx context.Context) (*exec.Result, error) {
	for plans := 1; ; plans++ {
		d.env.Builtin = session.Renewed(d.env.Builtin)
		q, err := plan.Bind(d.change.Then, binder.Env{
			Catalog: d.t.Catalog(), SearchPath: d.t.o.Info.SearchPath(), Functions: d.t.r.Functions(), Builtin: d.env.Builtin, Backfill: true,
		})
		if err != nil {
			return nil, err
		}
		then := *d.env
		then.Follows = exec.FollowsNewest // all existing rows, as the DDL saw them
		if q.Nests && q.Volatile {
			then.Nested = &exec.Nesting{} // nothing here can undo a routine's writes, so no attempt may follow one
		}
		res, err := d.t.Query(ctx, q, &then)
		undone := session.WantsReplan(err) && then.Nested.Repeatable()
		if !undone || plans == followUpPlans {
			return res, err
		}
	}
}

// announceBackfill tells the shards that the UPDATE that fills a table's new columns begins or has ended. In
// between, they do not check the updated rows against constraints that are NOT VALID.
func (d *definition) announceBackfill(ctx context.Context, begins bool) error {
	update, ok := d.change.Then.(*sql.Update)
	if !ok {
		return nil
	}
	table := ""
	if begins {
		table = update.Table.Name.String()
	}
	w := d.s.newBatch()
	for _, id := range serving(d.s.m) {
		w.add(id, setLocal(session.BackfillSetting, table), nil, nil)
	}
	return w.run(ctx, false)
}
