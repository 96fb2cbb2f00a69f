package router

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/internal/sql/explain"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
)

// Explain implements EXPLAIN. It sets the distributed plan in out, and annotates each Gather with how many of
// the shards and cells it asks.
func (t *Tx) Explain(ctx context.Context, q *plan.Query, env *exec.Env, out *explain.Explanation) (err error) {
	d := q
	if env.Relay == nil {
		if d, err = q.DistributedIn(ctx, t.Catalog()); err != nil {
			return err
		}
	} else if err := t.aimer().aim(ctx, env.Relay, env); err != nil {
		return err
	}
	out.Root = d.Root
	if out.Analyze {
		return t.explainRun(ctx, q, env, out)
	}
	m, err := t.r.clusterMap()
	if err != nil {
		return err
	}
	s := &statement{t: t, r: t.r, q: d, env: env, m: m, settings: t.settings(), at: t.r.Heard()}
	out.Gather = func(g *ir.Gather) string { return s.describe(ctx, g) }
	return nil
}

// describe returns EXPLAIN's annotation of a Gather that has not run: the shards and cells that it would ask,
// or a placeholder if the choice depends on values not known yet.
func (s *statement) describe(ctx context.Context, g *ir.Gather) string {
	if _, args := g.SQL(); readsOuter(args) {
		return "shards=by row"
	}
	if u, ok := uniqueLookupOf(s, g); ok {
		return fmt.Sprintf("shards=1/%d by %s", len(serving(s.m)), u.access.Index.Name)
	}
	// A value of an InitPlan is not computed for EXPLAIN, and asking for it is an error.
	targets, err := s.targets(ctx, s.env, g)
	if err != nil {
		return "shards=unknown until run"
	}
	if s.mu.touched.gathers[g] == nil {
		s.noteGather(g, len(targets), 0, 0, "")
	}
	return s.mu.touched.gathers[g].String()
}

// String formats the counts as EXPLAIN shows them.
func (g *gatherStats) String() string {
	text := fmt.Sprintf("shards=%d/%d", g.shards, g.shardsAll)
	if g.cellsAll > 0 {
		text += fmt.Sprintf(" cells=%d/%d (%s)", g.cells, g.cellsAll, g.reason)
	}
	return text
}

// analysis is the state of a running EXPLAIN ANALYZE. The functions and triggers of its statement run other
// statements in the same transaction, which it does not explain.
type analysis struct {
	options   string
	env       *exec.Env  // identifies the statement
	statement *statement // its last attempt
}

// adopt records s as the latest attempt if it is the explained statement, and then returns the EXPLAIN
// options. Otherwise it returns "". a may be nil.
func (a *analysis) adopt(s *statement) (options string) {
	if a == nil || a.env != s.env {
		return ""
	}
	a.statement = s
	return a.options
}

// explainRun implements EXPLAIN ANALYZE: it runs the query, discards its rows, and reports what each Gather
// asked and its slowest shard's plan.
func (t *Tx) explainRun(ctx context.Context, q *plan.Query, env *exec.Env, out *explain.Explanation) error {
	outer, run := t.explain, &analysis{options: out.Encode(), env: env}
	t.explain = run
	defer func() { t.explain = outer }()
	res, err := t.Query(ctx, q, env)
	if err != nil {
		return err
	}
	if err := exec.Discard(ctx, res); err != nil {
		return err
	}
	s := run.statement
	out.Searches = s.mu.touched.searches.lines()
	asked := func(g *ir.Gather) *gatherStats {
		if g.Each != nil && s.mu.touched.gathers[g.Each.Gather] != nil {
			return s.mu.touched.gathers[g.Each.Gather]
		}
		return s.mu.touched.gathers[g]
	}
	out.Gather = func(g *ir.Gather) string {
		if st := asked(g); st != nil {
			return st.String()
		}
		return ""
	}
	out.Inside = func(g *ir.Gather) string {
		if st := asked(g); st != nil {
			return st.plan
		}
		return ""
	}
	return nil
}

// noteShardPlan records the plan that a shard reports for a Gather under EXPLAIN ANALYZE, if that shard is
// the slowest so far.
func (s *statement) noteShardPlan(g *ir.Gather, text string) {
	took, inner, ok := strings.Cut(text, " ")
	n, err := strconv.ParseInt(took, 10, 64)
	if !ok || err != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.touched.searches.add(inner)
	if st := s.mu.touched.gathers[g]; st != nil && n >= st.took {
		st.plan, st.took = inner, n
	}
}
