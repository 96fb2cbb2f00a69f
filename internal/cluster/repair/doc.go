// Package repair reconciles the shards of a cluster after one of them has lost commits.
//
// Each shard loses the end of its own log, so the other shards keep their parts of the lost
// transactions. What spans shards then disagrees. A repair goes through the Steps in order:
//
//   - catalog: a shard that lacks definitions takes the newest catalog, and converts its rows;
//   - reference tables: each copy is made equal to that of a shard that has lost nothing, or least;
//   - sequences: each is advanced past the values in the columns that draw from it;
//   - global indexes: entries without a row are deleted, and missing ones are added;
//   - constraints: foreign keys and the other constraints are checked.
//
// Every step first compares and then mends in ordinary transactions, so it may be repeated or cut short
// at any point. A repair therefore stores no progress: after a crash, another router starts again.
// Duplicates and orphans are conflicts, which it lists for a person. Boundary replicas need no step,
// because nobody reads those from before a failover and the maintenance worker writes them again.
//
// A shard's lease records its last lossy term, and the State in the control store records up to which
// term the shard is reconciled. A repair is pending while the two differ. Until it has passed their
// steps, the Gate holds back DDL, which would build on diverged catalogs, and nextval.
//
// A shard that has lost all its disks is first reset (reset.go). The cluster map then names no primary
// for it, so that it looks down to everybody else while it is filled.
package repair
