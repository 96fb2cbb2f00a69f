package plan

import "github.com/heliosdb/helios/sql"

// Package sql/plan exports the node types, so their exported fields and methods are public API. What
// only the planner's phases tell one another is in unexported fields, behind the functions of this file.
// A copy of a node has a copy of its notes.

// cteNotes are what the binder records of a common table expression.
type cteNotes struct {
	Readers  int // how many scans read it
	Internal int // how many of its last columns are found by name alone
}

// cteNotesOf returns the notes of c, to read or to set.
func cteNotesOf(c *CTE) *cteNotes { return &c.notes }

// accessNotes are what the optimizer records of an access path. The expressions are over the scan's row.
type accessNotes struct {
	Large   bool      // the table is known to be large enough for shards to be asked per frame
	Partial Expr      // the condition of a partial index
	Arm     Expr      // the arm of an OR that it serves in Scan.Union: see Access.Found
	Sorted  []SortKey // the order that the plan relies on
}

// accessNotesOf returns the notes of a, to read or to set.
func accessNotesOf(a *Access) *accessNotes { return &a.notes }

// joinNotes are what the path search records of a join, for the phases after it.
type joinNotes struct {
	WantsMerge *MergeOrder // the order that the search has arranged; it becomes Join.Merge once proven
	Repeated   bool        // of a semi or anti join: the right side has each key several times
	EachRow    bool        // a router runs Probe on the shards for each left row
}

// joinNotesOf returns the notes of n, to read or to set.
func joinNotesOf(n *Join) *joinNotes { return &n.notes }

// aggregateNotes are what distribution needs to know of a user's aggregate.
type aggregateNotes struct {
	Name     sql.Name
	Portable bool           // a shard can compute it
	Combine  *UserAggregate // merges the results of shards; nil if it cannot
}

// aggregateNotesOf returns the notes of u, to read or to set.
func aggregateNotesOf(u *UserAggregate) *aggregateNotes { return &u.notes }

// dependentKeys returns how many of the last group expressions follow from the others.
func dependentKeys(n *Aggregate) int { return n.dependent }

// setDependentKeys sets what dependentKeys returns.
func setDependentKeys(n *Aggregate, count int) { n.dependent = count }

// aggregateOver returns a copy of n that reads another input.
func aggregateOver(n *Aggregate, input Node) *Aggregate {
	c := *n
	c.Input = input
	return &c
}

// wantedOrder returns the order that the path search has arranged for the input of n. As much of it as
// is proven becomes n.Keys.
func wantedOrder(n *Presorted) []SortKey { return n.wanted }

// wanting sets what wantedOrder returns, and returns n.
func wanting(n *Presorted, order []SortKey) *Presorted {
	n.wanted = order
	return n
}

// keySource returns the condition that k was taken from.
func keySource(k KeyCond) Expr { return k.source }

// boundSource returns the condition that b was taken from.
func boundSource(b *Bound) Expr { return b.source }

// termSource returns the condition that a leaf was taken from.
func termSource(c *TermCond) Expr { return c.source }

// nullKey returns the key condition for cond, which is an IS NULL test.
func nullKey(cond Expr) KeyCond { return KeyCond{Null: true, source: cond} }

// termLeaf returns the leaf "key op value" that was taken from the condition source.
func termLeaf(key TermKey, op string, value, source Expr) *TermCond {
	return &TermCond{Key: key, Op: op, Value: value, source: source}
}
