package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
)

// push moves conditions, which are over n's output row, as far down as they may go,
// together with those of the filters and joins on the way.
func push(w *ir.Budget, n ir.Node, conds []ir.Expr) ir.Node {
	if !w.Spend() {
		return filtered(n, conds)
	}
	switch n := n.(type) {
	case *ir.Filter:
		return push(w, n.Input, slices.Concat(ir.Conjuncts(n.Cond), conds))
	case *ir.Project:
		return pushProject(w, n, conds)
	case *ir.Barrier:
		return pushBarrier(w, n, conds)
	case *ir.Join:
		if anti, rest := unmatchedOnly(n, conds); anti != nil {
			return push(w, anti, rest)
		}
		if keyed, rest := subqueryKey(n, conds); keyed != nil {
			return push(w, keyed, rest)
		}
		return pushJoin(w, n, conds)
	case *ir.Scan:
		return pushScan(n, conds)
	case *ir.Aggregate:
		return pushAggregate(w, n, conds)
	case *ir.Sort: // what is volatile counts its calls, and their order
		above, down := ir.SplitConds(conds, ir.IsVolatile)
		return filtered(&ir.Sort{Input: push(w, n.Input, down), Keys: n.Keys, Bound: n.Bound}, above)
	case *ir.Distinct:
		above, down := ir.SplitConds(conds, ir.IsVolatile)
		if len(n.On) > 0 {
			down, above = ir.SplitConds(conds, func(e ir.Expr) bool { return readsOnlyThese(e, n.On) })
		}
		return filtered(&ir.Distinct{Input: push(w, n.Input, down), On: n.On}, above)
	case *ir.WindowAgg: // whole partitions may be left out, or any rows if numbers only keep their order
		ordersOnly, width := len(n.Funcs) == 1 && n.Funcs[0].OrderOnly, len(n.Input.Cols())
		down, above := ir.SplitConds(conds, func(e ir.Expr) bool {
			return readsOnlyThese(e, n.Partition) || ordersOnly && ir.ReadsBetween(e, 0, width) && !ir.Immovable(e)
		})
		return filtered(upToRank(ir.WithInputs(n, func(in ir.Node) ir.Node { return push(w, in, down) }).(*ir.WindowAgg), above), above)
	case *ir.Limit:
		if ir.IsFence(n) && len(conds) > 0 && ir.Repeatable(n.Input) {
			down, above := ir.SplitConds(conds, func(e ir.Expr) bool { return crossesBarrier(e, n.Input) })
			return filtered(ir.LimitOver(n, push(w, n.Input, down)), above)
		}
	case *ir.SetOp:
		// What EXCEPT leaves out may be equal and yet look otherwise, such as 1.0 and 1.00.
		down, above := conds, []ir.Expr(nil)
		if n.Op == "except" || slices.ContainsFunc(conds, ir.Immovable) {
			down, above = nil, conds
		}
		c := *n
		c.Left, c.Right = push(w, n.Left, down), push(w, n.Right, down)
		return filtered(&c, above)
	case *ir.ProjectSet:
		width := len(n.Input.Cols())
		down, rest := ir.SplitConds(conds, func(e ir.Expr) bool { return ir.ReadsBetween(e, 0, width) && !ir.Immovable(e) })
		return filtered(&ir.ProjectSet{Input: push(w, n.Input, down), Funcs: n.Funcs, Columns: n.Columns}, rest)
	}
	return filtered(ir.WithInputs(n, func(in ir.Node) ir.Node { return push(w, in, nil) }), conds)
}

// readsOnlyThese reports whether a condition is leakproof and reads only columns that are among keys.
func readsOnlyThese(cond ir.Expr, keys []ir.Expr) bool {
	for i := range ir.ColumnsOf(cond) {
		if !slices.ContainsFunc(keys, isColumn(i)) {
			return false
		}
	}
	return ir.Leakproof(cond) && ir.ReadsColumn(cond)
}

func filtered(n ir.Node, conds []ir.Expr) ir.Node {
	if len(conds) == 0 {
		return n
	}
	return &ir.Filter{Input: n, Cond: ir.Conjoin(conds)}
}

func pushProject(w *ir.Budget, n *ir.Project, conds []ir.Expr) ir.Node {
	down, rest := ir.SplitConds(conds, func(e ir.Expr) bool {
		if ir.Immovable(e) || ir.Swells(e, n.Exprs) {
			return false
		}
		for i := range ir.ColumnsOf(e) {
			if ir.Immovable(n.Exprs[i]) {
				return false
			}
		}
		return true
	})
	for i, c := range down {
		down[i] = ir.Substitute(c, n.Exprs)
	}
	return filtered(&ir.Project{Input: push(w, n.Input, down), Exprs: n.Exprs, Columns: n.Columns}, rest)
}

