package shard

import (
	"strconv"
	"time"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// PlanParameter is the parameter status in which a shard sends a router the result of EXPLAIN ANALYZE: the
// microseconds taken, a space, and the plan.
const PlanParameter = "helios.plan"

// explainedRows wraps a statement's rows, and sends the executed plan in PlanParameter when they are closed.
type explainedRows struct {
	exec.Rows
	t        *Tx
	q        *plan.Query
	env      *exec.Env
	options  string
	since    time.Time
	reported bool

	searches *[]string // notes on vector index searches
}

// explained wraps rows in explainedRows if the router sent EXPLAIN options, and otherwise returns them
// unchanged.
func (t *Tx) explained(rows exec.Rows, q *plan.Query, env *exec.Env, options string) exec.Rows {
	if options == "" {
		return rows
	}
	return &explainedRows{Rows: rows, t: t, q: q, env: env, options: options, searches: t.searches, since: time.Now()}
}

func (r *explainedRows) Close() error {
	err := r.Rows.Close()
	if !r.reported {
		r.reported, r.t.searches = true, nil
		x := &explain.Explanation{
			Root: r.q.Root, Catalog: r.t.Catalog(), Actuals: r.env.Actuals, ExplainOptions: explain.DecodeOptions(r.options),
			Searches: *r.searches,
		}
		took := strconv.FormatInt(time.Since(r.since).Microseconds(), 10)
		r.t.o.Info.ParameterStatus(PlanParameter, took+" "+x.Inner())
	}
	return err
}
