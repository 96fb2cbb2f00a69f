package optimizer

import (
	"cmp"
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// factorConditions rewrites the disjunctions in a plan's conditions so that joins and scans can use
// their parts.
func factorConditions(w *Budget, n Node) Node {
	if !w.Spend() {
		return n
	}
	switch n := WithInputs(n, func(in Node) Node { return factorConditions(w, in) }).(type) {
	case *Filter:
		return &Filter{Input: n.Input, Cond: factored(withoutNot(n.Cond), n.Input)}
	case *Join:
		n.Cond = factored(withoutNot(n.Cond), n)
		return n
	default:
		return n
	}
}

// factored moves what all arms of an OR have in common out of it. If the OR reads several inputs of the
// joins in over, it adds the condition that follows for each input.
func factored(cond Expr, over Node) Expr {
	conds := Conjuncts(cond)
	if !slices.ContainsFunc(conds, func(e Expr) bool { _, ok := e.(*Or); return ok }) {
		return cond
	}
	var out []Expr
	for _, c := range conds {
		or, ok := c.(*Or)
		if !ok || Immovable(or) {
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
			if implied := impliedFor(arms, input[0], input[1]); implied != nil && !ReadsBetween(rest, input[0], input[1]) {
				out = append(out, implied)
			}
		}
	}
	return Conjoin(out)
}

// commonConjuncts returns the conditions that each arm of an OR has, and the rest of each arm. arms is
// nil if one has nothing else, so that the common conditions decide alone.
func commonConjuncts(or *Or) (common []Expr, arms [][]Expr) {
	for _, arm := range or.Args {
		arms = append(arms, Conjuncts(arm))
	}
	for _, c := range slices.Clone(arms[0]) {
		key := Key(c)
		same := func(e Expr) bool { return Key(e) == key }
		if !Leakproof(c) || slices.ContainsFunc(arms, func(arm []Expr) bool { return !slices.ContainsFunc(arm, same) }) {
			continue // what may fail stays behind its guards
		}
		common = append(common, c)
		for i := range arms {
			arms[i] = slices.DeleteFunc(arms[i], same)
		}
	}
	if slices.ContainsFunc(arms, func(arm []Expr) bool { return len(arm) == 0 }) {
		return common, nil
	}
	return common, arms
}

func disjoin(arms [][]Expr) Expr {
	or := &Or{}
	for _, arm := range arms {
		or.Args = append(or.Args, Conjoin(arm))
	}
	return or
}

// impliedFor returns what an OR implies for the columns in [from, to), or nil.
func impliedFor(arms [][]Expr, from, to int) Expr {
	var own [][]Expr
	for _, arm := range arms {
		conds, _ := SplitConds(arm, func(e Expr) bool { return ReadsColumn(e) && ReadsBetween(e, from, to) && Leakproof(e) })
		if len(conds) == 0 {
			return nil
		}
		own = append(own, conds)
	}
	return disjoin(own)
}

// inputRanges appends the column ranges of the inputs of a tree of joins.
func inputRanges(n Node, from int, out [][2]int) [][2]int {
	j, ok := n.(*Join)
	if !ok {
		return append(out, [2]int{from, from + len(n.Cols())})
	}
	return inputRanges(j.Right, from+len(j.Left.Cols()), inputRanges(j.Left, from, out))
}

// rejectsNulls reports whether a condition cannot be true if all columns in [from, to) are NULL.
func rejectsNulls(cond Expr, from, to int) bool {
	rejects := func(e Expr) bool { return rejectsNulls(e, from, to) }
	switch c := cond.(type) {
	case *And:
		return slices.ContainsFunc(c.Args, rejects)
	case *Or:
		return !slices.ContainsFunc(c.Args, func(e Expr) bool { return !rejects(e) })
	case *IsNull:
		return c.Not && nullWith(c.Arg, from, to)
	case *AnyAll:
		return !c.All && c.Fn.Strict && nullWith(c.Left, from, to)
	}
	return nullWith(cond, from, to)
}

// nullWith reports whether an expression is NULL if all columns in [from, to) are.
func nullWith(e Expr, from, to int) bool {
	switch e := e.(type) {
	case *Column:
		return e.Index >= from && e.Index < to
	case *Call:
		return e.Fn.Strict && !e.Variadic && slices.ContainsFunc(e.Args, func(a Expr) bool { return nullWith(a, from, to) })
	case *Cast:
		return nullWith(e.Arg, from, to)
	case *Not:
		return nullWith(e.Arg, from, to)
	}
	return false
}

// reducedKind returns the kind of a join whose NULL-extended rows the conditions above it may reject.
// from is the position of its first column in their row.
func reducedKind(n *Join, above []Expr, from int) JoinKind {
	if n.Kind != LeftJoin && n.Kind != RightJoin && n.Kind != FullJoin || len(above) == 0 {
		return n.Kind
	}
	width, cond := len(n.Left.Cols()), Conjoin(above)
	keepsLeft := n.Kind != RightJoin && !rejectsNulls(cond, from+width, from+len(n.Columns))
	keepsRight := n.Kind != LeftJoin && !rejectsNulls(cond, from, from+width)
	switch {
	case keepsLeft && keepsRight:
		return FullJoin
	case keepsLeft:
		return LeftJoin
	case keepsRight:
		return RightJoin
	}
	return InnerJoin
}

// reduceOuterJoins applies reducedKind to a tree of joins whose rows have to satisfy conds.
func reduceOuterJoins(n Node, conds []Expr, from int) Node {
	j, ok := n.(*Join)
	if !ok || !rejectsNulls(&And{Args: conds}, from, from+len(j.Columns)) {
		return n
	}
	c := *j
	c.Kind = reducedKind(j, conds, from)
	if c.Kind != RightJoin && c.Kind != FullJoin {
		c.Left = reduceOuterJoins(j.Left, conds, from)
	}
	if c.Kind == InnerJoin || c.Kind == RightJoin {
		c.Right = reduceOuterJoins(j.Right, conds, from+len(j.Left.Cols()))
	}
	return &c
}

// unmatchedOnly returns the anti join that stands for a left join of which conds keep only the rows without
// a match, and the other conditions. It returns nil for any other join.
func unmatchedOnly(n *Join, conds []Expr) (Node, []Expr) {
	if n.Kind != LeftJoin || n.Lateral || Immovable(n.Cond) {
		return nil, nil
	}
	width := len(n.Left.Cols())
	tests, rest := SplitConds(conds, func(e Expr) bool {
		test, ok := e.(*IsNull)
		if !ok || test.Not {
			return false
		}
		c, ok := test.Arg.(*Column)
		return ok && c.Index >= width && Listable(c.Typ.OID) &&
			(neverNull(n.Right, c.Index-width) || rejectsNulls(&And{Args: joinConditions(n)}, c.Index, c.Index+1))
	})
	if len(tests) == 0 || !Repeatable(n.Right) {
		return nil, nil
	}
	out := PassThrough(&Join{Kind: AntiJoin, Left: n.Left, Right: n.Right, Keys: n.Keys, Cond: n.Cond, Columns: n.Left.Cols()})
	for _, c := range n.Right.Cols() {
		out.Exprs = append(out.Exprs, NullOf(c.Type))
	}
	out.Columns = n.Columns
	return out, rest
}

// neverNull reports whether a column of a plan comes unchanged from a NOT NULL column, or through a
// filter that rejects its NULLs.
func neverNull(n Node, column int) bool {
	switch n := n.(type) {
	case *Scan:
		return !n.Rel.Virtual && n.Attrs[column] >= 0 && n.Rel.Columns[n.Attrs[column]].NotNull
	case *Filter:
		return rejectsNulls(n.Cond, column, column+1) || neverNull(n.Input, column)
	case *Sort, *Limit, *Distinct, *Barrier:
		return neverNull(n.Inputs()[0], column)
	case *Project:
		c, ok := Unrelabel(n.Exprs[column]).(*Column)
		return ok && neverNull(n.Input, c.Index)
	case *Aggregate:
		if column < len(n.Group) && n.Sets == nil {
			c, ok := n.Group[column].(*Column)
			return ok && neverNull(n.Input, c.Index)
		}
	case *Join:
		if width := len(n.Left.Cols()); column >= width {
			return (n.Kind == InnerJoin || n.Kind == RightJoin) && neverNull(n.Right, column-width)
		}
		return n.Kind != RightJoin && n.Kind != FullJoin && neverNull(n.Left, column)
	}
	return false
}

// upToRank returns a window without partitions that ends after the last row number or rank that conds
// allow. The conditions still have to be applied.
func upToRank(n *WindowAgg, conds []Expr) Node {
	if len(n.Partition) > 0 || len(conds) == 0 || !Repeatable(n) {
		return n
	}
	for i, f := range n.Funcs {
		var r restriction
		r.add(Conjoin(conds), len(n.Input.Cols())+i)
		last, ok := cmp.Or(r[equalsValue], r[belowValue]).(*Call)
		if !ok || f.Agg != nil || !EqualByKey(types.Int8OID, last.Args[1].Type().OID) {
			continue
		}
		var count Expr
		switch v := last.Args[1].(type) {
		case *Const:
			count = BigintConst(max(v.Value.AsInt(), 0))
		case *Param:
			count = &MinMax{Args: []Expr{v, BigintConst(0)}, Typ: types.T(types.Int8OID)} // all integers have one representation
		default:
			continue
		}
		switch {
		case f.Name == "row_number":
			return &Limit{Input: n, Count: count}
		case IsRank(f) && len(n.Order) > 0 && !slices.ContainsFunc(keyExprs(n.Order), Immovable):
			return &Limit{Input: n, Count: count, Ties: n.Order, Dense: f.Name == "dense_rank"}
		}
	}
	return n
}

// uniqueOn reports whether no two rows of a plan have the same values, other than NULL, in some columns.
func uniqueOn(n Node, columns []int) bool {
	has := func(i int) bool { return slices.Contains(columns, i) }
	switch n := n.(type) {
	case *Scan:
		return scanUniqueOn(n, has)
	case *Filter, *Sort, *Limit, *Barrier:
		return uniqueOn(n.Inputs()[0], columns)
	case *Project:
		var below []int
		for _, i := range columns {
			if c, ok := Unrelabel(n.Exprs[i]).(*Column); ok {
				below = append(below, c.Index)
			}
		}
		return uniqueOn(n.Input, below)
	case *Distinct:
		keys := n.On
		if len(keys) == 0 {
			keys = columnsFrom(n)
		}
		return !slices.ContainsFunc(keys, func(e Expr) bool { c, ok := e.(*Column); return !ok || !has(c.Index) })
	case *Aggregate:
		for i := range len(n.Group) - DependentKeys(n) {
			if !has(i) {
				return false
			}
		}
		return n.Sets == nil
	}
	return false
}

func scanUniqueOn(s *Scan, has func(column int) bool) bool {
	if s.Rel.Virtual {
		return false
	}
	terms := KeyTermsOf(s, nil)
	for _, x := range s.Rel.AllIndexes() {
		nums, plain := x.Columns()
		if !plain || !x.Unique || x.Where != "" || x.Deferrable || x.GlobalFilling || !UsableIndex(x) {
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
func removable(n *Join) bool {
	if n.Kind != LeftJoin || n.Lateral || IsVolatile(n.Cond) {
		return false
	}
	var columns []int
	for _, k := range n.Keys {
		if c, ok := Unrelabel(k.Right).(*Column); ok && sendableKey(k) {
			columns = append(columns, c.Index)
		}
	}
	return uniqueOn(n.Right, columns) && Repeatable(n.Right)
}
