// Package router runs SQL over shards. It finds the shards that a statement touches, sends each its part
// as SQL, merges what comes back, and commits what several shards wrote as one transaction.
//
// A router stores nothing. It caches the cluster map, the catalog and the greatest timestamp that it has
// seen, and any of them may be outdated. Shards detect that and answer ZH001 (map), ZH003 (catalog) or
// ZH002 (snapshot). The router then undoes the statement, refreshes its state and runs it again, a bounded
// number of times. T1 to T31 are the rules in docs/internals/transactions.md.
//
// # Commits
//
// chooseCommit (commit.go) maps a few facts about a transaction to a commitKind:
//
//   - One-phase commit, for one shard: its log record is the commit point.
//   - Two-phase commit. The first written shard is the coordinator shard, and the others prepare. The commit
//     point is the coordinator shard's DECISION record, so the router needs no log. If it dies, the
//     participants ask that shard, which aborts what it has not committed.
//   - Parallel commit, for small transactions; settings and records call it staged. All shards prepare at
//     once, and the transaction has committed once every PREPARE record is durable. If the router dies,
//     readers and recovery count those records. If an answer is lost, the router asks that shard, which logs
//     an abort unless it has prepared.
//
// Each has a pipelined form, in which an autocommit statement's last requests carry the first round.
//
// The protocols are step functions without I/O, in packages twophase and internal/cluster/staged. A driver
// (commit_driver.go) turns their effects into requests and the answers into events. A new kind of commit
// needs a commitKind with its cases in chooseCommit and Tx.commit, a step function for Tx.newDriver to start,
// and a form of twophase.GID by which shards recognize it. What shards must remember and recover of it belongs
// in internal/shard/txntable. A pipelined form also adds its requests in write.go and read.go. A protocol
// version keeps it off during a rolling upgrade.
//
// # Invariants
//
//   - A statement reads all shards at one timestamp, which is not below any acknowledged commit (T6, T7)
//     unless its session permits stale reads (T31).
//   - Nothing runs again once the client may have seen a row of it, and no write takes effect twice (I15).
//   - An error other than 40003 means that nothing has committed.
//   - A decision is reported as delivered only when every participant has resolved it (T13).
//
// # Topics
//
// The name of each file begins with its topic, as in commit.go and commit_driver.go.
//
//   - router: the Router, its options and counters, the test cluster, and tests that span several topics.
//   - tx: sessions, transactions, savepoints and statements. Tx.run (tx_retry.go) is the retry loop.
//   - snapshot: choosing a timestamp that is valid on all shards, keeping its row versions from garbage
//     collection, and reading at it on standbys.
//   - conn: connections to shards. A link sends a pipeline of requests in one round trip, and a stream reads
//     the rows of one of them.
//   - read: routing a plan's fragments to shards, merging their rows, and EXPLAIN.
//   - write: INSERT, UPDATE, DELETE, upserts, COPY, foreign keys and sequences. A writeBatch holds the
//     requests of one round trip to each shard.
//   - globalindex: global unique indexes, the hidden tables that enforce keys without the shard key.
//   - commit: the commit protocols above, PREPARE TRANSACTION, and recovery from a lost reply.
//   - lock: the order of row locks, table and advisory locks, pg_locks, and distributed deadlock detection.
//   - ddl: schema changes on all shards, the cached catalog, and ANALYZE.
//   - knn: nearest-neighbour searches: which cells and shards they ask, and when they make a second pass.
//   - cells: training the cells of vector-placed tables, moving rows into them, calibration and boundary
//     replicas.
//   - placement: assigning a table's units to shards, and changing its placement online through a shadow
//     table.
//   - changes: the cluster-wide history of row changes, its pins, and LISTEN and NOTIFY.
//   - repair: consistency checks, and repairs after a shard has lost commits.
//
// # Example
//
//	BEGIN; UPDATE account SET n = n - 1 WHERE id = 1; UPDATE account SET n = n + 1 WHERE id = 2; COMMIT
//
// read_route.go finds id 1 on shard 1 and id 2 on shard 2. Each UPDATE binds a link, a connection that the
// transaction keeps, and sends BEGIN, the statement context and its SQL in one round trip. At COMMIT the
// transaction is small, so chooseCommit returns commitParallel. The driver sends PREPARE TRANSACTION
// 'hs:…:1.2' to both shards, and acknowledges the client at the greater prepare timestamp. COMMIT PREPARED
// follows in the background. Within a second the finisher tells the shards that they may forget the decision.
package router
