// Package shard is one shard's database on one node. It is a replicated state machine: a write-ahead log,
// a multi-version store that follows the log, and a complete SQL engine above both. [Shard] is the state
// machine, and [Engine] runs statements on it for routers and for clients. Replication is outside:
// package ha sends the log, and calls [Shard.Advance] with the position up to which it is committed.
// T1 to T31 are the rules in docs/internals/transactions.md.
//
// # The commit path
//
// A statement writes into its transaction's memory under row locks (package txn). COMMIT appends one
// record. Under the log latch it draws the commit timestamp, and checks that the node still leads and
// still owns what was written. One applier goroutine applies committed records in log order, on a primary
// and on a standby alike. Only then is the client acknowledged and are the locks released, so that nobody
// sees what could still be lost.
//
// The parts of that path are under internal/shard: commit (timestamps, records in flight, the node's role),
// txntable (prepared transactions and decisions), sequence and catalogcache. They share the shard's mutex,
// because a commit checks term, ownership and decisions atomically. Methods that need it held end in
// Locked. The log latch is taken first.
//
// # Invariants
//
//   - Only the applier writes rows, and only by committed records. Garbage collection, the removal of
//     dropped data and the import of a copy bypass it.
//   - Nothing appears at or below a timestamp that has been read (T3).
//   - A record is appended only in the term in which its locks were taken (T15), and only for units that
//     the shard owns at that place in the log (T19).
//   - An answer that another process takes as proof of absence comes from a serving primary (T30).
//   - Background work may fail or panic without stopping the shard; the applier may not.
//
// # Files
//
//	state machine  shard.go apply.go lead.go relock.go replica.go stores.go lost.go
//	commits        tx.go commit.go decide.go own.go parts.go partsize.go release.go serial.go
//	snapshots      snapshot.go inflight.go hold.go pins.go collector.go
//	statements     engine.go statement.go context.go functions.go
//	reads          source.go access.go point.go behind.go indexonly.go inverted.go
//	writes         write.go upsert.go load.go space.go pace.go
//	definitions    ddl.go define.go indexbuild.go online.go rewrite.go retire.go
//	vectors        vectors.go nearest.go nearsets.go borders.go rehome.go
//	moves          units.go move.go export.go standing.go drop.go roster.go
//	change stream  history.go window.go notifications.go branch.go
//
// # Example
//
// A transaction has written on shard 1, its coordinator shard, and on shard 2. It commits in two phases:
//
//  1. Shard 2 gets PREPARE TRANSACTION. Tx.logPrepare appends its writes as a PREPARE record, and the
//     transaction table takes over its locks. When the record is committed, the applier stores the writes as
//     intents, and the router gets the prepare timestamp.
//  2. Shard 1 gets COMMIT with that timestamp. Tx.commitAsOwner appends one DECISION record above it, with
//     the shard's own rows and the participants. This is the commit point.
//  3. A reader on shard 2 meets an intent. reading.resolve asks shard 1 through [Peers], and sees the row if
//     it has committed at or below the snapshot. "Undecided" promises a commit above the snapshot.
//  4. Shard 2 gets COMMIT PREPARED. It releases the row locks, and a RESOLVE record turns the intents into
//     versions. If the router has died, shard 2 asks shard 1 after five seconds.
//
// If a primary fails in between, its successor has intents and decisions from the log, and [Shard.Lead]
// takes the locks again before it serves.
package shard
