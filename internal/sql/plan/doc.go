// Package plan turns a syntax tree and a catalog into a typed plan, and splits a plan into what each
// shard runs and what a router merges.
//
// It is the public face of the planner. It owns [Query], a plan with what a session must know to run
// it, and calls the phases, which are packages in internal/sql. Each imports only those above it:
//
//	ir         the operators and expressions that all phases share
//	binder     syntax tree to plan: names, types, views, policies, constraints
//	optimizer  rewrites, costs, path search with join methods, distribution
//	explain    plan to the text of EXPLAIN
//
// # The life of a statement
//
//  1. [Bind] calls binder.Bind and optimizer.Optimize, and derives the flags of the Query (query.go).
//     The result is the generic plan, which is correct for all parameters; sessions cache it. A
//     statement of one row by its primary key is marked to run without operators (brief.go).
//  2. For each execution, [Query.Pruned] may choose a custom plan (variants.go). A statement keeps one
//     for each outcome of a parameter or setting that selects a branch of a condition, a rare value, an
//     index or the size class of a LIMIT, up to 64, and one for each set of partitions that its values select.
//     Planning every execution was rejected: a point read would pay for it.
//  3. On a router, [Query.Distributed] puts [Gather] nodes where shards take over (distributed.go), and
//     finds the statements that one shard answers whole (direct.go). [Gather.SQL] is the text that a
//     shard receives, and plans again from step 1.
//
// # Invariants
//
//   - A Query does not change once it is returned, apart from its caches of other plans, which are safe
//     for concurrent use. Sessions share it, so it keeps nothing of the session that planned it.
//   - A failure of planning, such as a cancel request, is never cached.
//   - Privileges are collected when a statement is bound, and checked each time it runs ([Permitted]).
//
// # Example
//
//	SELECT kind FROM events WHERE day = $1 AND ($2::int IS NULL OR kind = $2)
//
// events is partitioned by day. The generic plan reads all partitions and tests the OR. For (1, NULL),
// Pruned plans the statement with $2 IS NULL as true, which removes the OR, and then for the one
// partition that has day 1. An execution with (2, NULL) finds both plans in the cache.
package plan
