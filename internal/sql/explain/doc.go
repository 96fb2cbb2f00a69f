// Package explain prints a plan as PostgreSQL's EXPLAIN does, so that people and tools that read
// PostgreSQL's plans can read those of Helios.
//
// The input is an [Explanation]: an optimized plan, the options of the statement, and for ANALYZE the
// ir.Actuals that the executor has measured. The output is the rows of the result, as text, JSON, YAML
// or XML.
//
// # Passes
//
//  1. The explainer walks the plan and builds a display tree of explained nodes (explain.go).
//     PostgreSQL has no operator for a projection or a filter, so those become part of the node below
//     them. Each other operator gets the title of its nearest counterpart, such as Index Only Scan or
//     Hash Semi Join. Subqueries, init plans and common table expressions become named children.
//  2. Each node gets its properties: conditions, keys and measurements (details.go). expr.go prints
//     their expressions.
//  3. format.go renders the tree. All four formats read the same properties.
//
// A new operator or join method needs a title in explain.go and, if it has something to show, a case in
// details.go.
//
// # Routers and shards
//
// A Gather is shown with the SQL that shards receive, and with what the router reports of it through
// Explanation.Gather, such as the shards asked. Below it stands the fragment as the router planned it.
// Under ANALYZE a shard prints the plan that it has really run with [Explanation.Inner], in the options
// that [ExplainOptions.Encode] has sent, and the router inserts that text through Explanation.Inside.
//
// # Invariants
//
//   - Explaining changes no plan and runs nothing.
//   - Plans store no costs. With COSTS, optimizer.Estimator computes them for the finished plan from
//     the statistics of Explanation.Catalog.
//   - What PostgreSQL also has keeps PostgreSQL's words and keys.
//
// # Example
//
//	SELECT name FROM customers c
//	WHERE id = 3 + 4 AND EXISTS (SELECT FROM orders o WHERE o.customer = c.id)
//
// is a Project over a semi Join of two Scans once it is optimized. The Project disappears into the
// Join. Each scan takes its title from its access path, and shows the part of its filter that the index
// answers as Index Cond:
//
//	Hash Semi Join
//	  Hash Cond: (id = customer)
//	  ->  Index Scan using customers_pkey on customers c
//	        Index Cond: (id = 7)
//	  ->  Index Only Scan using orders_customer on orders o
//	        Index Cond: (customer = 7)
package explain
