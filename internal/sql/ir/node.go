package ir

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Node is a relational operator. A plan is a tree of nodes, immutable once planned,
// so that it can be cached and run by several sessions at once.
type Node interface {
	// Cols describes the output row.
	Cols() []Col
	// Inputs are the nodes whose rows it reads, in order.
	Inputs() []Node
}

// Col is a column of an output row. Table and Num tell the table column it comes from
// unchanged; zero when it is computed.
type Col struct {
	Name  string
	Type  types.Type
	Table types.OID
	Num   int16
	// Fields are the fields of a column of type record, where they are known. An array of rows has them for their collations.
	Fields []Col
	// Collation names the collation of text; "" is the database's default. Only the binder keeps it up.
	Collation string
	// Domain is the declared type of a computed value; that of a table's column is in the catalog. Only the binder keeps it up.
	Domain types.OID
}

// Positions of system columns in Scan.Attrs.
const (
	AttrTableOID = -1 // tableoid
	AttrSlot     = -2 // helios_slot: slot or cell of the row, int4
	// AttrWritten is helios_written, int8, of a vector-placed table in FROM: the commit timestamp with
	// which the row was written where it lies. NULL for the transaction's own, 0 for a border copy.
	AttrWritten = -3
)

// Reading.
type (
	// Values gives rows of expressions; one row without columns is a query without FROM.
	// Given, when not nil, are the rows themselves, already of the columns' types, and stand
	// in the place of Rows.
	Values struct {
		Rows    [][]Expr
		Given   []types.Row
		Columns []Col
	}
	// Scan reads a table. The output row is Attrs, positions in Rel.Columns or a system
	// column. Filter is over the output row. Access, when not nil, says by which index
	// the rows can be found; it is implied by Filter, so that a source may ignore it.
	Scan struct {
		Rel    *catalog.Relation
		Alias  string
		Attrs  []int
		Filter Expr
		Access *Access
		// Gate is the part of Filter that reads no column, or nil. It is tested once, before the values of
		// Access, which it may keep from failing.
		Gate Expr
		// Union, instead of Access, has several that find all rows together; one may be
		// found by more than one of them.
		Union []*Access
		// Nearest says that only the rows nearest to a vector are wanted: a source may
		// leave out rows that are not among the first Nearest.K that satisfy Filter.
		Nearest *KNN
		// Reach says that only the rows within a distance of a vector are wanted, which a vector
		// index knows to be few; K is not set. It is there when no other index is of use.
		Reach *KNN
		// Expected, when not 0, is how many rows the consumer is likely to read: a good first batch.
		Expected int
		// Bulk reports that the consumer reads many rows of a large table.
		Bulk    bool
		Columns []Col
		// Unread are those of Attrs for which a router may ask a shard for NULL, because nothing uses their values.
		Unread []int
	}
	// FuncScan calls functions in FROM; several run side by side (ROWS FROM). Each
	// function gives Widths[i] columns; Ordinality adds a bigint column.
	FuncScan struct {
		Funcs      []Expr
		Widths     []int
		Ordinality bool
		Alias      string
		Columns    []Col
	}
	// With makes common table expressions for Body; each is computed at most once for
	// a run of the With.
	With struct {
		CTEs []*CTE
		Body Node
	}
	// CTEScan reads a common table expression of a With around it.
	CTEScan struct {
		CTE     *CTE
		Alias   string
		Columns []Col
	}
	// WorkScan reads the rows that the last round of a recursive CTE gave.
	WorkScan struct {
		CTE     *CTE
		Alias   string
		Columns []Col
	}
)

// CTE is a common table expression. A recursive one runs Plan, then Recursive again
// and again with WorkScan reading the last round's rows, until a round gives none;
// without All duplicates are dropped.
type CTE struct {
	Name         string
	Plan         Node
	Recursive    Node
	All          bool
	Materialized string // "", "yes", "no" as written
	Columns      []Col
	Lazy         bool // its rows are computed only as far as they are read

	notes CTENotes
}

