package plan

import (
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/optimizer"
	"github.com/heliosdb/helios/types"
)

// Relational operators and their parts.
type (
	// Node is a relational operator.
	Node = ir.Node
	// Col is a column of an output row.
	Col = ir.Col
	// Values gives rows of expressions; one row without columns is a query without FROM.
	Values = ir.Values
	// Scan reads a table.
	Scan = ir.Scan
	// FuncScan calls functions in FROM; several run side by side (ROWS FROM).
	FuncScan = ir.FuncScan
	// With makes common table expressions for Body; each is computed at most once for a run of the With.
	With = ir.With
	// CTEScan reads a common table expression of a With around it.
	CTEScan = ir.CTEScan
	// WorkScan reads the rows that the last round of a recursive CTE gave.
	WorkScan = ir.WorkScan
	// CTE is a common table expression.
	CTE = ir.CTE
	// Access is how to find rows through an index.
	Access = ir.Access
	// KeyCond says that a key column equals one of Values or, when Array is set, one of its elements.
	KeyCond = ir.KeyCond
	// Bound is one end of a range.
	Bound = ir.Bound
	// Filter keeps the rows for which Cond is true.
	Filter = ir.Filter
	// Project computes the output row from the input row.
	Project = ir.Project
	// ProjectSet adds the columns of set-returning functions: for each input row as many rows as the longest
	// gives, the others filled with NULL.
	ProjectSet = ir.ProjectSet
	// Sort orders rows.
	Sort = ir.Sort
	// Limit skips Offset rows and passes Count; nil means none skipped, all passed.
	Limit = ir.Limit
	// Aggregate groups by Group; the output row is the group expressions, then Aggs.
	Aggregate = ir.Aggregate
	// Distinct drops equal rows.
	Distinct = ir.Distinct
	// WindowAgg adds the results of window functions over one partitioning and order.
	WindowAgg = ir.WindowAgg
	// Lock locks the rows it passes on.
	Lock = ir.Lock
	// SortKey is an order by one expression.
	SortKey = ir.SortKey
	// AggCall is one aggregate.
	AggCall = ir.AggCall
	// WindowCall is a window function: a ranking function by name or an aggregate.
	WindowCall = ir.WindowCall
	// Frame is the part of the partition that an aggregate, first_value, last_value or nth_value reads, seen
	// from the current row.
	Frame = ir.Frame
	// FrameMode is what the offsets of a frame count.
	FrameMode = ir.FrameMode
	// FrameBound is one end of a frame.
	FrameBound = ir.FrameBound
	// BoundKind says where a frame begins or ends.
	BoundKind = ir.BoundKind
	// LockTarget is a table whose rows are locked: Key and Slot are the positions of its primary key and
	// helios_slot in the input row; Slot is -1 if there is none.
	LockTarget = ir.LockTarget
	// JoinKind is how rows without a partner are treated.
	JoinKind = ir.JoinKind
	// Join joins two inputs; the output row is left ++ right.
	Join = ir.Join
	// SetOp is UNION, INTERSECT or EXCEPT of inputs of equal types.
	SetOp = ir.SetOp
	// JoinKey is Left = Right, the first over the left row, the second over the right row.
	JoinKey = ir.JoinKey
	// Insert writes the rows of Source, which are rows of the relation.
	Insert = ir.Insert
	// Update changes rows.
	Update = ir.Update
	// Delete deletes rows; Source as for Update.
	Delete = ir.Delete
	// Merge is MERGE: the Insert, Update or Delete of each branch, run one after another.
	Merge = ir.Merge
	// Check is a condition on a new row of the relation: NOT NULL of column Attr when Expr is nil, else a
	// CHECK constraint; those of a column's domain come with it.
	Check = ir.Check
	// Assign sets column Attr (position in Rel.Columns).
	Assign = ir.Assign
	// OnConflict is what an insert does with a row whose key exists.
	OnConflict = ir.OnConflict
)

