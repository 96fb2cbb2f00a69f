// Package txn is transactions on one shard's primary, up to their commit: buffered writes, locks,
// savepoints, and conflicts with newer versions.
//
// It implements snapshot isolation with pessimistic write locks. A transaction reads a snapshot of the
// store with its own writes on top ([View]). It locks every row that it writes, and under the lock compares
// the newest committed version with its snapshot: the first committer wins. Readers take no locks.
//
// Writes are deferred. They stay in a buffer, which spills to files if it outgrows its [Budget], and reach
// the store only through the shard's log. A rollback therefore discards memory and logs nothing. The buffer
// is a numbered log of changes, so a savepoint or the start of a statement is just a position in it.
//
// [Locks] is the lock table for rows, tables and advisory locks, with PostgreSQL's modes. It finds deadlocks
// among its own waiters; routers find those across shards. A large transaction's locks spill to files
// too ([Overflow]). No lock is durable, so a new primary takes those of
// prepared transactions again, and open transactions fail.
//
// # Invariants
//
//   - A key is written only under its lock, or under one that covers it.
//   - A lock stays until the transaction's record is applied, or has its place in the log (rule T10 of
//     docs/internals/transactions.md).
//   - No transaction waits or fails for the memory of others, as long as it can spill.
//   - A statement reads its transaction's writes as of its own start, and so never meets its own rows.
//
// # Files
//
//	transactions   txn.go view.go walked.go summary.go
//	locks          locks.go holders.go modes.go settle.go session.go
//	many locks     run.go cover.go overflow.go locklog.go lockfiles.go lockscan.go
//	write buffer   buffer.go keyindex.go keyorder.go parts.go
//	large ones     budget.go spill.go sorted.go scratch.go keyfilter.go
//
// # Example
//
// A and B read at timestamp 10, and both update row k. A locks k and buffers its new value, so B waits.
// The shard logs A's buffer at 12, applies it, and releases the lock. B gets the lock, and finds version 12
// above its snapshot. Under REPEATABLE READ that is 40001. Under READ COMMITTED the shard runs B's statement
// again above 12, and B keeps the lock meanwhile.
package txn
