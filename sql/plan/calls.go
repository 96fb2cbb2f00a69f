package plan

// BelowCalls returns the part of a query's plan that has all its reads and none of its calls of routines
// and volatile functions. It returns nil if the two are not separate. Such a part can be read ahead, while
// the calls still run when their rows are fetched.
func (q *Query) BelowCalls() Node {
	n := q.Root
	for calls(n) {
		switch n.(type) {
		case *Project, *ProjectSet, *Filter, *Limit:
		default:
			return nil
		}
		reads := false
		eachSubPlan(n, func(*SubPlan) { reads = true })
		if n = n.Inputs()[0]; reads {
			return nil
		}
	}
	return n
}

// calls reports whether a plan calls a routine or a volatile function.
func calls(n Node) (found bool) {
	EachNode(n, func(n Node) bool {
		eachExpr(n, func(e Expr) {
			found = found || anyExpr(e, func(x Expr) bool {
				call, ok := x.(*Call)
				return ok && (call.Fn.Volatility == 'v' || RoutineOf(call.Fn) != nil)
			})
		})
		return !found
	})
	return found
}
