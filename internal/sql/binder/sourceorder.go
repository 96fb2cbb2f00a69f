package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// inSourceOrder returns the source of an UPDATE or DELETE in the order of its first sorted FROM item, if sequences or triggers
// can tell that order. A join alone would keep it only by the optimizer's choice.
func inSourceOrder(cat *catalog.Catalog, n ir.Node) ir.Node {
	_, source := ir.WrittenRelation(n)
	numbered := withSortedNumbers(source)
	if numbered == nil || !observesOrder(cat, n) {
		return source
	}
	last := len(numbered.Cols()) - 1
	number := numbered.Cols()[last]
	return &ir.Sort{Input: numbered, Keys: []ir.SortKey{{Expr: &ir.Column{Index: last, Typ: number.Type, Name: number.Name}}}}
}

// withSortedNumbers appends the row numbers of the first sorted item to the joined rows of a write; nil if there is none.
func withSortedNumbers(n ir.Node) ir.Node {
	switch n := n.(type) {
	case *ir.Filter:
		if in := withSortedNumbers(n.Input); in != nil {
			return ir.WithInputs(n, func(ir.Node) ir.Node { return in })
		}
	case *ir.Join:
		return withNumberedSide(n, withSortedNumbers(n.Left))
	}
	return nil
}

// withItemNumbers is withSortedNumbers for a FROM item beside the written table.
func withItemNumbers(n ir.Node) ir.Node {
	if isSorted(n) {
		return withRowNumbers(n)
	}
	if j, ok := n.(*ir.Join); ok {
		return withNumberedSide(j, withItemNumbers(j.Left))
	}
	return nil
}

// withNumberedSide returns a join whose last column has the numbers of left, which stands for its left side. If that is
// nil, they are those of the right side. The result is nil if that has none either.
func withNumberedSide(n *ir.Join, left ir.Node) ir.Node {
	j, width := *n, len(n.Left.Cols())
	if left == nil {
		if j.Right = withItemNumbers(n.Right); j.Right == nil || n.Lateral {
			return nil
		}
		j.Columns = slices.Concat(n.Left.Cols(), j.Right.Cols())
		return &j
	}
	j.Left, j.Columns = left, slices.Concat(left.Cols(), n.Right.Cols())
	if n.Cond != nil {
		j.Cond = ir.Remap(n.Cond, withColumnAt(width))
	}
	p := ir.PassThrough(&j)
	p.Exprs = slices.Concat(p.Exprs[:width], p.Exprs[width+1:], p.Exprs[width:width+1])
	p.Columns = slices.Concat(p.Columns[:width], p.Columns[width+1:], p.Columns[width:width+1])
	return p
}

// withColumnAt maps the positions of a row to those of one that has gained a column.
func withColumnAt(added int) func(int) int {
	return func(i int) int {
		if i >= added {
			return i + 1
		}
		return i
	}
}

// withRowNumbers appends a column that numbers the rows in the order in which they come. The numbers may serve only to sort.
func withRowNumbers(rows ir.Node) *ir.WindowAgg {
	number := ir.Col{Name: "row_number", Type: types.T(types.Int8OID)}
	return &ir.WindowAgg{
		Input:   rows,
		Funcs:   []ir.WindowCall{{Name: number.Name, Typ: number.Type, OrderOnly: true}},
		Columns: append(slices.Clone(rows.Cols()), number),
	}
}

// isSorted reports whether a bound FROM item gives its rows in the order of an ORDER BY.
func isSorted(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Sort:
		return true
	case *ir.CTEScan:
		return n.CTE.Recursive == nil && isSorted(n.CTE.Plan)
	case *ir.With:
		return isSorted(n.Body)
	case *ir.Project, *ir.ProjectSet, *ir.Filter, *ir.Barrier, *ir.Limit, *ir.Lock, *ir.Distinct:
		return isSorted(n.Inputs()[0])
	}
	return false
}

// observesOrder reports whether the order of a writing node's rows shows in sequences or row triggers.
func observesOrder(cat *catalog.Catalog, n ir.Node) bool {
	rel, _ := ir.WrittenRelation(n)
	observes := func(t catalog.Trigger) bool { return triggerObserves(cat, t) }
	return DrawsNumbers(n) || SeesEarlierRows(n) || partitionsObserve(cat, rel) || ir.TriggersOf(n) != nil && slices.ContainsFunc(rel.Triggers, observes)
}

// triggerObserves reports whether a trigger fires for rows and does more than compute.
func triggerObserves(cat *catalog.Catalog, t catalog.Trigger) bool {
	f, ok := cat.FunctionByOID(t.Function)
	return ok && t.Type.Has(catalog.TriggerRow) && (!cat.SelfContained(f) || slices.Contains(f.Calls, "nextval"))
}

// DrawsNumbers reports whether a writing node calls nextval for its rows. An insert does so in the projections below it.
func DrawsNumbers(n ir.Node) (found bool) {
	ir.EachExpr(n, func(e ir.Expr) {
		found = found || ir.AnyExpr(e, func(x ir.Expr) bool {
			c, ok := x.(*ir.Call)
			return ok && c.Fn != nil && drawsNumber(c)
		})
	})
	switch n := n.(type) {
	case *ir.Insert:
		return found || DrawsNumbers(n.Source)
	case *ir.Project:
		return found || DrawsNumbers(n.Input)
	}
	return found
}

// drawsNumber reports whether a call is of nextval, or of a routine that computes with it.
func drawsNumber(c *ir.Call) bool {
	r := ir.RoutineOf(c.Fn)
	if r == nil {
		return c.Fn.Routine == nil && c.Fn.Name == "nextval"
	}
	return c.Fn.Volatility == 'v' && slices.ContainsFunc(r.Catalog.Called(r.Function), func(f *catalog.Function) bool { return slices.Contains(f.Calls, "nextval") })
}
