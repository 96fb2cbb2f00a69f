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
//   - A router's session logs a commit point only under its commit lease (internal/cluster/liveness).
//   - An answer that another process takes as proof of absence comes from a serving primary (T30).
//   - Background work may fail or panic without stopping the shard; the applier may not.
//
// # Topics
//
// Each file's name begins with one of these topics. shard.go has [Shard] and its options.
//
//   - replica: one node's copy of the state machine. It applies the log, is promoted, drained and demoted,
//     sends and installs base backups, and records what a lossy failover has lost.
//   - commit: how a transaction ends. It commits in one record, in two phases, or in parts if it is large,
//     after the checks of SERIALIZABLE and of deferrable keys.
//   - snapshot: the timestamp at which a statement reads, on a primary or a standby, and what it must wait
//     for. Garbage collection removes the versions that no snapshot needs.
//   - engine: sessions, transactions and statements. It has the context that a router sends with a
//     statement, the statement's retry loop, sequences, and the SQL functions that routers call.
//   - tenant: the shard key for which a client's statement works, its fair turn, and the sample of each key's load.
//   - read: table scans, point reads, lookups through B-trees and inverted indexes, and virtual relations.
//   - write: INSERT, UPDATE, DELETE, COPY and row locks, with unique checks, the pacing of large writes, and
//     the floor of free disk space.
//   - lock: table, advisory and span locks, the early release of row locks, the wait-for graph, and how a
//     new primary reacquires the locks of prepared transactions.
//   - ddl: the catalog and its changes, with their work on stored rows: index builds, online backfills,
//     rewrites, placement changes and branches.
//   - knn: what internal/vector/search needs of a scan. It also writes the entries of vector indexes, keeps
//     boundary replicas, and relocates rows between cells.
//   - move: which units the shard owns, and its steps as the source or target of a move: copy, tail, seal,
//     cutover and drop. It also covers a shard that joins or leaves the cluster.
//   - changes: the change stream and its pins, branch diffs, and LISTEN/NOTIFY.
//   - repair: checks of indexes against rows and of standbys against their primary, the repair of a catalog
//     that has lost definitions, and the restore of rows from a backup.
//   - stats: ANALYZE, row and scan counts, relation sizes, the sampled load that guides rebalancing, and
//     the clients' latency that paces moves.
//
// # Example
//
// A transaction has written on shard 1, its coordinator shard, and on shard 2. It commits in two phases:
//
//  1. Shard 2 gets PREPARE TRANSACTION. Tx.logPrepare appends its writes as a PREPARE record, and the
//     transaction table takes over its locks. When the record is committed, the applier stores the writes as
//     intents, and the router gets the prepare timestamp.
//  2. Shard 1 gets COMMIT with that timestamp. Tx.commitAsCoordinator appends one DECISION record above it,
//     with the shard's own rows and the participants. This is the commit point.
//  3. A reader on shard 2 meets an intent. readSnapshot.resolve asks shard 1 through [Peers], and sees the row
//     if it has committed at or below the snapshot. "Undecided" promises a commit above the snapshot.
//  4. Shard 2 gets COMMIT PREPARED. It releases the row locks, and a RESOLVE record turns the intents into
//     versions. If the router has died, shard 2 asks shard 1 after five seconds.
//
// If a primary fails in between, its successor has intents and decisions from the log, and [Shard.Lead]
// takes the locks again before it serves.
package shard
