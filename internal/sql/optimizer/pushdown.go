package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
)

// push moves conditions, which are over n's output row, as far down as they may go,
// together with those of the filters and joins on the way.
func push(w *Budget, n Node, conds []Expr) Node {
	if !w.Spend() {
		return filtered(n, conds)
	}
	switch n := n.(type) {
	case *Filter:
		return push(w, n.Input, slices.Concat(Conjuncts(n.Cond), conds))
	case *Project:
		return pushProject(w, n, conds)
	case *Barrier:
		return pushBarrier(w, n, conds)
	case *Join:
		if anti, rest := unmatchedOnly(n, conds); anti != nil {
			return push(w, anti, rest)
		}
		if keyed, rest := subqueryKey(n, conds); keyed != nil {
			return push(w, keyed, rest)
		}
		return pushJoin(w, n, conds)
	case *Scan:
		return pushScan(n, conds)
	case *Aggregate:
		return pushAggregate(w, n, conds)
	case *Sort: // what is volatile counts its calls, and their order
		above, down := SplitConds(conds, IsVolatile)
		return filtered(&Sort{Input: push(w, n.Input, down), Keys: n.Keys, Bound: n.Bound}, above)
	case *Distinct:
		above, down := SplitConds(conds, IsVolatile)
		if len(n.On) > 0 {
			down, above = SplitConds(conds, func(e Expr) bool { return readsOnlyThese(e, n.On) })
		}
		return filtered(&Distinct{Input: push(w, n.Input, down), On: n.On}, above)
	case *WindowAgg: // whole partitions may be left out
		down, above := SplitConds(conds, func(e Expr) bool { return readsOnlyThese(e, n.Partition) })
		return filtered(upToRank(WithInputs(n, func(in Node) Node { return push(w, in, down) }).(*WindowAgg), above), above)
	case *Limit:
		if IsFence(n) && len(conds) > 0 && Repeatable(n.Input) {
			down, above := SplitConds(conds, func(e Expr) bool { return crossesBarrier(e, n.Input) })
			return filtered(LimitOver(n, push(w, n.Input, down)), above)
		}
	case *SetOp:
		// What EXCEPT leaves out may be equal and yet look otherwise, such as 1.0 and 1.00.
		down, above := conds, []Expr(nil)
		if n.Op == "except" || slices.ContainsFunc(conds, Immovable) {
			down, above = nil, conds
		}
		c := *n
		c.Left, c.Right = push(w, n.Left, down), push(w, n.Right, down)
		return filtered(&c, above)
	case *ProjectSet:
		width := len(n.Input.Cols())
		down, rest := SplitConds(conds, func(e Expr) bool { return ReadsBetween(e, 0, width) && !Immovable(e) })
		return filtered(&ProjectSet{Input: push(w, n.Input, down), Funcs: n.Funcs, Columns: n.Columns}, rest)
	}
	return filtered(WithInputs(n, func(in Node) Node { return push(w, in, nil) }), conds)
}

// readsOnlyThese reports whether a condition is leakproof and reads only columns that are among keys.
func readsOnlyThese(cond Expr, keys []Expr) bool {
	for i := range ColumnsOf(cond) {
		if !slices.ContainsFunc(keys, isColumn(i)) {
			return false
		}
	}
	return Leakproof(cond) && ReadsColumn(cond)
}

func filtered(n Node, conds []Expr) Node {
	if len(conds) == 0 {
		return n
	}
	return &Filter{Input: n, Cond: Conjoin(conds)}
}

func pushProject(w *Budget, n *Project, conds []Expr) Node {
	down, rest := SplitConds(conds, func(e Expr) bool {
		if Immovable(e) || Swells(e, n.Exprs) {
			return false
		}
		for i := range ColumnsOf(e) {
			if Immovable(n.Exprs[i]) {
				return false
			}
		}
		return true
	})
	for i, c := range down {
		down[i] = Substitute(c, n.Exprs)
	}
	return filtered(&Project{Input: push(w, n.Input, down), Exprs: n.Exprs, Columns: n.Columns}, rest)
}

// pushScan puts conditions into the scan, those that run plans stay above it.
func pushScan(n *Scan, conds []Expr) Node {
	in, above := SplitConds(conds, func(e Expr) bool { return !Immovable(e) })
	s := *n
	tests, gates := SplitConds(slices.Concat(Conjuncts(n.Filter), in), ReadsColumn)
	s.Filter, s.Gate = Conjoin(slices.Concat(gates, tests)), Conjoin(gates)
	return filtered(&s, above)
}

