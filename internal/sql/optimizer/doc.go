// Package optimizer turns a bound plan into the cheapest plan that it finds with the same rows, and
// cuts that into the parts for shards and router.
//
// [Optimize] takes the plan of binder.Bind, and the statistics in the catalog. It returns a plan with
// access paths, join order and join methods. [Distribute] takes that and returns a router's plan. The
// phases are:
//
//	normalize   heuristic rewrites that need no comparison of plans   rewrite.go
//	search      cost-based choice of indexes, join order and methods  pathsearch.go
//	distribute  on a router: cut the plan into SQL for the shards     distribute.go
//	use order   prove what order arrives; drop or shorten sorts       ordering.go
//
// optimize.go calls them. Distribution is in this package because it shares its model of where a plan can
// run with the search, which costs each path by that.
//
// # Rewrites
//
// The table passes in rewrite.go lists them in order:
//
//  1. Constant folding.
//  2. Inlining of common table expressions (inlinecte.go), and of a materialized one that only an
//     exact vector search reads (searchcte.go).
//  3. Uncorrelated subqueries become init plans or short lists (initplan.go, notin.go). So does a
//     subquery of at most one row that bounds the other side of a join, such as the cursor of a page
//     (singlerow.go). Text searches and bounds on ranks take the form that an index serves
//     (textsearch.go). A subquery that filters a vector search becomes a list (searchlists.go), and a
//     query vector that cannot be an init plan becomes a join (searchquery.go).
//  4. Conditions move out of OR (conditions.go, negation.go), and subqueries are decorrelated into
//     joins (unnest.go, decorrelate.go).
//  5. Costly outputs move above their LIMIT (postpone.go). Predicate pushdown (pushdown.go) also
//     carries a constant, list or closed range on one join key to the other (constants.go). A vector
//     search gets the keys of a join that restricts it (searchkeys.go), and its conditions enter the
//     materialized expression that it reads. Joins of system catalogs follow rules of their own (catalogjoin.go).
//  6. Security barriers are lowered (barrier.go).
//  7. Partition pruning (partitionscan.go).
//  8. Column pruning and join removal (prune.go).
//  9. The pages of an approximate search are cut from one sequence of rows (paging.go).
//
// A pass that is marked lifted also runs on each subquery that pass 3 takes out of the plan.
//
// A new rewrite is a function from plan to plan in a file of its own, and a row in that table. If it
// can make a plan slower, it is not a rewrite but an alternative path of the search.
//
// # Path search
//
// The search works from the root down with memoization, as Volcano does with required physical
// properties. A demand states the order that a consumer wants, how many rows it will probably read, and
// how many at most. Each operator turns its demand into demands on its inputs, and returns the cheapest
// path: a plan with its start-up cost, total cost, order and location (path.go). A distance is one more
// order, which a vector index delivers if the demand has a bound.
//
//   - Cardinality and cost: estimate.go, estimatejoin.go, selectivity.go. HAVING on a count or sum is
//     estimated from the size of the groups and the column's statistics (having.go), because a fixed
//     share makes rare groups look common.
//   - Scans: scanpaths.go, access.go, indexkeys.go, indexunion.go, inverted.go, bulk.go; nearest.go,
//     score.go and ranking.go for top-k searches; point.go for one row by its primary key. Behind a
//     large OFFSET, a page is first found by its primary keys, which an index often covers (offset.go).
//     A LIMIT of up to 256 rows always uses an index that returns exactly those rows in order, however
//     small the table seems: statistics count neither a job queue's backlog nor its deleted rows.
//   - Groups, windows, UNION and WITH: grouppaths.go, ctepaths.go.
//   - Joins: adjacent joins form a region (joinregion.go), whose equalities form equivalence classes,
//     so that any two tables of a class can be joined directly (equivalence.go). joinpaths.go orders up
//     to nine tables by dynamic programming, and more greedily. joinbuild.go makes the nodes of the
//     winner.
//
// A join is a hash join unless an index lookup (lookup.go) or a merge (mergepath.go) is cheaper. A new
// join method goes beside those: a file with a function that prices it, as tryLookup does, called from
// region.join, or from pipelineFrom if it depends on order. It records its choice in the type joined,
// from which joinBuilder.node sets a field of ir.Join. internal/sql/exec then runs it, and explain names it.
// A method that depends on order sets a note instead, which proveMerge turns into the field once the
// order is proven.
//
// Some choices wait for run time. A join changes from lookups to hashing when its outer rows are many.
// An index scan whose array or range is unknown compares its cost for the actual values with that of
// another index or of reading the table (breakeven.go). specialize.go and pagesize.go find the
// parameters for whose values internal/sql/plan keeps separate plans.
//
// # Plans that stop early
//
//   - ir.Pages asks the shards for a growing LIMIT at one snapshot, skips the rows already returned,
//     and finally streams the rest.
//   - A lookup join keeps the order of its outer rows, and fetches partners in growing batches.
//   - A merge join changes to lookups if it passes over too many right rows. A router never chooses it:
//     there a page of the right side costs a round trip, as does a batch of lookups.
//   - ir.Presorted sorts, groups or computes windows over one run of equal leading keys at a time
//     (incremental sort). UNION ALL merges branches that arrive in order.
//   - A materialized CTE is computed only as far as it is read, if all readers stop early. A statement
//     that writes, locks or calls a volatile function computes it whole, so that its effects do not
//     depend on the size of a batch.
//
// Such a plan reads on if fewer rows pass than estimated. To bound that loss, it performs the most
// selective joins first, and has a quota: a third of the cost of the best plan for all rows, or twice
// the rows expected. Beyond it, Pages runs that plan and skips the rows already returned.
//
// A vector index cannot feed these operators: a search for more rows may find a nearer one that the
// last has missed. ir.Widen over-fetches instead: it runs the joins, groups, ranks or ties over the
// nearest rows, and starts again over more if they are too few (widen.go). A join with very few rows,
// such as the one that has the query vector, becomes a search for each of them (searchjoin.go). A
// condition that shards cannot evaluate is tested on pages of the nearest rows (searchcalls.go).
//
// # Distribution
//
// distribute.go works from the leaves up, and gives each subtree a site: any shard, one shard, all
// shards or the router. The largest subtrees that shards can run become Gathers. Colocated joins and
// partial aggregates run on the shards (distjoin.go), as do top-k searches (distnearest.go) and upserts
// (shardupsert.go). A broadcast join sends its small side to the shards as arrays (broadcast.go). Other
// joins run on the router, which sends the keys of one side to filter the other (partners.go).
// Correlated subqueries are sent for many outer rows at once (correlated.go). locality.go decides
// whether shards or the router enforce a write's keys.
//
// [Confine] proves from which values of the shard keys a plan takes all its rows (confine.go, origins.go). If one
// shard has those, it runs the whole statement, and the plan is not distributed.
//
// # Invariants
//
//   - The search never removes a sort. It arranges for order to arrive, and ordering.go proves what
//     does, so a wrong guess costs time but no correctness.
//   - The search and distribution do not change their input. A standby distributes a plan that it also
//     runs.
//   - Only leakproof conditions cross a security barrier, and no rewrite moves a volatile condition.
//   - Every rewrite spends from an ir.Budget for each node, so timeouts and cancel requests end
//     planning. None may visit a subquery twice per level of nesting; TestNestingIsPolynomial in
//     internal/sql/plan checks that.
//
// # Example
//
//	SELECT name FROM customers c
//	WHERE id = 3 + 4 AND EXISTS (SELECT FROM orders o WHERE o.customer = c.id)
//
// Pass 1 folds 3 + 4. Pass 4 turns EXISTS into a semi join. Pass 5 moves id = 7 into the scan of
// customers and derives customer = 7 for orders. Pass 8 leaves only that column of orders, so the
// search finds an index that covers it:
//
//	Hash Semi Join
//	  Hash Cond: (id = customer)
//	  ->  Index Scan using customers_pkey on customers c
//	        Index Cond: (id = 7)
//	  ->  Index Only Scan using orders_customer on orders o
//	        Index Cond: (customer = 7)
//
// Both tables are placed by id, so the join is not colocated. Distribute leaves it on the router, over
// a Gather for each scan. The one for customers goes to the shard that has id 7.
package optimizer
