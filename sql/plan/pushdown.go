package plan

import "slices"

// push moves conditions, which are over n's output row, as far down as they may go,
// together with those of the filters and joins on the way.
func push(w *budget, n Node, conds []Expr) Node {
	if !w.spend() {
		return filtered(n, conds)
	}
	switch n := n.(type) {
	case *Filter:
		return push(w, n.Input, slices.Concat(conjuncts(n.Cond), conds))
	case *Project:
		return pushProject(w, n, conds)
	case *barrier:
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
		above, down := split(conds, isVolatile)
		return filtered(&Sort{push(w, n.Input, down), n.Keys, n.Bound}, above)
	case *Distinct:
		above, down := split(conds, isVolatile)
		if len(n.On) > 0 {
			down, above = split(conds, func(e Expr) bool { return readsOnlyThese(e, n.On) })
		}
		return filtered(&Distinct{push(w, n.Input, down), n.On}, above)
	case *WindowAgg: // whole partitions may be left out
		down, above := split(conds, func(e Expr) bool { return readsOnlyThese(e, n.Partition) })
		return filtered(upToRank(withInputs(n, func(in Node) Node { return push(w, in, down) }).(*WindowAgg), above), above)
	case *Limit:
		if n.isFence() && len(conds) > 0 && Repeatable(n.Input) {
			down, above := split(conds, func(e Expr) bool { return crossesBarrier(e, n.Input) })
			return filtered(n.over(push(w, n.Input, down)), above)
		}
	case *SetOp:
		// What EXCEPT leaves out may be equal and yet look otherwise, such as 1.0 and 1.00.
		down, above := conds, []Expr(nil)
		if n.Op == "except" || slices.ContainsFunc(conds, fixed) {
			down, above = nil, conds
		}
		c := *n
		c.Left, c.Right = push(w, n.Left, down), push(w, n.Right, down)
		return filtered(&c, above)
	case *ProjectSet:
		width := len(n.Input.Cols())
		down, rest := split(conds, func(e Expr) bool { return readsBetween(e, 0, width) && !fixed(e) })
		return filtered(&ProjectSet{push(w, n.Input, down), n.Funcs, n.Columns}, rest)
	}
	return filtered(withInputs(n, func(in Node) Node { return push(w, in, nil) }), conds)
}

// readsOnlyThese reports whether a condition is leakproof and reads only columns that are among keys.
func readsOnlyThese(cond Expr, keys []Expr) bool {
	for i := range columnsOf(cond) {
		if !slices.ContainsFunc(keys, isColumn(i)) {
			return false
		}
	}
	return leakproof(cond) && readsColumn(cond)
}

// fixed tells that a condition stays where it is: it runs a plan or is volatile.
func fixed(e Expr) bool { return hasSubPlan(e) || isVolatile(e) }

func filtered(n Node, conds []Expr) Node {
	if len(conds) == 0 {
		return n
	}
	return &Filter{n, conjoin(conds)}
}

// split divides conditions in those for which f holds and the others.
func split(conds []Expr, f func(Expr) bool) (yes, no []Expr) {
	for _, c := range conds {
		if f(c) {
			yes = append(yes, c)
		} else {
			no = append(no, c)
		}
	}
	return yes, no
}

func pushProject(w *budget, n *Project, conds []Expr) Node {
	down, rest := split(conds, func(e Expr) bool {
		if fixed(e) || swells(e, n.Exprs) {
			return false
		}
		for i := range columnsOf(e) {
			if fixed(n.Exprs[i]) {
				return false
			}
		}
		return true
	})
	for i, c := range down {
		down[i] = substitute(c, n.Exprs)
	}
	return filtered(&Project{push(w, n.Input, down), n.Exprs, n.Columns}, rest)
}

// pushScan puts conditions into the scan, those that run plans stay above it.
func pushScan(n *Scan, conds []Expr) Node {
	in, above := split(conds, func(e Expr) bool { return !fixed(e) })
	s := *n
	tests, gates := split(slices.Concat(conjuncts(n.Filter), in), readsColumn)
	s.Filter, s.Gate = conjoin(slices.Concat(gates, tests)), conjoin(gates)
	return filtered(&s, above)
}

// pushAggregate moves conditions on grouping columns below the aggregate.
func pushAggregate(w *budget, n *Aggregate, conds []Expr) Node {
	groups := len(n.Group)
	down, rest := split(conds, func(e Expr) bool {
		if fixed(e) || groups == 0 || n.Sets != nil || !readsBetween(e, 0, groups) || !readsColumn(e) || swells(e, n.Group) {
			return false
		}
		for i := range columnsOf(e) {
			if fixed(n.Group[i]) {
				return false
			}
		}
		return true
	})
	for i, c := range down {
		down[i] = substitute(c, n.Group)
	}
	return filtered(aggregateOver(n, push(w, n.Input, down)), rest)
}

// pushJoin sorts the conditions above a join and its own into those of one side, equal
// keys and the rest.
func pushJoin(w *budget, n *Join, above []Expr) Node {
	j := *n
	j.Kind, j.Probe = reducedKind(n, above, 0), nil
	width := len(n.Left.Cols())
	total := width + len(n.Right.Cols())
	onLeft := func(e Expr) bool { return readsBetween(e, 0, width) && !fixed(e) }
	onRight := func(e Expr) bool {
		c, constant := e.(*Const)
		return readsBetween(e, width, total) && !fixed(e) && (readsColumn(e) || constant && !c.Value.IsTrue())
	}
	on := n.conditions()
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
		left, on = split(on, onLeft)
		right, on = split(on, onRight)
	case LeftJoin:
		left, above = split(above, onLeft)
		right, on = split(on, onRight)
	case RightJoin:
		right, above = split(above, onRight)
		left, on = split(on, onLeft)
	case SemiJoin:
		left, above = split(above, onLeft)
		right, on = split(on, onRight)
	case AntiJoin:
		left, above = split(above, onLeft)
		right, on = split(on, onRight)
	}
	for i := range right {
		right[i] = shift(right[i], -width)
	}
	if n.Lateral { // the right side runs in a frame of its own
		for _, e := range right {
			on = append(on, shift(e, width))
		}
		right, rest = nil, on
	} else {
		j.Keys, rest = joinKeys(on, width, total)
	}
	j.Cond = conjoin(rest)
	j.Left, j.Right = push(w, inputs[0], left), push(w, inputs[1], right)
	j.spreadRestrictions(w)
	return filtered(&j, above)
}

// joinKeys takes left = right out of conditions: over values of one type, so that
// equal values have equal hash keys.
func joinKeys(conds []Expr, width, total int) (keys []JoinKey, rest []Expr) {
	for _, c := range conds {
		call, ok := c.(*Call)
		if !ok || call.Op != "=" || len(call.Args) != 2 || fixed(c) || !hashable(call) {
			rest = append(rest, c)
			continue
		}
		l, r := call.Args[0], call.Args[1]
		if !readsBetween(l, 0, width) {
			l, r = r, l
		}
		if !readsBetween(l, 0, width) || !readsBetween(r, width, total) || !readsColumn(l) || !readsColumn(r) {
			rest = append(rest, c)
			continue
		}
		keys = append(keys, JoinKey{l, shift(r, -width), call.Fn})
	}
	return keys, rest
}

// hashable tells whether an equality means equal key encodings: both sides of one
// family of types.
func hashable(eq *Call) bool {
	return sameFamily(eq.Args[0].Type().OID, eq.Args[1].Type().OID)
}