// Positions of system columns in Scan.Attrs.
const (
	AttrTableOID = ir.AttrTableOID
	AttrSlot     = ir.AttrSlot
	AttrWritten  = ir.AttrWritten
)

// Modes of a frame.
const (
	FrameRange  = ir.FrameRange
	FrameRows   = ir.FrameRows
	FrameGroups = ir.FrameGroups
)

// Kinds of frame bounds, in their order within the partition.
const (
	UnboundedPreceding = ir.UnboundedPreceding
	OffsetPreceding    = ir.OffsetPreceding
	CurrentRow         = ir.CurrentRow
	OffsetFollowing    = ir.OffsetFollowing
	UnboundedFollowing = ir.UnboundedFollowing
)

// Kinds of Join.
const (
	InnerJoin = ir.InnerJoin
	LeftJoin  = ir.LeftJoin
	RightJoin = ir.RightJoin
	FullJoin  = ir.FullJoin
	SemiJoin  = ir.SemiJoin
	AntiJoin  = ir.AntiJoin
)

// Operators that the optimizer adds.
type (
	// InitPlans is the root of a plan whose expressions use values of sub-plans that read nothing of the
	// rows around them: InitValue N is the value of Plans[N].
	InitPlans = ir.InitPlans
	// InitValue is the value of one of the plan's InitPlans.
	InitValue = ir.InitValue
	// Presorted tells its consumer that the rows of Input arrive in the order of Keys.
	Presorted = ir.Presorted
	// Pages returns all rows of a plan in the order of Keys, and reads only as far as its consumer does.
	Pages = ir.Pages
	// Widen gives the first rows of a sorted plan by the first of several plans that is sure to have them.
	Widen = ir.Widen
	// Broadcast runs joins on the shards although their tables are not colocated.
	Broadcast = ir.Broadcast
	// Shipped is a column of a side of the enclosing Broadcast, as an array.
	Shipped = ir.Shipped
	// Refill continues the input of a Lock under a LIMIT.
	Refill = ir.Refill
	// MergeOrder is the order in which both inputs of a merge join arrive.
	MergeOrder = ir.MergeOrder
)

// Access paths.
type (
	// Breakeven decides at run time between an access path and reading the table.
	Breakeven = ir.Breakeven
	// TermKey is one key of an inverted index.
	TermKey = ir.TermKey
	// TermCond is a tree of conditions that inverted indexes narrow down.
	TermCond = ir.TermCond
	// Ranking says that only the K best rows of a scan are wanted, by a score that the postings of an
	// inverted index determine.
	Ranking = ir.Ranking
	// Point is a query of at most one row, found by the whole of its primary key: such a query needs no
	// operators.
	Point = optimizer.Point
	// PointWrite is a statement that writes one row at most, gives none, and concerns no foreign key: an
	// INSERT of one row of values, or an UPDATE or DELETE by the whole of the primary key.
	PointWrite = optimizer.PointWrite
	// Estimate is what a node is expected to give and to cost.
	Estimate = optimizer.Estimate
)

// WidenedMost is the greatest Bound for which the Tries of a Widen are run.
const WidenedMost = optimizer.WidenedMost

// KeyPreserves reports whether the key encoding of a type preserves the exact value. Others, such as
// numeric, preserve only a value that compares equal.
func KeyPreserves(t types.Type) bool { return ir.KeyPreserves(t) }

// LikeRange gives the texts that a LIKE pattern can match as a range from low to before high, in the
// order of their characters. low is empty if it begins with a wildcard, high if there is no end.
func LikeRange(pattern string) (low, high string) { return ir.LikeRange(pattern) }

// IndexColumns marks the columns that the keys and the predicate of an index read.
func IndexColumns(rel *catalog.Relation, x *catalog.Index, cat *catalog.Catalog) ([]bool, error) {
	return optimizer.IndexColumns(rel, x, cat)
}

// PointProbe returns how a join finds a left row's partner by its primary key, or nil if its Probe needs
// operators. The key reads the Probe's frame.
func PointProbe(n *Join) *Point { return optimizer.PointProbe(n) }

