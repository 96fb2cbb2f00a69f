package optimizer

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// factorConditions rewrites the disjunctions in a plan's conditions so that joins and scans can use
// their parts.
func factorConditions(w *ir.Budget, n ir.Node) ir.Node {
	if !w.Spend() {
		return n
	}
	switch n := ir.WithInputs(n, func(in ir.Node) ir.Node { return factorConditions(w, in) }).(type) {
	case *ir.Filter:
		return &ir.Filter{Input: n.Input, Cond: factored(withoutNot(n.Cond), n.Input)}
	case *ir.Join:
		n.Cond = factored(withoutNot(n.Cond), n)
		return n
	default:
		return n
	}
}

// factored moves what all arms of an OR have in common out of it. If the OR reads several inputs of the
// joins in over, it adds the condition that follows for each input.
func factored(cond ir.Expr, over ir.Node) ir.Expr {
	conds := ir.Conjuncts(cond)
	if !slices.ContainsFunc(conds, func(e ir.Expr) bool { _, ok := e.(*ir.Or); return ok }) {
		return cond
	}
	var out []ir.Expr
	for _, c := range conds {
		or, ok := c.(*ir.Or)
		if !ok || ir.Immovable(or) {
			out = append(out, c)
			continue
		}
		common, arms := commonConjuncts(or)
		if out = append(out, common...); arms == nil {
			continue
		}
		rest := disjoin(arms)
		out = append(out, rest)
		for _, input := range inputRanges(over, 0, nil) {
			if implied := impliedFor(arms, input[0], input[1]); implied != nil && !ir.ReadsBetween(rest, input[0], input[1]) {
				out = append(out, implied)
			}
		}
	}
	return ir.Conjoin(out)
}

// commonConjuncts returns the conditions that each arm of an OR has, and the rest of each arm. arms is
// nil if one has nothing else, so that the common conditions decide alone.
func commonConjuncts(or *ir.Or) (common []ir.Expr, arms [][]ir.Expr) {
	for _, arm := range or.Args {
		arms = append(arms, ir.Conjuncts(arm))
	}
	for _, c := range slices.Clone(arms[0]) {
		key := ir.Key(c)
		same := func(e ir.Expr) bool { return ir.Key(e) == key }
		if !ir.Leakproof(c) || slices.ContainsFunc(arms, func(arm []ir.Expr) bool { return !slices.ContainsFunc(arm, same) }) {
			continue // what may fail stays behind its guards
		}
		common = append(common, c)
		for i := range arms {
			arms[i] = slices.DeleteFunc(arms[i], same)
		}
	}
	if slices.ContainsFunc(arms, func(arm []ir.Expr) bool { return len(arm) == 0 }) {
		return common, nil
	}
	return common, arms
}

func disjoin(arms [][]ir.Expr) ir.Expr {
	or := &ir.Or{}
	for _, arm := range arms {
		or.Args = append(or.Args, ir.Conjoin(arm))
	}
	return or
}

// impliedFor returns what an OR implies for the columns in [from, to), or nil.
func impliedFor(arms [][]ir.Expr, from, to int) ir.Expr {
	var own [][]ir.Expr
	for _, arm := range arms {
		conds, _ := ir.SplitConds(arm, func(e ir.Expr) bool { return ir.ReadsColumn(e) && ir.ReadsBetween(e, from, to) && ir.Leakproof(e) })
		if len(conds) == 0 {
			return nil
		}
		own = append(own, conds)
	}
	return disjoin(own)
}

// inputRanges appends the column ranges of the inputs of a tree of joins.
func inputRanges(n ir.Node, from int, out [][2]int) [][2]int {
	j, ok := n.(*ir.Join)
	if !ok {
		return append(out, [2]int{from, from + len(n.Cols())})
	}
	return inputRanges(j.Right, from+len(j.Left.Cols()), inputRanges(j.Left, from, out))
}

// rejectsNulls reports whether a condition cannot be true if all columns in [from, to) are NULL.
func rejectsNulls(cond ir.Expr, from, to int) bool {
	rejects := func(e ir.Expr) bool { return rejectsNulls(e, from, to) }
	switch c := cond.(type) {
	case *ir.And:
		return slices.ContainsFunc(c.Args, rejects)
	case *ir.Or:
		return !slices.ContainsFunc(c.Args, func(e ir.Expr) bool { return !rejects(e) })
	case *ir.IsNull:
		return c.Not && nullWith(c.Arg, from, to)
	case *ir.AnyAll:
		return !c.All && c.Fn.Strict && nullWith(c.Left, from, to)
	}
	return nullWith(cond, from, to)
}

