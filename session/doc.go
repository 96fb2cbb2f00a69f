// Package session is one client's session: settings, prepared statements, portals, the plan cache and the
// transaction's state, as in a PostgreSQL backend. Routers and shards use the same code, so that they
// behave alike. Whatever differs between them lies behind [Engine] and [Tx].
//
// A [Session] is driven by one goroutine at a time, which is pgwire's for its connection. Only Cancel may
// come from another one. A [Host] has what the sessions of a process share.
//
// An engine reads and writes rows. What takes further statements runs here, inside the same transaction:
// foreign keys, deferrable and exclusion constraints, AFTER triggers, and the SQL of functions. It thus
// works the same on one shard and across many.
//
// State that commits and rolls back with the transaction, but that the engine does not keep, is a resource
// (resource.go). The session calls every resource before the commit, after the end, and at each savepoint.
// New state of that kind implements the interface, and needs no case in transaction.go.
//
// # Invariants
//
//   - A plan runs only with the catalog version that it was made for. An engine that finds it outdated
//     returns a [Replan] error, and the session plans again.
//   - A statement runs again only while the client has seen no row of it.
//   - Privileges are checked here, against the current role. Shards trust the connections of routers,
//     except during a relayed statement.
//   - After an error in a transaction block, only ROLLBACK, COMMIT and ROLLBACK TO run.
//
// # Files
//
//	protocol       session.go extended.go prepared.go portal.go portalset.go describe.go cursor.go
//	statements     dispatch.go plancache.go autocommit.go explain.go call.go copy.go copyhint.go repetition.go partial.go
//	transactions   transaction.go resource.go snapshot.go tablelocks.go advisory.go notifications.go
//	constraints    foreign.go uniquekey.go exclusion.go deferred.go constraints.go
//	user code      trigger.go routine.go restricted.go loginas.go privilege.go
//	settings       settings.go set.go check.go info.go
//	relaying       relay.go relayed.go
//	temporary      temp.go tempschema.go
//	monitoring     tracker.go recorder.go activity.go locks.go lockwaits.go recall.go recallcheck.go recallbatch.go
//
// # Example
//
//	INSERT INTO orders VALUES ($1, $2)  -- orders has a foreign key to account
//
// Parse finds the text in the plan cache, or has it parsed and planned. Bind makes a portal with the
// parameters. Execute begins an implicit transaction, checks privileges, and passes the plan to Tx.Query.
// The executor logs the inserted key. When the statement has ended, foreign.go locks the account FOR KEY
// SHARE by a statement of its own, and fails with 23503 if it is not there. At Sync the resources run their
// preCommit, the engine commits, and they run end.
package session
