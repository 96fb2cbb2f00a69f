// Package storage is multi-version concurrency control (MVCC) over Pebble, a log-structured merge tree.
// It lets a reader see a shard as of any timestamp above the garbage horizon, without locks.
//
// A key has a version for each commit, newest first. Ahead of them it may have one intent: the write of a
// prepared transaction, whose outcome a reader must ask for. A large transaction is instead stored in
// staged parts, whose key ranges count as intents. Large values are out of line, behind a stub with the
// row's other columns. Derived data are unversioned pairs that a node computes for itself.
// docs/format/storage.md has the bytes, and docs/internals/storage.md the reasons.
//
// A Pebble key, called physical, is a prefix and an optional suffix. The prefix is the caller's key behind a byte
// that names its space, such as data or meta rows. The suffix is a commit timestamp, or marks an intent. Meta rows
// are unversioned pairs that log records write. A gid is the identifier of a prepared transaction. A moved row has
// changed only its location, and keeps the earlier time at which its content was written.
//
// The shard's log is the write-ahead log, so Pebble's own is off. [Store.Apply] writes a record's effect and
// its log position as one atomic batch. After a crash the store holds exactly the records up to
// [Store.Applied], and the shard replays the rest.
//
// # Invariants
//
//   - Apply takes records in log order, and ignores those that are already applied. Besides Apply, only garbage
//     collection, purges and imports change rows.
//   - A key has at most one intent.
//   - Garbage collection keeps the newest version at or below the horizon, and the anchors of the patches that it
//     keeps. A read below it fails.
//   - Caches and shortcuts never change an answer. Their limits are declared through package threshold. In tests,
//     store_checks.go compares some of the shortcuts with what Pebble holds.
//
// # Topics
//
// The name of each file begins with its topic, as in apply.go and apply_writer.go.
//
//   - store: opening and closing, Pebble's options, format versions, flushes, and tests that span several
//     topics.
//   - fs: file system wrappers and limits that work around Pebble's behaviour on crashes and full disks, its
//     small writes, and its lack of read-ahead.
//   - encoding: the bytes of keys, versions, intents and batches.
//   - apply: turning log records into Pebble batches, and coalescing small ones.
//   - intent: prepared transactions, their intents and staged batches, and how they are resolved.
//   - read: snapshots, scans and point lookups.
//   - overlay: copy-on-write clones of a table's keys, for branches.
//   - cache: ranges known to be deleted or empty, and the posting lists of inverted indexes.
//   - changes: finding what was written in a window of time without reading the rest.
//   - gc: removing versions below the garbage horizon, and whole ranges that nobody reads; compacting them away,
//     and erasing them from the files on request.
//   - outofline: large values that are stored apart from their versions, behind a stub and a summary; the value
//     files in which Pebble keeps them, and how scans read those; and patches, which share them with an earlier
//     version.
//   - derived: unversioned data that a node computes for itself.
//   - backup: incremental base backups, which send only the parts that differ.
//   - damage: reporting damaged files, and checking all files in the background.
//   - digest: checksums by which replicas, and the two sides of a move, compare their rows.
//   - spill: temporary stores for the writes of a transaction that exceeds its memory.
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
