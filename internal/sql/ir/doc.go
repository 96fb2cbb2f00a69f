// Package ir is the planner's intermediate representation: a typed relational algebra, with the
// traversals and predicates that all phases need.
//
// The binder produces it from a syntax tree, the optimizer transforms it, internal/sql/exec runs it and explain
// prints it. Logical and physical plans are one tree. The optimizer records its choices in fields, such
// as Scan.Access and Join.Probe, and adds a few operators of its own. This package makes no choice and
// knows no cost model.
//
// # Plans and expressions
//
// A [Node] is an operator that returns rows; an [Expr] computes a value from the input row of its node.
// A [Column] is a position in that row, not a name, so a rewrite that moves an expression must renumber
// it ([Remap], [ShiftColumns], [Substitute]).
//
// A correlated subquery never reads the rows around it. Its [SubPlan], or a lateral [Join], evaluates
// Args into a frame, whose values the inner plan reads as [Outer].
//
// A [Gather] marks where shards take over. Its fragment travels as SQL text, which the shard plans
// again, and its [Route] says which shards to ask.
//
// # Files
//
//   - Operators: node.go and cols.go; physical.go has those that only the optimizer makes, and
//     barrier.go the security barrier. Expressions: expr.go, routine.go. Constructors: build.go.
//   - Access paths: access.go, breakeven.go, indexonly.go, inverted.go. terms.go and ranges.go extract
//     the conditions that an index or a shard key can use.
//   - Writes: write.go, foreign.go, trigger.go. partition.go routes rows to the leaves of a partitioned
//     table, whose nodes a [LeafBinder] binds on first use.
//   - Traversal: walk.go for expressions, walknode.go for plans, key.go for equality of expressions.
//   - Predicates: properties.go (volatility, side effects), implied.go (one condition implies another),
//     pushable.go (shards can evaluate it), family.go (types), sequenceorder.go.
//   - Shards: gather.go and route.go. shardsql.go and shardsqlexpr.go deparse a fragment;
//     framevalues.go, shardupsert.go and searchsample.go print its special forms.
//   - Limits of planning: budget.go, size.go. Measurements of EXPLAIN ANALYZE: actual.go.
//
// # Invariants
//
//   - A finished plan is immutable, and sessions share it. A rewrite copies the nodes that it changes
//     ([WithInputs], [WithExprs]). Common table expressions are the exception: rewrites change them in
//     place, so a plan that is optimized twice is first copied by [WithOwnCTEs].
//   - Every expression has its final type. All names are resolved and all casts are explicit.
//   - An access path is implied by its scan's filter, so a source may ignore it.
//   - internal/sql/plan exports the nodes and expressions by alias, so their exported fields and methods are
//     public API. What only the planner needs is a function, or is in notes.go.
//
// A new operator needs Cols and Inputs, its cases in walknode.go, an estimate in the optimizer, a title
// in explain and an implementation in internal/sql/exec. If shards may run it, it also needs a case in
// shardsql.go.
//
// # Example
//
//	SELECT name FROM customers c
//	WHERE id = 3 + 4 AND EXISTS (SELECT FROM orders o WHERE o.customer = c.id)
//
// is bound to this plan, in which #n is a Column and ^n an Outer:
//
//	Project #1
//	  Filter And(#0 = 3 + 4, SubPlan(EXISTS, Args: #0))
//	    Scan customers
//
//	the SubPlan's plan:
//	Project
//	  Filter #1 = ^0
//	    Scan orders
package ir
