package ir

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Gather runs Fragment on shards and passes on their rows. It is made by Distribute
// and run by a router: SQL gives the text to send, Keys the way to the shards.
//
// A Fragment that is an Insert, Update or Delete without RETURNING gives one row of
// one bigint per shard: the number of rows written.
type Gather struct {
	Fragment Node
	// Rels are the scans of sharded relations that decide which shards are asked: those
	// to which any of them leads.
	Rels []Route
	// One tells that any single shard can answer: reference tables only.
	One bool
	// Everywhere tells that all shards must run it and the answer of one counts: a write
	// to a reference table.
	Everywhere bool
	// MergeKeys is the order in which each shard gives its rows; the router merges. It
	// is over the output row. Bound, when set, is how many of the first rows are wanted.
	MergeKeys []SortKey
	Bound     Expr
	// Page, if not 0, is the LIMIT of the fragment. The merge then ends with the last row of a shard that
	// has returned so many, because later rows might not be the next ones.
	Page int64
	// KNN describes a nearest-neighbour search, nil otherwise. Its rows are merged by
	// MergeKeys: distance, then primary key.
	KNN *KNN
	// Dated tells that the last column of its rows is helios_written.
	Dated   bool
	Columns []Col
	// Eager asks to send the fragment when the plan is opened instead of when its first row is
	// wanted, so that it runs beside the statement's other searches.
	Eager bool
	// SkipLocked is a table whose rows the shards may leave out while other transactions hold them
	// FOR SHARE or more strongly, or 0.
	SkipLocked types.OID
	// Each is set when the fragment reads the frame that it runs in, and shards can answer for
	// several frames at once.
	Each *Each
	// Relayed says that the text is the client's whole statement, which the shard plans by itself.
	// Fragment then only describes it.
	Relayed bool

	text     string
	args     []Expr
	searches []*Scan
}

// SQL is the fragment as a statement that a shard runs: anyone can paste it into psql
// there. $1… are the values of args, which read no column: parameters of the query,
// Outers, InitValues and what is made of them (see exec.EvalConst); casts keep all types as
// they are here.
func (g *Gather) SQL() (text string, args []Expr) { return g.text, g.args }

// PrintGather sets what g.SQL and g.Searches return, once the fragment is final. cat names the users'
// types, and may be nil if the fragment has none.
func PrintGather(g *Gather, cat *catalog.Catalog) (err error) {
	g.searches = onlySearches(g.Fragment, nil)
	g.text, g.args, err = printFragment(g.Fragment, cat)
	return err
}

// Relayed returns the Gather that sends the text of a statement with parameters of these types to one
// shard, which the router chooses. root is a plan of the statement.
func Relayed(root Node, text string, params []types.OID) *Gather {
	g := &Gather{Fragment: root, Columns: root.Cols(), Relayed: true, text: text}
	for i, oid := range params {
		g.args = append(g.args, &Param{N: i + 1, Typ: types.T(oid)})
	}
	return g
}

// KNN is ORDER BY key op query LIMIT k over one scan: a nearest-neighbour search. A router
// probes cells for it, a shard its vector index.
type KNN struct {
	Key    Expr    // over the scan's row
	Column int16   // number of the column that Key is, 0 for an expression
	Op     string  // "<->", "<#>", "<=>", "<+>", "<~>", "<%>"
	Query  Expr    // no column in it
	K      Expr    // rows wanted: LIMIT plus OFFSET; NULL is all
	Within Expr    // the filter passes no row that is farther; nil: there is no bound
	Share  float64 // of the rows that the scan's filter is thought to pass
	// Filtered tells that the filter may hide rows near the query: it says more than Within, that
	// there is a vector, or that single rows are left out.
	Filtered bool
	// OverFetch is how many of the K rows are fetched for each that conditions above the scan are expected
	// to keep; 0 if there are none.
	OverFetch float64
	// Matches finds the rows that may pass the scan's filter, where the scan has no access path because
	// reading the table would be cheaper, or by a B-tree where it has an inverted index. It may be nil.
	Matches *Access
	// Shape describes the search without its values. Searches of one shape share their observed recall.
	Shape string
	Index *catalog.Index // over Key, nil if none has all rows wanted
	// Score is set when rows are ordered by something that follows from their distance: it is its
	// value at a distance of zero. Unless that is a finite number, all rows have the same.
	Score Expr
	// Of some rows the distance is undefined, NULL or NaN. UndefinedFirst tells that they may come
	// before all others, as in a descending order; UndefinedPass that Within says nothing of them.
	UndefinedFirst, UndefinedPass bool
}

// ByDistance tells whether rows are ordered by their distance itself, those without one last. Only
// then can the first ones be found in some of the cells.
func (k *KNN) ByDistance() bool { return k.Score == nil && !k.UndefinedFirst }

// Route is how the rows that a scan (or a write) of a sharded relation touches are
// found. Keys has an entry per column of Rel.Placement.KeyColumns, or is nil when the
// statement does not fix them: then every shard is asked. With geo placement Zone is the
// condition on the zone column, nil if there is none, and Keys, beside it, has an entry
// per column of the primary key.
type Route struct {
	Rel  *catalog.Relation
	Keys []KeyCond
	Zone *KeyCond
	// Low and High bound the shard key of a range-placed relation whose Keys say nothing.
	Low, High *Bound
	// Unique, for a hash-placed relation whose Keys say nothing, finds one row by a global unique index.
	Unique *Access
}

// Cols gives the columns of the fragment.
func (g *Gather) Cols() []Col { return g.Columns }

// Inputs is empty: the fragment runs elsewhere.
func (g *Gather) Inputs() []Node { return nil }
