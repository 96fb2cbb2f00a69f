package plan

import (
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
)

// Expressions.
type (
	// Expr is a typed, resolved expression.
	Expr = ir.Expr
	// Const is a value known when planning.
	Const = ir.Const
	// Param is $N.
	Param = ir.Param
	// Column is a column of the input row; Name serves EXPLAIN alone.
	Column = ir.Column
	// Outer is a value of the frame around the plan: an argument of the SubPlan or the lateral Join that
	// runs it.
	Outer = ir.Outer
	// Call calls a function.
	Call = ir.Call
	// And is a conjunction of at least two arguments.
	And = ir.And
	// Or is a disjunction of at least two arguments.
	Or = ir.Or
	// Not negates its argument.
	Not = ir.Not
	// IsNull is IS [NOT] NULL; for a row value every field must be (or not be) null.
	IsNull = ir.IsNull
	// BoolTest is IS [NOT] TRUE, FALSE or UNKNOWN; Test is the word in lower case.
	BoolTest = ir.BoolTest
	// IsDistinct is IS [NOT] DISTINCT FROM; Eq is the equality of the two types.
	IsDistinct = ir.IsDistinct
	// Case is CASE WHEN cond THEN result … ELSE … END; the simple form is bound to comparisons.
	Case = ir.Case
	// Once is an argument that several places of a CASE or of a SET read: it is computed once for all of
	// them.
	Once = ir.Once
	// Coalesce is COALESCE over values of one type.
	Coalesce = ir.Coalesce
	// MinMax is GREATEST or LEAST over values of one type.
	MinMax = ir.MinMax
	// NullIf is NULLIF(a, b) with the equality Eq.
	NullIf = ir.NullIf
	// AnyAll is left op ANY (array) or ALL (array). [NOT] IN over a list is bound to it.
	AnyAll = ir.AnyAll
	// Cast converts to Typ: by the cast function, then to the modifier.
	Cast = ir.Cast
	// ArrayExpr is ARRAY[…]; Nested when its elements are arrays themselves.
	ArrayExpr = ir.ArrayExpr
	// Row is ROW(…), a value of type record, or the row of a FROM item: then it is Named, and what sees
	// the value may see the names.
	Row = ir.Row
	// Subscript is arg[index] or arg[low:high]; bounds may be nil in a slice.
	Subscript = ir.Subscript
	// Field is field number Index of a row value.
	Field = ir.Field
	// SubPlan runs a plan for each input row; Args are evaluated over the input row and become the plan's
	// Outer values.
	SubPlan = ir.SubPlan
	// SubscriptIndex is one pair of brackets; Low is the index when Slice is false.
	SubscriptIndex = ir.SubscriptIndex
	// When is one arm of Case.
	When = ir.When
	// SubPlanKind is what becomes of a SubPlan's rows.
	SubPlanKind = ir.SubPlanKind
	// UserAggregate is a call of an aggregate that a user has created, with its support functions bound for
	// the types of the arguments.
	UserAggregate = ir.UserAggregate
)

// Kinds of SubPlan.
const (
	ScalarPlan = ir.ScalarPlan
	ExistsPlan = ir.ExistsPlan
	ArrayPlan  = ir.ArrayPlan
	AnyPlan    = ir.AnyPlan
	AllPlan    = ir.AllPlan
)

// RoutineOf returns the user's routine behind a function, nil for a built-in one.
func RoutineOf(fn *builtin.Func) *catalog.Routine { return ir.RoutineOf(fn) }

// UserAggregateOf returns nil for a built-in aggregate, or for none.
func UserAggregateOf(a *builtin.Aggregate) *UserAggregate { return ir.UserAggregateOf(a) }

// Traversals and properties of expressions and plans.

// Map rewrites an expression top down: where f gives a replacement and true, that stands, elsewhere Map
// goes on with the arguments.
func Map(e Expr, f func(Expr) (Expr, bool)) Expr { return ir.Map(e, f) }

// Walk visits e and its arguments top down while f gives true. A SubPlan's Args and Left are visited,
// its plan is not.
func Walk(e Expr, f func(Expr) bool) { ir.Walk(e, f) }

// EachNode visits every node of a plan top down, those inside SubPlans and Gathers included, while f
// gives true.
func EachNode(n Node, f func(Node) bool) { ir.EachNode(n, f) }

// Key writes an expression so that two expressions with equal keys are the same: what GROUP BY and ORDER
// BY look for in a select list.
func Key(e Expr) string { return ir.Key(e) }

// Repeatable tells whether running a plan again gives the same rows: it calls nothing volatile.
func Repeatable(n Node) bool { return ir.Repeatable(n) }

// ReadsOuter tells whether a plan reads values of the frame that it runs in.
func ReadsOuter(n Node) bool { return ir.ReadsOuter(n) }

// OneValue tells whether an expression has the same value throughout a run: it reads no row and no outer
// value, runs no plan and calls nothing volatile.
func OneValue(e Expr) bool { return ir.OneValue(e) }
