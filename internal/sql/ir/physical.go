package ir

import (
	"slices"

	"github.com/heliosdb/helios/types"
)

// InitPlans is the root of a plan whose expressions use values of sub-plans that read
// nothing of the rows around them: InitValue N is the value of Plans[N]. Each is computed
// at most once in a run, when it is first asked for, at the statement's snapshot. So a
// router can send the value along with a fragment, find the shard by it, and look for its
// nearest neighbours.
type InitPlans struct {
	Plans []*SubPlan // scalar or array, without Args; later ones may use earlier ones
	Body  Node
}

// Cols gives the columns of the body.
func (n *InitPlans) Cols() []Col { return n.Body.Cols() }

// Inputs are the body and the plans.
func (n *InitPlans) Inputs() []Node {
	out := []Node{n.Body}
	for _, s := range n.Plans {
		out = append(out, s.Plan)
	}
	return out
}

// MapInitPlans returns a copy of n with f applied to its body and to each of its plans.
func MapInitPlans(n *InitPlans, f func(Node) Node) Node {
	c := &InitPlans{Plans: make([]*SubPlan, len(n.Plans)), Body: f(n.Body)}
	for i, s := range n.Plans {
		p := *s
		p.Plan = f(s.Plan)
		c.Plans[i] = &p
	}
	return c
}

// InitValue is the value of one of the plan's InitPlans.
type InitValue struct {
	Index int
	Typ   types.Type
	// JoinKeys, if not 0, says that the value is the array of the keys of a join's other side, and estimates their
	// number. Only the choice of a plan depends on it.
	JoinKeys float64
}

// Type is the type of the value.
func (e *InitValue) Type() types.Type { return e.Typ }

// Presorted tells its consumer that the rows of Input arrive in the order of Keys. A Sort, Aggregate,
// Distinct or WindowAgg above it then works on a few groups of peers at a time, and so can stop early.
type Presorted struct {
	Input Node
	Keys  []SortKey // empty until the order is proven
	// Output has the same keys over the row of an Aggregate or Distinct above, which returns its groups
	// in that order. It may be longer than Keys.
	Output []SortKey
	First  int // how many rows the consumer is expected to read; 0 if unknown

	wanted []SortKey // see WantedOrder
}

// Cols returns the columns of the input.
func (n *Presorted) Cols() []Col { return n.Input.Cols() }

// Inputs returns the input.
func (n *Presorted) Inputs() []Node { return []Node{n.Input} }

// Pages returns all rows of a plan in the order of Keys, and reads only as far as its consumer does. It
// turns any source that can find its first rows cheaply, such as a set of shards, into a resumable one.
//
// Pages[i] returns at least the first Sizes[i] rows, and Rest returns all. When a page is used up the next runs,
// and the rows that were already returned are skipped. Sizes grow geometrically, which bounds the waste.
type Pages struct {
	Pages []Node
	Sizes []int64
	Rest  Node
	Keys  []SortKey // columns; none for an arbitrary order
	// Approximate reports that the pages come from a vector index. A page may then have a row that an
	// earlier one missed, which is returned late and not lost.
	Approximate bool
	// Tentative reports that the only page has no size: it is a pipeline of joins, and ends early only if
	// one of them exceeds its Quota. Fewer rows pass than estimated then, and Rest is the plan for that case.
	Tentative bool
}

// Cols returns the columns of each page.
func (n *Pages) Cols() []Col { return n.Rest.Cols() }

// Inputs returns the pages, then the plan for all rows.
func (n *Pages) Inputs() []Node { return append(slices.Clone(n.Pages), n.Rest) }

func (n *Pages) withInputs(f func(Node) Node) Node {
	c := *n
	c.Pages = make([]Node, len(n.Pages))
	for i, page := range n.Pages {
		c.Pages[i] = f(page)
	}
	c.Rest = f(n.Rest)
	return &c
}

// Between a table and a sort by the distance of its rows there may be a join, a condition with a
// subquery, a choice of the nearest row of each group, or a rank by distance. How many rows of the
// table the first ones of the result take cannot be told. But what the n nearest give is right as far
// as their distance goes: so the plan runs over some, and over more where they were too few.
//
// The plan starts again for each try. A search for more rows may find a nearer one that the last has missed,
// so operators that rely on the order cannot be resumed, as they are over Pages.

// Widen gives the first rows of a sorted plan by the first of several plans that is sure to have them.
type Widen struct {
	// Tries are the plan over the nearest rows of a table, each over more of them. One is enough if
	// it has, after the rows that are wanted, one that differs from them in the first key.
	Tries []Node
	// All is the plan over all rows.
	All Node
	Key SortKey // the first
	// Bound rows are wanted, and those that tie with the last in Key. With Groups it counts the groups of
	// rows that are equal in these keys.
	Bound  Expr
	Groups []SortKey
}

// Cols are those of each input.
func (n *Widen) Cols() []Col { return n.All.Cols() }

// Inputs are the tries, then the plan over all rows.
func (n *Widen) Inputs() []Node { return append(slices.Clone(n.Tries), n.All) }

func (n *Widen) withInputs(f func(Node) Node) Node {
	c := &Widen{Key: n.Key, Bound: n.Bound, Groups: n.Groups}
	for _, try := range n.Tries {
		c.Tries = append(c.Tries, f(try))
	}
	c.All = f(n.All)
	return c
}

// Broadcast runs joins on the shards although their tables are not colocated. The router reads the small
// inputs and sends them to every shard as arrays. Each shard joins them with its rows of the large table,
// and aggregates or limits the result before it travels.
type Broadcast struct {
	Sides []Node
	// Limits bounds the rows of each side. If one has more, the estimates were wrong and Fallback runs.
	Limits   []int
	Body     Node // reads the sides as Shipped values
	Fallback Node // joins in the router
}

// Cols returns the columns of the result.
func (n *Broadcast) Cols() []Col { return n.Fallback.Cols() }

// Inputs returns the sides, the body and the fallback.
func (n *Broadcast) Inputs() []Node { return append(slices.Clone(n.Sides), n.Body, n.Fallback) }

func (n *Broadcast) withInputs(f func(Node) Node) Node {
	c := &Broadcast{Limits: n.Limits}
	for _, side := range n.Sides {
		c.Sides = append(c.Sides, f(side))
	}
	c.Body, c.Fallback = f(n.Body), f(n.Fallback)
	return c
}

// Shipped is a column of a side of the enclosing Broadcast, as an array.
type Shipped struct {
	Side, Column int
	Typ          types.Type
}

// Type returns the type of the array.
func (e *Shipped) Type() types.Type { return e.Typ }

// ShippedRows are the rows of a side of a Broadcast on a shard.
type ShippedRows struct {
	Side    int
	Rows    float64 // estimated
	Source  []int   // the columns of the side that are sent
	Columns []Col
}

// Cols returns the columns that are sent.
func (n *ShippedRows) Cols() []Col { return n.Columns }

// Inputs is empty: the rows arrive as parameters.
func (n *ShippedRows) Inputs() []Node { return nil }

// Refill continues the input of a Lock under a LIMIT. If the rows so far were as many as After,
// there may be more, and Next finds them: it returns the same rows again, and further ones.
type Refill struct {
	After Expr
	Next  Node
}

// MergeOrder is the order in which both inputs of a merge join arrive.
type MergeOrder struct {
	Key              int // position in the join's Keys
	Desc, NullsFirst bool
}