// Access is how to find rows through an index. Prefix holds conditions on its leading
// columns, Low and High a range on the next one. No expression reads the scan's row.
type Access struct {
	Index     *catalog.Index
	Prefix    []KeyCond
	Low, High *Bound
	// Like, in place of Low and High, is a LIKE whose pattern is known when the statement runs:
	// what it begins with makes the range.
	Like *Call
	// NotNull leaves out rows that have NULL in the column after the prefix, as Low and High do.
	NotNull bool
	// Few reports that the statistics expect few rows for each prefix.
	Few bool
	// Breakeven, when set, lets a source read the whole table instead: see Pays.
	Breakeven *Breakeven
	Backward  bool // rows come against the order of the index
	// First, when not nil, says how many rows are wanted, the first ones in the order of the
	// index: a source may leave out others. It may give them in any order.
	First Expr

	// These replace the key ranges if Index is inverted. With Counts the scan is the input of
	// bm25_statistics, which a source may compute from the postings of that key.
	Terms   *TermCond
	Ranking *Ranking
	Counts  *TermKey
	// Within, beside Terms, is a B-tree path that also finds all wanted rows. A source may intersect the two.
	Within *Access

	notes AccessNotes
}

// KeyCond says that a key column equals one of Values or, when Array is set, one of
// its elements. NULLs among them match nothing. With Null the column IS NULL instead.
type KeyCond struct {
	Null   bool
	Values []Expr
	Array  Expr
	// List is the same for the conditions that come from one list of rows, such as (a, b) IN ((1, 2),
	// (3, 4)), and nil for others. Picks then has the position in Values for each row of the list.
	List   *Or
	Picks  []int
	source Expr // the condition it was taken from
}

// Bound is one end of a range.
type Bound struct {
	Value     Expr
	Inclusive bool
	source    Expr
}

// Shaping.
type (
	// Filter keeps the rows for which Cond is true.
	Filter struct {
		Input Node
		Cond  Expr
	}
	// Project computes the output row from the input row.
	Project struct {
		Input   Node
		Exprs   []Expr
		Columns []Col
	}
	// ProjectSet adds the columns of set-returning functions: for each input row as many
	// rows as the longest gives, the others filled with NULL.
	ProjectSet struct {
		Input   Node
		Funcs   []Expr
		Columns []Col
	}
	// Sort orders rows. Bound, when set, is how many of the first rows are wanted.
	Sort struct {
		Input Node
		Keys  []SortKey
		Bound Expr
	}
	// Limit skips Offset rows and passes Count; nil means none skipped, all passed.
	// With ties (Ties set) rows equal in those keys to the last one pass as well.
	Limit struct {
		Input         Node
		Count, Offset Expr
		Ties          []SortKey
		// Dense makes Count a number of groups of ties, as dense_rank counts them. There is no Offset.
		Dense bool
	}
	// Aggregate groups by Group; the output row is the group expressions, then Aggs.
	// Without Group there is one output row even for no input. With Sets (GROUPING SETS,
	// positions in Group) each row counts in a group of every set, in which the other
	// group expressions are NULL.
	Aggregate struct {
		Input   Node
		Group   []Expr
		Sets    [][]int
		Aggs    []AggCall
		Columns []Col

		dependent int // see DependentKeys
	}
	// Distinct drops equal rows. With On set only the first row of those equal in these
	// expressions stays; the input is ordered by them.
	Distinct struct {
		Input Node
		On    []Expr
	}
	// WindowAgg adds the results of window functions over one partitioning and order.
	WindowAgg struct {
		Input     Node
		Partition []Expr
		Order     []SortKey
		Funcs     []WindowCall
		Columns   []Col
	}
	// Lock locks the rows it passes on.
	Lock struct {
		Input    Node
		Strength string // "update", "no key update", "share", "key share"
		Wait     string // "", "nowait", "skip locked"
		Targets  []LockTarget
		Outer    bool // its clause is that of a query around the one that reads the tables; only the binder asks
		OnDemand bool // a LIMIT further up may stop reading, so it locks each row only when that is asked for
		// Refills continue an Input that a router has bounded, and Order is how they are all sorted.
		Refills []Refill
		Order   []SortKey
	}
)

// SortKey is an order by one expression. Ascending puts NULL last, descending first,
// unless said otherwise: NullsFirst is always the final word.
type SortKey struct {
	Expr       Expr
	Desc       bool
	NullsFirst bool
}