// FilteredPointProbe is PointProbe for a Probe that may have further conditions, which it returns. The
// point's row then ends with the columns that only those read.
func FilteredPointProbe(n *Join) (p *Point, filter Expr) { return optimizer.FilteredPointProbe(n) }

// What routers send to shards.
type (
	// Gather runs Fragment on shards and passes on their rows.
	Gather = ir.Gather
	// KNN is ORDER BY key op query LIMIT k over one scan: a nearest-neighbour search.
	KNN = ir.KNN
	// Route is how the rows that a scan (or a write) of a sharded relation touches are found.
	Route = ir.Route
	// Each is what a Gather asks for several frames at once.
	Each = ir.Each
	// ShardUpsert is an ON CONFLICT DO UPDATE that the shard of each proposed row can run by itself: the
	// conflicting row lies there and stays there, and the router needs nothing of its old version.
	ShardUpsert = ir.ShardUpsert
)

// InsertColumns are the positions in rel.Columns of the values that InsertSQL sends: all but dropped and
// generated columns.
func InsertColumns(rel *catalog.Relation) []int { return ir.InsertColumns(rel) }

// InsertSQL writes an insert of some rows for a shard: $1… are the values of InsertColumns, row after
// row, then args. It returns the columns of the stored rows, in the order of the relation without
// dropped ones.
func InsertSQL(n *Insert, rows int) (text string, args []Expr, err error) {
	return ir.InsertSQL(n, rows)
}

// Upserts tells whether a statement has an ON CONFLICT DO UPDATE for a table. Then a router has to know
// which rows of it the other parts of the statement write.
func Upserts(root Node, rel *catalog.Relation) bool { return optimizer.Upserts(root, rel) }

// Writes, with their foreign keys, triggers and partitions.
type (
	// ForeignRef names a foreign key.
	ForeignRef = ir.ForeignRef
	// ForeignKey is a foreign key with its two tables.
	ForeignKey = ir.ForeignKey
	// Side is a written relation's part in a foreign key.
	Side = ir.Side
	// Watch says that a statement's changes of a relation concern a foreign key.
	Watch = ir.Watch
	// Trigger is a trigger that a change fires.
	Trigger = ir.Trigger
	// Triggers are the triggers of one relation for one event, each list in order of name.
	Triggers = ir.Triggers
	// Partitions plans the writes and row locks of a partitioned table's leaves when rows reach them, so
	// that the cost of a statement does not grow with the leaves that it does not touch.
	Partitions = ir.Partitions
	// Leaf is a table that stores rows of a partitioned one.
	Leaf = ir.Leaf
)

// Sides of a foreign key.
const (
	ChildSide  = ir.ChildSide
	ParentSide = ir.ParentSide
)

// RowOf describes a row of a relation: its columns in order, and which of them a user sees (not dropped,
// not hidden).
func RowOf(rel *catalog.Relation) (cols []Col, shown []bool) { return ir.RowOf(rel) }

// KeyPositions are the positions of the primary key in a row of the relation.
func KeyPositions(rel *catalog.Relation) []int { return ir.KeyPositions(rel) }

// SystemRow is a row of a relation as RETURNING of an Insert reads it: behind it stand helios_slot
// (NULL), tableoid and xmax.
func SystemRow(rel *catalog.Relation, row types.Row, updated bool) types.Row {
	return ir.SystemRow(rel, row, updated)
}

// NewForeignKey finds the tables of a foreign key; ok is false when it is gone.
func NewForeignKey(cat *catalog.Catalog, ref catalog.ForeignRef) (*ForeignKey, bool) {
	return binder.NewForeignKey(cat, ref)
}

// KeyType is the type in which a foreign key's column and the column it points to are compared; ok is
// false when they cannot be.
func KeyType(child, parent types.Type) (t types.Type, ok bool) { return binder.KeyType(child, parent) }

// TriggersOf returns the triggers of a writing node: with ON CONFLICT DO UPDATE those of both events.
func TriggersOf(n Node) []*Triggers { return ir.TriggersOf(n) }
