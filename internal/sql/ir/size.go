package ir

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// A plan says twice what a statement says once: the operand of BETWEEN, a column of a subquery in
// a condition that is pushed into it, a view that is read twice. Nested, that doubles with each
// level, and a few lines would take all memory of the node before any timeout is looked at. So
// what can stay as it is stays, and the rest is refused.

const (
	// CopyMax is how many nodes a rewrite may add to an expression, planCopyMax how large a plan may
	// be that is copied. A sub-plan counts for subPlanWeight nodes: every rewrite goes through it.
	CopyMax, planCopyMax, subPlanWeight = 256, 4096, 100
)

// TooComplex returns the error 54001 for a statement that passes a limit of the planner.
func TooComplex(hint string) error {
	return types.Errorf("54001", "statement too complex").WithHint("%s", hint)
}

// counter counts the nodes of expressions and plans as if nothing in them were shared, up to a limit.
type counter struct{ n, limit int }

func (c *counter) more() bool {
	c.n++
	return c.n <= c.limit
}

func (c *counter) expr(e Expr) {
	Walk(e, func(x Expr) bool {
		if s, ok := x.(*SubPlan); ok {
			c.n += subPlanWeight
			c.plan(s.Plan)
		}
		return c.more()
	})
}

// plan counts a common table expression for each place that reads it.
func (c *counter) plan(n Node) {
	if !c.more() {
		return
	}
	if s, ok := n.(*CTEScan); ok && s.CTE.Materialized == "no" {
		c.plan(s.CTE.Plan)
	}
	for _, in := range n.Inputs() {
		c.plan(in)
	}
	EachExpr(n, c.expr)
}

// SizeOf gives the nodes of an expression, or some number above the limit.
func SizeOf(e Expr, limit int) int {
	c := &counter{limit: limit}
	c.expr(e)
	return c.n
}

// IsSmallPlan reports whether a plan is small enough to be copied.
func IsSmallPlan(n Node) bool {
	c := &counter{limit: planCopyMax}
	c.plan(n)
	return c.n <= planCopyMax
}

// Swells tells whether an expression would become large with others in the place of its columns.
func Swells(e Expr, with []Expr) bool {
	added := 0
	return AnyExpr(e, func(x Expr) bool {
		if c, ok := x.(*Column); ok {
			added += SizeOf(with[c.Index], CopyMax) - 1
		}
		return added > CopyMax
	})
}

// largeText tells whether an expression of a query that is being written is too large to be repeated.
func largeText(e sql.Expr) bool {
	if _, ok := e.(*sql.ColumnRef); ok {
		return false
	}
	c := &counter{limit: CopyMax}
	sql.Inspect(e, func(any) bool { return c.more() })
	return c.n > CopyMax
}