// AggCall is one aggregate. Star is count(*). Of an ordered-set aggregate the first
// Direct arguments belong to the group, the others are those of OrderBy (WITHIN GROUP).
// GROUPING(…) has Grouping alone: positions in the Aggregate's Group.
type AggCall struct {
	Agg      *builtin.Aggregate
	Args     []Expr
	Direct   int
	Grouping []int
	Star     bool
	Distinct bool
	OrderBy  []SortKey
	Filter   Expr
	Typ      types.Type
	// ByOrder makes DISTINCT compare OrderBy, which then has the sort keys of all arguments. A fragment
	// cannot express it.
	ByOrder bool
}

// WindowCall is a window function: a ranking function by name or an aggregate.
type WindowCall struct {
	Name   string
	Agg    *builtin.Aggregate // nil for ranking functions
	Args   []Expr
	Star   bool
	Filter Expr
	Frame  Frame
	Typ    types.Type

	OrderOnly bool // it is its node's one function, and only the order of its results matters
}

// Frame is the part of the partition that an aggregate, first_value, last_value or
// nth_value reads, seen from the current row. Exclude is "", "current row", "group" or
// "ties": what is left out of it.
type Frame struct {
	Mode       FrameMode
	Start, End FrameBound
	Exclude    string
}

// FrameMode is what the offsets of a frame count.
type FrameMode byte

// Modes of a frame.
const (
	FrameRange  FrameMode = iota // distance in the value of the one ORDER BY key
	FrameRows                    // rows
	FrameGroups                  // groups of peers
)

// FrameBound is one end of a frame. Offset reads no row; it is nil but for the two
// kinds with an offset.
type FrameBound struct {
	Kind   BoundKind
	Offset Expr
}

// BoundKind says where a frame begins or ends.
type BoundKind byte

// Kinds of frame bounds, in their order within the partition.
const (
	UnboundedPreceding BoundKind = iota
	OffsetPreceding
	CurrentRow
	OffsetFollowing
	UnboundedFollowing
)

// DefaultFrame is RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW.
var DefaultFrame = Frame{End: FrameBound{Kind: CurrentRow}}

// MapFrameExprs returns a window frame with apply applied to its offsets.
func MapFrameExprs(f Frame, apply func(Expr) Expr) Frame {
	for _, b := range []*FrameBound{&f.Start, &f.End} {
		if b.Offset != nil {
			b.Offset = apply(b.Offset)
		}
	}
	return f
}

// LockTarget is a table whose rows are locked: Key and Slot are the positions of its
// primary key and helios_slot in the input row; Slot is -1 if there is none.
type LockTarget struct {
	Rel  *catalog.Relation
	Key  []int
	Slot int
	// Partitions is set for a partitioned table. Key then has the positions of its IdentityAttrs.
	Partitions *Partitions
}

// JoinKind is how rows without a partner are treated.
type JoinKind byte

// Kinds of Join.
const (
	InnerJoin JoinKind = iota
	LeftJoin
	RightJoin
	FullJoin
	SemiJoin // left rows with a partner; the output row is the left row
	AntiJoin // left rows without a partner; the output row is the left row
)

// Combining.
type (
	// Join joins two inputs; the output row is left ++ right. Keys are equalities
	// (hash join); Cond is what else must hold, over left ++ right, nil for none.
	// Lateral: Right runs for each left row with Args (over the left row) as its frame.
	Join struct {
		Kind        JoinKind
		Left, Right Node
		Keys        []JoinKey
		Cond        Expr
		Lateral     bool
		Args        []Expr
		// Probe, when set, finds the partners of one left row through an index: its frame
		// is the left Keys. It pays when there are no more than Probes left rows.
		Probe  Node
		Probes int
		// Batched reports that Probe finds candidates for several left rows at once: its frame has an
		// array for each key. So does any Probe that is a Gather.
		Batched bool
		// First, when not 0, is how many left rows are joined before more are read: the consumer is
		// expected to stop early. Later batches are larger.
		First int
		// Quota, when not 0, is after how many left rows the join gives up: see Pages.Tentative.
		Quota int
		// Bulk reports that many left rows are expected to be hashed.
		Bulk bool
		// Order is the order of the left rows, if the result has to keep it.
		Order []SortKey
		// Merge, when set, is an order that both inputs have. The join reads them side by side.
		Merge   *MergeOrder
		Columns []Col

		notes JoinNotes
	}
	// SetOp is UNION, INTERSECT or EXCEPT of inputs of equal types.
	SetOp struct {
		Op          string // "union", "intersect", "except"
		All         bool
		Left, Right Node
		// Order, for UNION ALL, is an order that both inputs have: they are merged.
		Order   []SortKey
		Columns []Col
	}
)

