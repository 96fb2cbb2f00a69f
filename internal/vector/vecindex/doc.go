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
// # Terms
//
//   - The owner is the code that creates an index and applies log records to it: in Helios, the shard.
//   - An entry's key is the row's unit, a four-byte number for the rows that move between shards together,
//     followed by its primary key.
//   - An open list accepts new rows. A closed list is being emptied, after a split or a merge. The lists [Void]
//     and [Plain] have no centre and no codes.
//   - A backdated version is written with an earlier commit time than that of its log record, by a backfill, a
//     move between shards or a change of list. It may arrive after newer versions of its row.
//   - A view's floor is the oldest snapshot for which the view is sure to have all rows.
//   - A row's bound is a lower bound on its distance from the query, computed from its code. To compare a row is
//     to compute its exact distance. The last hit is the K-th nearest row found so far.
//   - A fine code has four bits per dimension, and gives a tighter bound than the one-bit code.
//   - The effort is the stopping threshold of a search: how far a list may be, relative to the last hit, and
//     still be visited. A probe is a search for one of the index's own rows, by which efforts are calibrated.
//   - A review is the maintenance that reassigns rows to nearer lists which were created after the rows were placed.
//   - A pack is a single key-value pair of a ListStore that holds all rows of one list. The list's delta is the
//     pairs for the rows that have joined or left since. A block is a pack laid out for scanning. The chunks of
//     an [Ordered] are packed in another sense: sorted into immutable arrays.
//
// # Invariants
//
//   - A [View] is immutable. Searching it at a timestamp sees the rows that a read of the store would.
//   - Maintenance rewrites entries in place, and adds or removes no row.
//   - Returned distances are exact. Only the choice of rows is approximate.
//   - Whatever a [Room] caches may be evicted at any time, at the cost of speed alone.
//
// # Topics
//
// The name of each file begins with its topic, as in search.go and search_scan.go.
//
//   - index: the Index, its views, lists, rows and stored state, and tests that span several topics.
//   - apply: making the next view from a log record, and dropping rows that no snapshot sees.
//   - code: the rotation, one-bit codes and four-bit fine codes, and their layout in a list.
//   - rank: ordering the lists for a query, with quantized centres and a second level for large indexes.
//   - search: scanning lists, re-ranking candidates, the rules by which a search stops or goes on, and its reads.
//   - filter: searches of the lists with a condition, their memos of its results, and key sets from other indexes.
//   - order: a second copy of the codes in the order of a filter's values ([Ordered]), of which a search with such
//     a filter scans one range, and no list. It also serves a column without an index ([NewUnlisted]).
//   - maintenance: training, splitting and merging lists, reassigning rows, and adopting the lists of
//     another index.
//   - calibration: measuring the effort that each recall target needs, with rows as queries.
//   - cache: the memory budget ([Room]) for codes, vectors and payloads, its eviction, and warming.
//   - liststore: the copy of a large index in list order, from which evicted lists are read, and their compact form.
//
// # Example
//
// A query wants the ten nearest of 100,000 rows in 500 lists. The search ranks the 500 centres, and scans the
// 200 codes of the nearest list. It loads the vectors of the rows with the lowest bounds, which gives a tenth
// distance d. In the following lists it loads only rows whose lower bound is below d, and d shrinks. It stops
// when the next centre is more than the effort times as far as d.
package vecindex
