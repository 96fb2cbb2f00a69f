// Package storage is multi-version concurrency control (MVCC) over Pebble, a log-structured merge tree.
// It lets a reader see a shard as of any timestamp above the garbage horizon, without locks.
//
// A key has a version for each commit, newest first. Ahead of them it may have one intent: the write of a
// prepared transaction, whose outcome a reader must ask for. A large transaction is instead stored in
// staged parts, whose key ranges count as intents. Large values lie out of line, behind a stub with the
// row's other columns. Derived data are unversioned pairs that a node computes for itself.
// docs/format/storage.md has the bytes, and docs/internals/storage.md the reasons.
//
// The shard's log is the write-ahead log, so Pebble's own is off. [Store.Apply] writes a record's effect and
// its log position as one atomic batch. After a crash the store holds exactly the records up to
// [Store.Applied], and the shard replays the rest.
//
// # Invariants
//
//   - Apply takes records in log order, and ignores those that it has. Besides it, only garbage collection,
//     purges and imports change rows.
//   - A key has at most one intent.
//   - Garbage collection keeps the newest version at or below the horizon. A read below it fails.
//   - Caches and shortcuts never change an answer. Their limits are in package threshold, and checks.go
//     compares some with Pebble itself in tests.
//
// # Files
//
//	opening        store.go format.go flush.go users.go
//	encoding       key.go version.go batch.go stub.go
//	writing        apply.go writer.go gather.go ingest.go rangedelete.go derived.go
//	intents        prepared.go pending.go resolvespan.go staged.go decided.go
//	reading        snapshot.go iterator.go cursor.go near.go overlay.go summary.go
//	caches         deadspans.go vacant.go listcache.go journal.go
//	garbage        collect.go gc.go purge.go times.go
//	copies         copy.go frozen.go digest.go
//	spill files    scratch.go valuelog.go
//
// # Example
//
// Key k has the version k@10.
//
//	Apply(Prepare("g", 20, {k: new}))  stores k@intent, and a row for "g" that lists k
//	Snapshot(25, resolve).Get(k)       meets the intent and calls resolve, which returns 22: it sees new
//	Apply(Resolve("g", 22, nil))       replaces the intent by k@22, and deletes the row of "g"
//	Collect(horizon 30)                removes k@10
package storage
