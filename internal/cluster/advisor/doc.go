// Package advisor chooses the placements of tables by their cost. A catalog is an immutable value, so the advisor
// derives one for each placement in question, and has the real planner plan the recorded statements against it.
//
//  1. The candidates of a table are its primary key, the columns that statements compare or foreign keys
//     share, its vector columns, and for a small table a copy on every shard (table.go).
//  2. A key is vetoed if ANALYZE's sample says that it would fill the shards unevenly (skew.go). The
//     primary key is never vetoed. Updates that have changed a key's value add to its price.
//  3. A plan costs its round trips, its further requests and the rows that it moves (cost.go). Statements
//     count by their calls, and those of routines with the statement that ran them (statement.go).
//  4. For each candidate, a local search finds the best placements of the related tables. The cheapest
//     candidate wins if it is clearly cheaper than the default (search.go).
//
// postgres.go builds the same input for a PostgreSQL database that has yet to be migrated.
//
// # Invariants
//
//   - Nothing runs. Statements are bound as the role that ran them and then planned, without a session or an
//     interpreter, so a user's function cannot be called.
//   - One plan exists at a time, and counts against the memory of statements. A refusal voids the advice.
//   - Results hold the names of tables and columns, but no text or constant of a statement.
package advisor
