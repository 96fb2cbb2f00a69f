package ir

import "github.com/heliosdb/helios/internal/sql"

// Package internal/sql/plan exports the node types, so their exported fields and methods are public API. What
// only the planner's phases tell one another is in unexported fields, behind the functions of this file.
// A copy of a node has a copy of its notes.

// CTENotes are what the binder records of a common table expression.
type CTENotes struct {
	Readers  int // how many scans read it
	Internal int // how many of its last columns are found by name alone

	Limited []*CTEScan // the scans that a LIMIT may stop
	Merged  bool       // it has the joined rows of a MERGE, each with the number of its branch last
}

// CTENotesOf returns the notes of c, to read or to set.
func CTENotesOf(c *CTE) *CTENotes { return &c.notes }

// AccessNotes are what the optimizer records of an access path. The expressions are over the scan's row.
type AccessNotes struct {
	Large   bool      // the table is known to be large enough for shards to be asked per frame
	Partial Expr      // the condition of a partial index
	Arm     Expr      // the arm of an OR that it serves in Scan.Union: see Access.Found
	Sorted  []SortKey // the order that the plan relies on
}

// AccessNotesOf returns the notes of a, to read or to set.
func AccessNotesOf(a *Access) *AccessNotes { return &a.notes }

// JoinNotes are what the path search records of a join, for the phases after it.
type JoinNotes struct {
	WantsMerge *MergeOrder // the order that the search has arranged; it becomes Join.Merge once proven
	Repeated   bool        // of a semi or anti join: the right side has each key several times
	FewLookups bool        // a router looks up the partners of a few left rows by an index
	EachRow    bool        // a router runs Probe on the shards for each left row
}

// JoinNotesOf returns the notes of n, to read or to set.
func JoinNotesOf(n *Join) *JoinNotes { return &n.notes }

// AggregateNotes are what distribution needs to know of a user's aggregate.
type AggregateNotes struct {
	Name     sql.Name
	Portable bool           // a shard can compute it
	Combine  *UserAggregate // merges the results of shards; nil if it cannot
}

// AggregateNotesOf returns the notes of u, to read or to set.
func AggregateNotesOf(u *UserAggregate) *AggregateNotes { return &u.notes }

// DependentKeys returns how many of the last group expressions follow from the others.
func DependentKeys(n *Aggregate) int { return n.dependent }

// SetDependentKeys sets what DependentKeys returns.
func SetDependentKeys(n *Aggregate, count int) { n.dependent = count }

// AggregateOver returns a copy of n that reads another input.
func AggregateOver(n *Aggregate, input Node) *Aggregate {
	c := *n
	c.Input = input
	return &c
}

// WantedOrder returns the order that the path search has arranged for the input of n. As much of it as
// is proven becomes n.Keys.
func WantedOrder(n *Presorted) []SortKey { return n.wanted }

// WithWantedOrder sets what WantedOrder returns, and returns n.
func WithWantedOrder(n *Presorted, order []SortKey) *Presorted {
	n.wanted = order
	return n
}

// KeySource returns the condition that k was taken from.
func KeySource(k KeyCond) Expr { return k.source }

// BoundSource returns the condition that b was taken from.
func BoundSource(b *Bound) Expr { return b.source }

// TermSource returns the condition that a leaf was taken from.
func TermSource(c *TermCond) Expr { return c.source }

// NullKey returns the key condition for cond, which is an IS NULL test.
func NullKey(cond Expr) KeyCond { return KeyCond{Null: true, source: cond} }

// TermLeaf returns the leaf "key op value" that was taken from the condition source.
func TermLeaf(key TermKey, op string, value, source Expr) *TermCond {
	return &TermCond{Key: key, Op: op, Value: value, source: source}
}