// pushScan puts conditions into the scan, those that run plans stay above it.
func pushScan(n *ir.Scan, conds []ir.Expr) ir.Node {
	in, above := ir.SplitConds(conds, func(e ir.Expr) bool { return !ir.Immovable(e) })
	s := *n
	tests, gates := ir.SplitConds(slices.Concat(ir.Conjuncts(n.Filter), in), ir.ReadsColumn)
	s.Filter, s.Gate = ir.Conjoin(slices.Concat(gates, tests)), ir.Conjoin(gates)
	return filtered(&s, above)
}

// pushAggregate moves conditions on grouping columns below the aggregate.
func pushAggregate(w *ir.Budget, n *ir.Aggregate, conds []ir.Expr) ir.Node {
	groups := len(n.Group)
	down, rest := ir.SplitConds(conds, func(e ir.Expr) bool {
		if ir.Immovable(e) || groups == 0 || n.Sets != nil || !ir.ReadsBetween(e, 0, groups) || !ir.ReadsColumn(e) || ir.Swells(e, n.Group) {
			return false
		}
		for i := range ir.ColumnsOf(e) {
			if ir.Immovable(n.Group[i]) {
				return false
			}
		}
		return true
	})
	for i, c := range down {
		down[i] = ir.Substitute(c, n.Group)
	}
	return filtered(ir.AggregateOver(n, push(w, n.Input, down)), rest)
}

// pushJoin sorts the conditions above a join and its own into those of one side, equal
// keys and the rest.
func pushJoin(w *ir.Budget, n *ir.Join, above []ir.Expr) ir.Node {
	j := *n
	j.Kind, j.Probe = reducedKind(n, above, 0), nil
	width := len(n.Left.Cols())
	total := width + len(n.Right.Cols())
	onLeft := func(e ir.Expr) bool { return ir.ReadsBetween(e, 0, width) && !ir.Immovable(e) }
	onRight := func(e ir.Expr) bool {
		c, constant := e.(*ir.Const)
		return ir.ReadsBetween(e, width, total) && !ir.Immovable(e) && (ir.ReadsColumn(e) || constant && !c.Value.IsTrue())
	}
	on := joinConditions(n)
	j.Keys, j.Cond = nil, nil
	if j.Kind == ir.InnerJoin {
		on, above = slices.Concat(on, above), nil
	}
	inputs := [2]ir.Node{n.Left, n.Right}
	if j.Kind == ir.InnerJoin || j.Kind == ir.SemiJoin || j.Kind == ir.RightJoin {
		inputs[0] = reduceOuterJoins(n.Left, on, 0)
	}
	if j.Kind != ir.RightJoin && j.Kind != ir.FullJoin {
		inputs[1] = reduceOuterJoins(n.Right, on, width)
	}
	var left, right, rest []ir.Expr
	switch j.Kind {
	case ir.InnerJoin:
		left, on = ir.SplitConds(on, onLeft)
		right, on = ir.SplitConds(on, onRight)
	case ir.LeftJoin:
		left, above = ir.SplitConds(above, onLeft)
		right, on = ir.SplitConds(on, onRight)
	case ir.RightJoin:
		right, above = ir.SplitConds(above, onRight)
		left, on = ir.SplitConds(on, onLeft)
	case ir.SemiJoin:
		left, above = ir.SplitConds(above, onLeft)
		right, on = ir.SplitConds(on, onRight)
	case ir.AntiJoin:
		left, above = ir.SplitConds(above, onLeft)
		right, on = ir.SplitConds(on, onRight)
	}
	for i := range right {
		right[i] = ir.ShiftColumns(right[i], -width)
	}
	if n.Lateral { // the right side runs in a frame of its own
		for _, e := range right {
			on = append(on, ir.ShiftColumns(e, width))
		}
		right, rest = nil, on
	} else {
		j.Keys, rest = joinKeys(on, width, total)
	}
	j.Cond = ir.Conjoin(rest)
	j.Left, j.Right = push(w, inputs[0], left), push(w, inputs[1], right)
	spreadRestrictions(&j, w)
	return filtered(&j, above)
}

// joinKeys takes left = right out of conditions: over values of one type, so that
// equal values have equal hash keys.
func joinKeys(conds []ir.Expr, width, total int) (keys []ir.JoinKey, rest []ir.Expr) {
	for _, c := range conds {
		call, ok := c.(*ir.Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 || ir.Immovable(c) || !hashable(call) {
			rest = append(rest, c)
			continue
		}
		l, r := call.Args[0], call.Args[1]
		if !ir.ReadsBetween(l, 0, width) {
			l, r = r, l
		}
		if !ir.ReadsBetween(l, 0, width) || !ir.ReadsBetween(r, width, total) || !ir.ReadsColumn(l) || !ir.ReadsColumn(r) {
			rest = append(rest, c)
			continue
		}
		keys = append(keys, ir.JoinKey{Left: l, Right: ir.ShiftColumns(r, -width), Eq: call.Fn})
	}
	return keys, rest
}

// hashable tells whether an equality means equal key encodings: both sides of one
// family of types.
func hashable(eq *ir.Call) bool {
	return ir.SameFamily(eq.Args[0].Type().OID, eq.Args[1].Type().OID)
}
