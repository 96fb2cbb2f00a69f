// Package search answers a shard's scan for the nearest rows, or for those within a distance.
//
// [Run] works in three steps. It evaluates the search's parameters, and gathers facts from memory: what the vector
// index covers, and which orders exist. choose, a pure function, turns these into a list of attempts. One loop then runs
// the attempts until one returns rows. The last is always a scan, which the caller performs.
//
// # Methods
//
//	method    reads                                                     file
//	scan      every row that passes the filter                          (the caller's)
//	lists     the nearest lists of the vector index                     codes.go
//	order     the codes of the filter's matches, from a sorted copy     codes.go, order.go
//	sketches  the summaries of a MaxSim index                           sketches.go
//
// An order (vecindex.Ordered) is sorted by the key of a B-tree, by row key, or by the values of fields. These differ only
// in how the ranges are computed. An attempt that exceeds its budget gives up with a reason, which EXPLAIN ANALYZE shows
// if the scan has to answer.
//
// # Shared parts
//
//   - counter.go counts the filter's matches through other indexes, and resumes where it has stopped.
//   - overlay.go has the rows for which an index cannot answer: the transaction's own, those of prepared transactions, and
//     those that an order has yet to code.
//   - reader.go and versions.go read, filter and keep the rows that a method names.
//   - watch.go and sweep.go turn wasted reads into new orders, and into remembered results of a filter.
//
// # Invariants
//
//   - Each method returns rows that are visible at the snapshot and pass the whole filter. Only their choice is approximate.
//   - The rows are a superset of the result, in no order that matters. The plan above the scan sorts and limits them.
//   - A wrong choice costs time, and never a row.
package search
