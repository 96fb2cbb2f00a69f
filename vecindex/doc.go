// Package vecindex finds the nearest of a shard's vectors by comparing few of them.
//
// It is an inverted-file (IVF) index. Each row is in the list whose centre is nearest. Its entry holds that
// list and a code of one bit per dimension, from which its distance to a query can be estimated within a
// known error (RaBitQ, arXiv 2405.12497). A search visits lists in the order of their centres. It bounds the
// distance of every row by its code, and re-ranks by exact distance only those that may be among the
// nearest. It stops at an effort that the index has calibrated for the recall target, with its own rows as
// queries.
//
// The index is never rebuilt. As in SPFresh, small steps split long lists, merge short ones and reassign
// the rows near them. [Index.Work] proposes the next step, and the shard logs it like any other write.
//
// The store has the centres and the entries, which are versioned like their rows and written with them
// (docs/format/vectors.md). This package has the same in memory, laid out for scanning, and follows the
// records that the shard applies. A large index has a [ListStore], and keeps only the lists in use.
// docs/internals/vector-index.md has the reasons and the rejected designs.
//
// # Invariants
//
//   - A [View] is immutable. Searching it at a timestamp sees the rows that a read of the store would.
//   - Maintenance rewrites entries in place, and adds or removes no row.
//   - Returned distances are exact. Only the choice of rows is approximate.
//   - Whatever a [Room] caches may be evicted at any time, at the cost of speed alone.
//
// # Files
//
//	state          index.go change.go backdated.go gather.go lists.go state.go forget.go
//	codes          coder.go codes.go finecode.go shape.go
//	ranking lists  centres.go rank.go groups.go sieve.go product.go
//	searching      search.go scan.go top.go border.go sparse.go
//	filters        verdict.go memo.go sweep.go among.go keyset.go
//	maintenance    work.go train.go review.go adopt.go
//	calibration    effort.go measure.go probe.go
//	memory         room.go paging.go liststore.go pack.go block.go warm.go payload.go
//
// # Example
//
// A query wants the ten nearest of 100,000 rows in 500 lists. The search ranks the 500 centres, and scans the
// 200 codes of the nearest list. It loads the vectors of the rows with the lowest bounds, which gives a tenth
// distance d. In the following lists it loads only rows whose lower bound is below d, and d shrinks. It stops
// when the next centre is more than the effort times as far as d.
package vecindex
