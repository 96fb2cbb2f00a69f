package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// failsOverPart reports whether a node may raise an error that only a part of the tables causes. The rows that its
// consumer drops are still computed, and over a part they may have a count of 0 or lack a partner.
func failsOverPart(n ir.Node) bool {
	found := failsItself(n)
	ir.EachSubPlan(n, func(s *ir.SubPlan) { found = found || anyNode(s.Plan, failsItself) })
	if j, ok := n.(*ir.Join); ok && j.Lateral {
		found = found || mayBeDistorted(j.Left) || anyNode(j.Right, failsItself)
	}
	return found
}

// failsItself is failsOverPart without the errors within a node's subqueries.
func failsItself(n ir.Node) (found bool) {
	fallible := false
	ir.EachExpr(n, func(e ir.Expr) {
		fallible = fallible || mayFailByRow(e, true)
		found = found || readsShardedRows(e) && mayFailByRow(e, false)
	})
	return found || fallible && slices.ContainsFunc(n.Inputs(), mayBeDistorted)
}

// mayBeDistorted reports whether a plan, over a part of the tables, may give rows that it lacks over the whole.
func mayBeDistorted(root ir.Node) bool {
	return anyNode(root, func(n ir.Node) (found bool) {
		ir.EachExpr(n, func(e ir.Expr) { found = found || readsShardedRows(e) })
		return found || distorts(n)
	})
}

// distorts reports whether the rows of a node depend on the absence of rows of sharded tables.
func distorts(n ir.Node) bool {
	switch n := n.(type) {
	case *ir.Join:
		return n.Kind != ir.InnerJoin && n.Kind != ir.SemiJoin && anyNode(n, scansSharded)
	case *ir.SetOp:
		return n.Op == "except" && anyNode(n, scansSharded)
	case *ir.Aggregate, *ir.WindowAgg:
		return anyNode(n, scansSharded)
	}
	return false
}

// mayFailByRow reports whether an expression may fail for one row and not for another. Its subqueries count as mere
// values, unless their arguments are suspect.
func mayFailByRow(e ir.Expr, suspect bool) bool {
	rest := ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		if _, sub := x.(*ir.SubPlan); sub && !suspect {
			return &ir.Column{Typ: x.Type()}, true
		}
		if !ir.ReadsColumn(x) && !ir.HasSubPlan(x) && !ir.HasOuter(x) {
			return &ir.Const{Typ: x.Type()}, true
		}
		return nil, false
	})
	return !ir.CannotFail(rest)
}

func readsShardedRows(e ir.Expr) bool {
	return ir.AnyExpr(e, func(x ir.Expr) bool {
		s, ok := x.(*ir.SubPlan)
		return ok && anyNode(s.Plan, scansSharded)
	})
}

func scansSharded(n ir.Node) bool {
	scan, ok := n.(*ir.Scan)
	return ok && ir.IsSharded(scan.Rel)
}

func anyNode(root ir.Node, holds func(ir.Node) bool) (found bool) {
	ir.EachNode(root, func(n ir.Node) bool {
		found = found || holds(n)
		return !found
	})
	return found
}