// JoinKey is Left = Right, the first over the left row, the second over the right row.
type JoinKey struct {
	Left, Right Expr
	Eq          *builtin.Func
}

// Writing. All three give the rows of Returning, or none. A row of a relation is
// its Columns in order, dropped ones NULL.
type (
	// Insert writes the rows of Source, which are rows of the relation. Values of
	// hidden columns are NULL: the writer draws them.
	Insert struct {
		Rel        *catalog.Relation
		Source     Node
		Checks     []Check
		Triggers   *Triggers
		Watches    []*Watch
		OnConflict *OnConflict
		Exclusions []*Watch // the exclusion constraints under which ON CONFLICT skips a row
		Returning  []Expr   // over the written row
		Columns    []Col

		Partitions *Partitions // of a partitioned Rel

		shardUpsert *ShardUpsert
	}
	// Update changes rows. A row of Source is the old row, helios_slot, then columns of
	// other FROM items. Returning is over the same, with the new row in place of the old.
	Update struct {
		Rel       *catalog.Relation
		Source    Node
		Once      bool     // a row that Source gives again is an error, as in MERGE
		Set       []Assign // over the Source row, but for generated columns
		Checks    []Check
		Triggers  *Triggers
		Watches   []*Watch
		Returning []Expr
		Columns   []Col
		Backfill  bool // it fills new columns, and its rows keep their write times
		Partial   bool // its rows may lack columns, by Scan.Unread, and so must stay in their places

		Partitions *Partitions // of a partitioned Rel
	}
	// Delete deletes rows; Source as for Update.
	Delete struct {
		Rel       *catalog.Relation
		Source    Node
		Once      bool
		Triggers  *Triggers
		Watches   []*Watch
		Returning []Expr
		Columns   []Col

		Partitions *Partitions // of a partitioned Rel
	}
)

// Merge is MERGE: the Insert, Update or Delete of each branch, run one after another. They
// give no rows.
type Merge struct {
	Rel   *catalog.Relation
	Parts []Node
	// Branches, unless nil, has the number of each part's branch. The parts then take turns, in the order of the joined rows.
	Branches []int64
}

// Check is a condition on a new row of the relation: NOT NULL of column Attr when Expr
// is nil, else a CHECK constraint; those of a column's domain come with it.
type Check struct {
	Name      string
	Attr      int
	Expr      Expr
	Domain    *catalog.Domain
	View      bool // a condition of the view that Name is, WITH CHECK OPTION
	Policy    bool // a condition of row-level security; Name is that of a restrictive policy, else empty
	Partition bool // the partition constraint
	Early     bool // it also holds before the triggers, as the domain of a value that the statement supplies does

	Table *catalog.Relation // whose policy a partition checks; nil for the written table's own
}

// Assign sets column Attr (position in Rel.Columns). Generated columns come last: their Expr is
// over the new row, as the others have made it.
type Assign struct {
	Attr      int
	Expr      Expr
	Generated bool
	Sent      bool // the column is generated, but a shard could compute another value, so a router must send it
}

// OnConflict is what an insert does with a row whose key exists. Arbiters nil means any
// unique index. Set and Where are over existing row ++ excluded row.
type OnConflict struct {
	Arbiters []*catalog.Index
	DoUpdate bool
	Set      []Assign
	Where    Expr
	Checks   []Check
	Triggers *Triggers
	Watches  []*Watch // of the update
}

// WrittenCol is the column of AttrWritten.
var WrittenCol = Col{Name: "helios_written", Type: types.T(types.Int8OID)}
