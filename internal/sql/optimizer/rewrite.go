package optimizer

import (
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// pass is one rewrite of a whole plan. It returns a plan with the same rows, and needs no comparison
// of alternatives.
type pass struct {
	apply func(*rewriter, ir.Node) ir.Node
	// lifted reports that the pass also runs on each subquery that liftSubqueries takes out of the
	// plan. The other passes have seen that subquery in its place.
	lifted bool
}

// passes lists the rewrites in the order in which they run.
var passes = []pass{
	{apply: (*rewriter).foldConstants},
	{apply: func(_ *rewriter, root ir.Node) ir.Node { return inlineCTEs(root) }},
	{apply: (*rewriter).inlineExactSearches},
	{apply: (*rewriter).liftSubqueries},
	{apply: (*rewriter).unnestSubqueries, lifted: true},
	{apply: (*rewriter).pushConditions, lifted: true},
	{apply: (*rewriter).joinCatalogs, lifted: true},
	{apply: (*rewriter).listJoinKeys},
	{apply: (*rewriter).filterSearchedCTEs},
	{apply: (*rewriter).removeBarriers, lifted: true},
	{apply: (*rewriter).expandPartitions, lifted: true},
	{apply: (*rewriter).pruneColumns, lifted: true},
	{apply: (*rewriter).pageSearches, lifted: true},
}

// rewriter runs the passes over one statement.
type rewriter struct {
	passes     []pass // a field, because liftSubqueries runs them in turn
	estimates  *estimator
	budget     *ir.Budget
	folder     binder.Folder
	routed     bool                // a router asks
	barriers   bool                // the plan has security barriers
	partitions *PartitionExpansion // nil unless the plan has partitioned tables to expand
	sizes      SizeClasses         // for the keys of a search's joins
	initPlans  []*ir.SubPlan       // what liftSubqueries has taken out
}

func newRewriter(env *binder.Env, w *ir.Budget, o Options) *rewriter {
	e := newEstimator(env.Catalog)
	e.avoid, e.budget = env.Avoid, w
	return &rewriter{
		passes: passes, estimates: e, budget: w, folder: binder.Folder{Functions: env.Builtin, Budget: w},
		routed: env.Spread || env.Routed, barriers: o.Barriers, partitions: o.Partitions, sizes: o.Sizes,
	}
}

// normalize rewrites a bound plan into the form that the path search starts from.
func (r *rewriter) normalize(root ir.Node) ir.Node {
	for _, p := range r.passes {
		root = p.apply(r, root)
	}
	if len(r.initPlans) == 0 {
		return root
	}
	return &ir.InitPlans{Plans: r.initPlans, Body: root}
}

// normalizeLifted is normalize for a subquery that runs once, before the statement.
func (r *rewriter) normalizeLifted(root ir.Node) ir.Node {
	own := *r
	own.estimates = newEstimator(r.estimates.cat)
	own.estimates.avoid, own.estimates.budget = r.estimates.avoid, r.budget
	for _, p := range r.passes {
		if p.lifted {
			root = p.apply(&own, root)
		}
	}
	return root
}

// deep applies a rewrite of whole trees to the plan and to every plan inside its
// expressions, innermost first.
func (r *rewriter) deep(n ir.Node, f func(ir.Node) ir.Node) ir.Node {
	var inside func(ir.Node) ir.Node
	inside = func(n ir.Node) ir.Node {
		if !r.budget.Spend() {
			return n
		}
		return ir.MapSubPlans(ir.WithInputs(n, inside), func(p ir.Node) ir.Node { return r.deep(p, f) })
	}
	if n = inside(n); !r.budget.Live() {
		return n
	}
	return f(n)
}

// foldConstants folds every expression of a plan, and drops the filters that pass all rows.
func (r *rewriter) foldConstants(n ir.Node) ir.Node {
	if !r.budget.Spend() {
		return n
	}
	n = ir.WithInputs(n, r.foldConstants)
	n = ir.MapSubPlans(n, r.foldConstants)
	n = ir.WithExprs(n, r.folder.Fold)
	if f, ok := n.(*ir.Filter); ok {
		if c, ok := f.Cond.(*ir.Const); ok && !c.Value.IsNull() && c.Value.AsBool() {
			return f.Input
		}
	}
	return n
}

// liftSubqueries takes out the subqueries that run once, and the statistics of text searches.
func (r *rewriter) liftSubqueries(root ir.Node) ir.Node {
	l := &lifter{rewriter: r, joins: ir.ReadOnly(root), root: root}
	root = l.lift(rewriteTextSearch(l, root))
	r.initPlans = l.plans
	return root
}

// unnestSubqueries factors conditions out of OR, and turns subqueries into joins.
func (r *rewriter) unnestSubqueries(root ir.Node) ir.Node {
	return r.deep(root, func(n ir.Node) ir.Node { return unnester{r.estimates}.unnest(factorConditions(r.budget, n)) })
}

// pushConditions moves costly outputs above their limits, and conditions down to the scans.
func (r *rewriter) pushConditions(root ir.Node) ir.Node {
	return r.deep(root, func(n ir.Node) ir.Node { return push(r.budget, postponeCostly(r.budget, n), nil) })
}

// removeBarriers lowers the security barriers, once all leakproof conditions have crossed them.
func (r *rewriter) removeBarriers(root ir.Node) ir.Node {
	if !r.barriers {
		return root
	}
	return r.deep(root, func(n ir.Node) ir.Node { return lowerBarriers(n, tested{}) })
}

// expandPartitions replaces each scan of a partitioned table with the leaves that its filter permits.
func (r *rewriter) expandPartitions(root ir.Node) ir.Node {
	if r.partitions == nil {
		return root
	}
	return r.deep(root, func(n ir.Node) ir.Node { return r.partitions.expand(r.estimates.cat, r.budget, n) })
}

// pruneColumns drops the columns and joins that nothing reads.
func (r *rewriter) pruneColumns(root ir.Node) ir.Node { return pruneRoot(r.budget, root) }

// pageSearches cuts the pages of an approximate search with OFFSET from one sequence of rows.
func (r *rewriter) pageSearches(root ir.Node) ir.Node { return r.deep(root, r.estimates.pages) }
