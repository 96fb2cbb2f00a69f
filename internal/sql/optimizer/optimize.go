package optimizer

import (
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Options are the inputs of the optimizer that Env does not have.
type Options struct {
	Barriers   bool                // the plan has security barriers
	Partitions *PartitionExpansion // nil unless the plan has partitioned tables to expand
	Sizes      SizeClasses         // what estimates assume for LIMIT, OFFSET and bounds that vary by execution
}

// Optimize rewrites a bound plan and chooses its paths. It changes the plan's common table
// expressions in place. Unless env.Spread is set, it also returns what a router needs to choose again.
func Optimize(root ir.Node, env *binder.Env, w *ir.Budget, o Options) (ir.Node, *Normalized, error) {
	env.Avoid.Influenced = env.Builtin.Deviations()
	root = newRewriter(env, w, o).normalize(root)
	options := searchOptions{spread: env.Spread, inOrder: env.InOrder, avoid: env.Avoid, cursor: env.Cursor, sizes: o.Sizes, share: env.LargestShare}
	chosen := choosePaths(root, env.Catalog, w, options)
	if options.spread {
		return chosen, nil, w.Err
	}
	options.spread, options.inOrder = true, nil
	return chosen, &Normalized{root, chosen, options}, w.Err
}

// searchOptions are the parts of an Env that the search depends on.
type searchOptions struct {
	spread  bool
	inOrder binder.InOrderer
	avoid   binder.Avoid
	cursor  bool
	sizes   SizeClasses
	share   func() float64
}

// Normalized is a plan before the path search, with what a router needs to repeat that search.
type Normalized struct {
	root, chosen ir.Node
	options      searchOptions
}