// nullWith reports whether an expression is NULL if all columns in [from, to) are.
func nullWith(e ir.Expr, from, to int) bool {
	switch e := e.(type) {
	case *ir.Column:
		return e.Index >= from && e.Index < to
	case *ir.Call:
		return e.Fn.Strict && !e.Variadic && slices.ContainsFunc(e.Args, func(a ir.Expr) bool { return nullWith(a, from, to) })
	case *ir.Cast:
		return nullWith(e.Arg, from, to)
	case *ir.Not:
		return nullWith(e.Arg, from, to)
	}
	return false
}

// reducedKind returns the kind of a join whose NULL-extended rows the conditions above it may reject.
// from is the position of its first column in their row.
func reducedKind(n *ir.Join, above []ir.Expr, from int) ir.JoinKind {
	if n.Kind != ir.LeftJoin && n.Kind != ir.RightJoin && n.Kind != ir.FullJoin || len(above) == 0 {
		return n.Kind
	}
	width, cond := len(n.Left.Cols()), ir.Conjoin(above)
	keepsLeft := n.Kind != ir.RightJoin && !rejectsNulls(cond, from+width, from+len(n.Columns))
	keepsRight := n.Kind != ir.LeftJoin && !rejectsNulls(cond, from, from+width)
	switch {
	case keepsLeft && keepsRight:
		return ir.FullJoin
	case keepsLeft:
		return ir.LeftJoin
	case keepsRight:
		return ir.RightJoin
	}
	return ir.InnerJoin
}

// reduceOuterJoins applies reducedKind to a tree of joins whose rows have to satisfy conds.
func reduceOuterJoins(n ir.Node, conds []ir.Expr, from int) ir.Node {
	j, ok := n.(*ir.Join)
	if !ok || !rejectsNulls(&ir.And{Args: conds}, from, from+len(j.Columns)) {
		return n
	}
	c := *j
	c.Kind = reducedKind(j, conds, from)
	if c.Kind != ir.RightJoin && c.Kind != ir.FullJoin {
		c.Left = reduceOuterJoins(j.Left, conds, from)
	}
	if c.Kind == ir.InnerJoin || c.Kind == ir.RightJoin {
		c.Right = reduceOuterJoins(j.Right, conds, from+len(j.Left.Cols()))
	}
	return &c
}

// unmatchedOnly returns the anti join that stands for a left join of which conds keep only the rows without
// a match, and the other conditions. It returns nil for any other join.
func unmatchedOnly(n *ir.Join, conds []ir.Expr) (ir.Node, []ir.Expr) {
	if n.Kind != ir.LeftJoin || n.Lateral || ir.Immovable(n.Cond) {
		return nil, nil
	}
	width := len(n.Left.Cols())
	tests, rest := ir.SplitConds(conds, func(e ir.Expr) bool {
		test, ok := e.(*ir.IsNull)
		if !ok || test.Not {
			return false
		}
		c, ok := test.Arg.(*ir.Column)
		return ok && c.Index >= width && ir.Listable(c.Typ.OID) &&
			(neverNull(n.Right, c.Index-width) || rejectsNulls(&ir.And{Args: joinConditions(n)}, c.Index, c.Index+1))
	})
	if len(tests) == 0 || !ir.Repeatable(n.Right) {
		return nil, nil
	}
	out := ir.PassThrough(&ir.Join{Kind: ir.AntiJoin, Left: n.Left, Right: n.Right, Keys: n.Keys, Cond: n.Cond, Columns: n.Left.Cols()})
	for _, c := range n.Right.Cols() {
		out.Exprs = append(out.Exprs, ir.NullOf(c.Type))
	}
	out.Columns = n.Columns
	return out, rest
}

// neverNull reports whether a column of a plan comes unchanged from a NOT NULL column, or through a
// filter that rejects its NULLs.
func neverNull(n ir.Node, column int) bool {
	switch n := n.(type) {
	case *ir.Scan:
		return !n.Rel.Virtual && n.Attrs[column] >= 0 && n.Rel.Columns[n.Attrs[column]].NotNull
	case *ir.Filter:
		return rejectsNulls(n.Cond, column, column+1) || neverNull(n.Input, column)
	case *ir.Sort, *ir.Limit, *ir.Distinct, *ir.Barrier:
		return neverNull(n.Inputs()[0], column)
	case *ir.Project:
		c, ok := ir.Unrelabel(n.Exprs[column]).(*ir.Column)
		return ok && neverNull(n.Input, c.Index)
	case *ir.Aggregate:
		if column < len(n.Group) && n.Sets == nil {
			c, ok := n.Group[column].(*ir.Column)
			return ok && neverNull(n.Input, c.Index)
		}
	case *ir.Join:
		if width := len(n.Left.Cols()); column >= width {
			return (n.Kind == ir.InnerJoin || n.Kind == ir.RightJoin) && neverNull(n.Right, column-width)
		}
		return n.Kind != ir.RightJoin && n.Kind != ir.FullJoin && neverNull(n.Left, column)
	}
	return false
}

