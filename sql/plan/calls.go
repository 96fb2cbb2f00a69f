package plan

import "github.com/heliosdb/helios/internal/sql/ir"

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
