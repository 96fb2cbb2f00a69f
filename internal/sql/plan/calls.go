package plan

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// BelowCalls returns the part of a query's plan that has all its reads and none of its calls of routines
// and volatile functions. It returns nil if the two are not separate. Such a part can be read ahead, while
// the calls still run when their rows are fetched.
func (q *Query) BelowCalls() ir.Node {
	n := q.Root
	for calls(n) {
		switch n.(type) {
		case *ir.Project, *ir.ProjectSet, *ir.Filter, *ir.Limit:
		default:
			return nil
		}
		reads := false
		ir.EachSubPlan(n, func(*ir.SubPlan) { reads = true })
		if n = n.Inputs()[0]; reads {
			return nil
		}
	}
	return n
}

// calls reports whether a plan calls a routine or a volatile function.
func calls(n ir.Node) (found bool) {
	ir.EachNode(n, func(n ir.Node) bool {
		ir.EachExpr(n, func(e ir.Expr) {
			found = found || ir.AnyExpr(e, func(x ir.Expr) bool {
				call, ok := x.(*ir.Call)
				return ok && (call.Fn.Volatility == 'v' || ir.RoutineOf(call.Fn) != nil)
			})
		})
		return !found
	})
	return found
}

// onFetch is the query of a cursor in two parts.
type onFetch struct {
	reads *Query
	exprs []ir.Expr
}

// OnFetch returns the part of a cursor's query that may be read ahead, and the select list over its rows,
// which calls volatile functions or may fail, and so must wait until a row is fetched. reads is nil for other queries.
func (q *Query) OnFetch() (reads *Query, exprs []ir.Expr) {
	if q.onFetch == nil {
		return nil, nil
	}
	return q.onFetch.reads, q.onFetch.exprs
}

// splitOnFetch divides a bound query below a select list that must wait, or returns nil. Subqueries
// and stable routines that read tables stay below, at the cursor's snapshot, unless a CASE or the like guards them.
func (p *planner) splitOnFetch(q Query) (*onFetch, error) {
	root := &q.Root
	if with, ok := q.Root.(*ir.With); ok {
		own := *with
		q.Root, root = &own, &own.Body
	}
	top, ok := (*root).(*ir.Project)
	if !ok || !slices.ContainsFunc(top.Exprs, func(e ir.Expr) bool { return ir.IsVolatile(e) || ir.WaitsForFetch(e) }) {
		return nil, nil
	}
	below := &ir.Project{Input: top.Input}
	var split func(e ir.Expr, guarded bool) ir.Expr
	split = func(e ir.Expr, guarded bool) ir.Expr {
		_, column := e.(*ir.Column)
		_, call := e.(*ir.Call)
		_, cast := e.(*ir.Cast)
		if !column && (guarded || ir.IsVolatile(e) || !ir.HasSubPlan(e) && !ir.RunsStatements(e)) {
			return ir.MapArgs(e, func(arg ir.Expr) ir.Expr { return split(arg, guarded || !call && !cast) })
		}
		below.Exprs, below.Columns = append(below.Exprs, e), append(below.Columns, ir.Col{Name: "value", Type: e.Type()})
		return &ir.Column{Index: len(below.Exprs) - 1, Typ: e.Type(), Name: "value"}
	}
	exprs, _ := ir.MapList(top.Exprs, func(e ir.Expr) ir.Expr { return split(e, false) })
	if slices.ContainsFunc(exprs, ir.HasSubPlan) {
		return nil, nil
	}
	*root, q.Columns = below, []ResultColumn{}
	for _, c := range below.Columns {
		q.Columns = append(q.Columns, ResultColumn{Name: c.Name, Type: c.Type})
	}
	q.Volatile = q.Volatile && calls(q.Root)
	return &onFetch{&q, exprs}, p.planGeneric(&q)
}

// RowKeysOf describes the columns that binder.Env.RowKeys has added to a query; nil for none.
func RowKeysOf(q *Query) *ir.RowKeys { return q.rowKeys }
