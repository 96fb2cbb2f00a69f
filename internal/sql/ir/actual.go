package ir

import "time"

// Actuals is what the nodes of a plan did in a run: for EXPLAIN ANALYZE.
type Actuals map[Node]*Actual

// Actual is what one node did, all its runs together.
type Actual struct {
	Loops      int64         // how often it ran
	Rows       int64         // that it gave
	Removed    int64         // that did not pass its filter
	First      time.Duration // until the first row came
	Total      time.Duration // until the last one
	WholeScans int64         // runs of a scan that gave up its index
	Sort       SortWork
	Hash       HashWork
}

// SortWork is how a node sorted its rows.
type SortWork struct {
	Method string // "" for none
	Bytes  int64
	Disk   bool // in files
}

// HashWork is what the tables of a node took.
type HashWork struct {
	Batches int64 // 0 for none
	Buckets int64
	Bytes   int64 // the most at a time
	Disk    int64 // bytes written to files
}