// pushAggregate moves conditions on grouping columns below the aggregate.
func pushAggregate(w *Budget, n *Aggregate, conds []Expr) Node {
	groups := len(n.Group)
	down, rest := SplitConds(conds, func(e Expr) bool {
		if Immovable(e) || groups == 0 || n.Sets != nil || !ReadsBetween(e, 0, groups) || !ReadsColumn(e) || Swells(e, n.Group) {
			return false
		}
		for i := range ColumnsOf(e) {
			if Immovable(n.Group[i]) {
				return false
			}
		}
		return true
	})
	for i, c := range down {
		down[i] = Substitute(c, n.Group)
	}
	return filtered(AggregateOver(n, push(w, n.Input, down)), rest)
}

// pushJoin sorts the conditions above a join and its own into those of one side, equal
// keys and the rest.
func pushJoin(w *Budget, n *Join, above []Expr) Node {
	j := *n
	j.Kind, j.Probe = reducedKind(n, above, 0), nil
	width := len(n.Left.Cols())
	total := width + len(n.Right.Cols())
	onLeft := func(e Expr) bool { return ReadsBetween(e, 0, width) && !Immovable(e) }
	onRight := func(e Expr) bool {
		c, constant := e.(*Const)
		return ReadsBetween(e, width, total) && !Immovable(e) && (ReadsColumn(e) || constant && !c.Value.IsTrue())
	}
	on := joinConditions(n)
	j.Keys, j.Cond = nil, nil
	if j.Kind == InnerJoin {
		on, above = slices.Concat(on, above), nil
	}
	inputs := [2]Node{n.Left, n.Right}
	if j.Kind == InnerJoin || j.Kind == SemiJoin || j.Kind == RightJoin {
		inputs[0] = reduceOuterJoins(n.Left, on, 0)
	}
	if j.Kind != RightJoin && j.Kind != FullJoin {
		inputs[1] = reduceOuterJoins(n.Right, on, width)
	}
	var left, right, rest []Expr
	switch j.Kind {
	case InnerJoin:
		left, on = SplitConds(on, onLeft)
		right, on = SplitConds(on, onRight)
	case LeftJoin:
		left, above = SplitConds(above, onLeft)
		right, on = SplitConds(on, onRight)
	case RightJoin:
		right, above = SplitConds(above, onRight)
		left, on = SplitConds(on, onLeft)
	case SemiJoin:
		left, above = SplitConds(above, onLeft)
		right, on = SplitConds(on, onRight)
	case AntiJoin:
		left, above = SplitConds(above, onLeft)
		right, on = SplitConds(on, onRight)
	}
	for i := range right {
		right[i] = ShiftColumns(right[i], -width)
	}
	if n.Lateral { // the right side runs in a frame of its own
		for _, e := range right {
			on = append(on, ShiftColumns(e, width))
		}
		right, rest = nil, on
	} else {
		j.Keys, rest = joinKeys(on, width, total)
	}
	j.Cond = Conjoin(rest)
	j.Left, j.Right = push(w, inputs[0], left), push(w, inputs[1], right)
	spreadRestrictions(&j, w)
	return filtered(&j, above)
}

// joinKeys takes left = right out of conditions: over values of one type, so that
// equal values have equal hash keys.
func joinKeys(conds []Expr, width, total int) (keys []JoinKey, rest []Expr) {
	for _, c := range conds {
		call, ok := c.(*Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 || Immovable(c) || !hashable(call) {
			rest = append(rest, c)
			continue
		}
		l, r := call.Args[0], call.Args[1]
		if !ReadsBetween(l, 0, width) {
			l, r = r, l
		}
		if !ReadsBetween(l, 0, width) || !ReadsBetween(r, width, total) || !ReadsColumn(l) || !ReadsColumn(r) {
			rest = append(rest, c)
			continue
		}
		keys = append(keys, JoinKey{Left: l, Right: ShiftColumns(r, -width), Eq: call.Fn})
	}
	return keys, rest
}

// hashable tells whether an equality means equal key encodings: both sides of one
// family of types.
func hashable(eq *Call) bool {
	return SameFamily(eq.Args[0].Type().OID, eq.Args[1].Type().OID)
}