// upToRank returns a window without partitions that ends after the last row number or rank that conds
// allow. The conditions still have to be applied.
func upToRank(n *ir.WindowAgg, conds []ir.Expr) ir.Node {
	if len(n.Partition) > 0 || len(conds) == 0 || !ir.Repeatable(n) {
		return n
	}
	for i, f := range n.Funcs {
		var r restriction
		r.add(ir.Conjoin(conds), len(n.Input.Cols())+i)
		last, ok := cmp.Or(r[equalsValue], r[belowValue]).(*ir.Call)
		if !ok || f.Agg != nil || !ir.EqualByKey(types.Int8OID, last.Args[1].Type().OID) {
			continue
		}
		var count ir.Expr
		switch v := last.Args[1].(type) {
		case *ir.Const:
			count = ir.BigintConst(max(v.Value.AsInt(), 0))
		case *ir.Param:
			count = &ir.MinMax{Args: []ir.Expr{v, ir.BigintConst(0)}, Typ: types.T(types.Int8OID)} // all integers have one representation
		default:
			continue
		}
		switch {
		case f.Name == "row_number":
			return &ir.Limit{Input: n, Count: count}
		case ir.IsRank(f) && len(n.Order) > 0 && !slices.ContainsFunc(keyExprs(n.Order), ir.Immovable):
			return &ir.Limit{Input: n, Count: count, Ties: n.Order, Dense: f.Name == "dense_rank"}
		}
	}
	return n
}

// uniqueOn reports whether no two rows of a plan have the same values, other than NULL, in some columns.
func uniqueOn(n ir.Node, columns []int) bool {
	has := func(i int) bool { return slices.Contains(columns, i) }
	switch n := n.(type) {
	case *ir.Scan:
		return scanUniqueOn(n, has)
	case *ir.Filter, *ir.Sort, *ir.Limit, *ir.Barrier:
		return uniqueOn(n.Inputs()[0], columns)
	case *ir.Project:
		var below []int
		for _, i := range columns {
			if c, ok := ir.Unrelabel(n.Exprs[i]).(*ir.Column); ok {
				below = append(below, c.Index)
			}
		}
		return uniqueOn(n.Input, below)
	case *ir.Distinct:
		keys := n.On
		if len(keys) == 0 {
			keys = columnsFrom(n)
		}
		return !slices.ContainsFunc(keys, func(e ir.Expr) bool { c, ok := e.(*ir.Column); return !ok || !has(c.Index) })
	case *ir.Aggregate:
		for i := range len(n.Group) - ir.DependentKeys(n) {
			if !has(i) {
				return false
			}
		}
		return n.Sets == nil
	}
	return false
}

func scanUniqueOn(s *ir.Scan, has func(column int) bool) bool {
	if s.Rel.Virtual {
		return false
	}
	terms := ir.KeyTermsOf(s, nil)
	for _, x := range s.Rel.AllIndexes() {
		nums, plain := x.Columns()
		if !plain || !x.Unique || x.Where != "" || x.Deferrable || x.GlobalFilling || x.GlobalDamaged || !ir.UsableIndex(x) {
			continue
		}
		if !slices.ContainsFunc(nums, func(num int16) bool {
			k, fixed := terms.Equal[num]
			at := slices.Index(s.Attrs, int(num)-1)
			return !(at >= 0 && has(at) || fixed && k.Array == nil && len(k.Values) == 1)
		}) {
			return true
		}
	}
	return false
}

// removable reports whether a join returns each left row once, so that a consumer of only the left
// columns does not need it.
func removable(n *ir.Join) bool {
	if n.Kind != ir.LeftJoin || n.Lateral || ir.IsVolatile(n.Cond) {
		return false
	}
	var columns []int
	for _, k := range n.Keys {
		if c, ok := ir.Unrelabel(k.Right).(*ir.Column); ok && sendableKey(k) {
			columns = append(columns, c.Index)
		}
	}
	return uniqueOn(n.Right, columns) && ir.Repeatable(n.Right)
}
