// Package binder performs semantic analysis: it turns a syntax tree and a catalog into a typed plan,
// with PostgreSQL's rules and errors.
//
// [Bind] takes a statement and an [Env], and returns a [Statement]: a plan of ir nodes in the shape of
// the text, the types of its parameters, and the relations and privileges that it needs. [BindExpr] and
// its like bind the expressions that definitions store. The binder does the work of PostgreSQL's parse
// analysis and of its rewrite system, so whatever changes the meaning of a statement belongs here:
// views, policies, defaults, constraints, collations. What only makes it faster belongs in the
// optimizer.
//
// # Technique
//
// Binding is one recursive descent. A binder holds the state of the statement, and a block that of one
// query block. A scope maps the names that a clause can see to columns of its input row. A name that
// only an enclosing block has becomes an argument of the subquery's frame.
//
// A SELECT is bound in PostgreSQL's order of clauses and operands, because the first use of a parameter
// decides its type. Aggregates, window functions and set-returning calls first become placeholders,
// which are replaced with columns once their operators are stacked on FROM and WHERE.
//
// # Files
//
//   - Entry and names: bind.go, env.go, scope.go, system.go, variable.go, suggest.go, limits.go.
//     meaning.go, operands.go, overload.go and trace.go record what names meant, for definitions that
//     are stored as text.
//   - Queries: select.go, from.go, fromfunc.go, tablesample.go, setop.go, group.go, grouping.go,
//     window.go, windowframe.go, lock.go, locklift.go, postpone.go, keyorder.go. WITH: with.go, recursion.go,
//     searchcycle.go.
//   - Expressions: bindexpr.go, conditional.go, array.go, field.go, subquery.go, rowquery.go,
//     extended.go. fold.go is constant folding, which the optimizer uses too.
//   - Calls: call.go, routine.go, inline.go, useraggregate.go, extension.go, queryfuncs.go.
//   - Types: coerce.go, cast.go, regname.go, composite.go, domain*.go, padding.go.
//     Collations: collation.go, collated*.go.
//   - Writes: insert.go, dml.go, merge.go, conflict.go, assigntarget.go, updatable.go,
//     partitionwrite.go. What they must check or fire: foreign.go, exclusion.go, trigger.go,
//     publication.go.
//   - Security: permission.go collects privileges; policy.go applies row-level security. stored.go has
//     what writes owe to the expressions of indexes and generated columns.
//
// # Invariants
//
//   - The result has no name, placeholder or untyped parameter left. Views are expanded, and
//     comparisons under a collation compare sort keys, so later phases compare bytes.
//   - The binder chooses no access path, and a partitioned table is still one Scan.
//   - The rows of a policy or a security_barrier view are below an ir.Barrier, and Statement.Barriers
//     reports it.
//   - Privileges on relations are collected, not checked: [Permitted] checks them for each execution.
//   - Depth and size are bounded by an ir.Budget and limits.go. A statement beyond them fails with
//     54001.
//
// A new clause or kind of expression gets a type of its own that holds the block, as tableSampler and
// merging do.
//
// # Example
//
//	SELECT name FROM customers c
//	WHERE id = 3 + 4 AND EXISTS (SELECT FROM orders o WHERE o.customer = c.id)
//
// FROM gives a Scan of all columns of customers, and a scope with c.id and c.name. The select list
// finds name there. In WHERE, + and = resolve to the operators of integer; 3 + 4 stays a call. The
// subquery is a block with its own frame. It finds o.customer in its scope, and c.id only in the outer
// one, so c.id becomes the SubPlan's argument and the subquery reads it as an Outer. The result is a
// Project over a Filter over the Scan, as package ir shows it, and needs SELECT on customers (id, name)
// and orders (customer).
package binder
