package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// pullUp separates a plan from the conditions in it that read its frame. Applying conds to out gives
// the rows of n, possibly with further columns at the end. ok is false if the frame is read elsewhere.
func pullUp(n ir.Node) (out ir.Node, conds []ir.Expr, ok bool) {
	if !ir.ReadsOuter(n) {
		return n, nil, true
	}
	switch n := n.(type) {
	case *ir.Filter:
		up, rest := ir.SplitConds(ir.Conjuncts(n.Cond), ir.HasOuter)
		in, below, ok := pullUp(n.Input)
		if !ok || slices.ContainsFunc(up, ir.Immovable) {
			return nil, nil, false
		}
		return filtered(in, rest), append(below, up...), true
	case *ir.Project:
		return pullUpProject(n)
	case *ir.Join:
		return pullUpJoin(n)
	}
	return nil, nil, false
}

func pullUpProject(n *ir.Project) (ir.Node, []ir.Expr, bool) {
	// The expressions will be evaluated for rows that the conditions reject.
	if slices.ContainsFunc(n.Exprs, func(e ir.Expr) bool { return ir.HasOuter(e) || !infallible(e) }) {
		return nil, nil, false
	}
	in, conds, ok := pullUp(n.Input)
	if !ok {
		return nil, nil, false
	}
	out := &ir.Project{Input: in, Exprs: slices.Clone(n.Exprs), Columns: slices.Clone(n.Columns)}
	return out, ir.RemapAll(conds, func(column int) int { return exposeColumn(out, column) }), true
}

// exposeColumn returns the position of an input column in the output, to which it adds the column if needed.
func exposeColumn(n *ir.Project, column int) int {
	if at := outputPosition(n, column); at >= 0 {
		return at
	}
	c := n.Input.Cols()[column]
	n.Exprs, n.Columns = append(n.Exprs, &ir.Column{Index: column, Typ: c.Type, Name: c.Name}), append(n.Columns, c)
	return len(n.Exprs) - 1
}

func pullUpJoin(n *ir.Join) (ir.Node, []ir.Expr, bool) {
	up, rest := ir.SplitConds(joinConditions(n), ir.HasOuter)
	inner := n.Kind == ir.InnerJoin
	if n.Lateral || n.Kind == ir.RightJoin || n.Kind == ir.FullJoin || slices.ContainsFunc(up, ir.Immovable) || !inner && (len(up) > 0 || ir.ReadsOuter(n.Right)) {
		return nil, nil, false
	}
	left, conds, lok := pullUp(n.Left)
	right, more, rok := pullUp(n.Right)
	if !lok || !rok || len(left.Cols()) != len(n.Left.Cols()) || len(right.Cols()) != len(n.Right.Cols()) {
		return nil, nil, false
	}
	for _, c := range more {
		conds = append(conds, ir.ShiftColumns(c, len(left.Cols())))
	}
	return &ir.Join{Kind: n.Kind, Left: left, Right: right, Cond: ir.Conjoin(rest), Columns: n.Columns}, append(conds, up...), true
}

// infallible reports whether no row can make an expression fail.
func infallible(e ir.Expr) bool {
	return !ir.Immovable(e) && !ir.AnyExpr(e, func(x ir.Expr) bool { return !ir.LeakproofStep(x) && !totalStep(x) && ir.ReadsColumn(x) })
}

// totalStep recognizes operations, other than the leakproof ones, that succeed for all arguments of a
// realistic size.
func totalStep(e ir.Expr) bool {
	switch e := e.(type) {
	case *ir.Row, *ir.Case:
		return true
	case *ir.Cast:
		return e.Typ.OID == types.NumericOID && e.Typ.Mod < 0 && ir.EqualByKey(types.Int8OID, e.Arg.Type().OID)
	case *ir.Call:
		if ir.RoutineOf(e.Fn) != nil {
			return false
		}
		switch e.Fn.Name {
		case "numeric_add", "numeric_sub", "numeric_mul", "to_json", "to_jsonb", "row_to_json", "json_build_array", "jsonb_build_array":
			return true
		case "json_build_object", "jsonb_build_object":
			for i := 0; i < len(e.Args); i += 2 {
				if key, ok := e.Args[i].(*ir.Const); !ok || key.Value.Kind() != types.KindText {
					return false
				}
			}
			return len(e.Args)%2 == 0 && !e.Variadic
		}
	}
	return false
}

// scalarAggregates replaces correlated aggregates in expressions over input by columns of left joins.
// It returns the joins, whose row begins with that of input.
func (u unnester) scalarAggregates(input ir.Node, exprs []ir.Expr) (ir.Node, []ir.Expr) {
	if !slices.ContainsFunc(exprs, ir.HasSubPlan) || keepsOrder(input) {
		return input, exprs
	}
	var replace func(ir.Expr) ir.Expr
	replace = func(e ir.Expr) ir.Expr {
		switch e := e.(type) {
		case *ir.Case, *ir.Once: // a subquery in a branch may never run
			return e
		case *ir.SubPlan:
			if e.Kind == ir.ScalarPlan && len(e.Plan.Cols()) == 1 {
				if j, values := u.joinGroups(input, e.Plan, e.Args); j != nil && values[0].Type().OID == e.Typ.OID {
					input = j
					return values[0]
				}
			}
			return e
		}
		return ir.MapArgs(e, replace)
	}
	exprs, _ = ir.MapList(exprs, replace)
	return input, exprs
}

// lateralAggregate returns the join with groups that stands for a lateral join with an aggregate, or nil.
func (u unnester) lateralAggregate(n *ir.Join) ir.Node {
	c, constant := n.Cond.(*ir.Const)
	always := n.Cond == nil || constant && c.Value.IsTrue()
	if !n.Lateral || n.Kind != ir.InnerJoin && (n.Kind != ir.LeftJoin || !always) || keepsOrder(n.Left) {
		return nil
	}
	j, values := u.joinGroups(n.Left, n.Right, n.Args)
	if j == nil {
		return nil
	}
	out := &ir.Project{Input: j, Exprs: slices.Concat(columnsFrom(n.Left), values), Columns: n.Columns}
	if always {
		return out
	}
	return &ir.Filter{Input: out, Cond: n.Cond}
}

// keepsOrder reports whether a plan returns sorted rows, on whose order a query may rely.
func keepsOrder(n ir.Node) bool {
	for {
		switch x := n.(type) {
		case *ir.Sort, *ir.WindowAgg:
			return true
		case *ir.CTEScan:
			n = x.CTE.Plan
		case *ir.Project, *ir.Filter, *ir.Limit, *ir.Distinct, *ir.Lock, *ir.ProjectSet, *ir.Join, *ir.Barrier:
			n = n.Inputs()[0]
		default:
			return false
		}
	}
}

// joinGroups returns a left join of input with the groups of an aggregate that runs in the frame args,
// and the values of plan's only row over that join. It returns nil if that is invalid or of no use.
func (u unnester) joinGroups(input, plan ir.Node, args []ir.Expr) (*ir.Join, []ir.Expr) {
	values, agg := overAggregate(plan)
	if agg == nil || len(args) == 0 || len(ir.UserAggregates(agg)) > 0 || slices.ContainsFunc(args, func(e ir.Expr) bool { return !infallible(e) }) {
		return nil, nil
	}
	rows, conds, ok := pullUp(agg.Input)
	if !ok || len(conds) == 0 || !groupable(&ir.Aggregate{Input: rows, Aggs: agg.Aggs}) || u.indexed(agg.Input) {
		return nil, nil
	}
	width := len(input.Cols())
	groups := &ir.Aggregate{Input: rows, Aggs: agg.Aggs}
	for i, c := range conds {
		inner, outer, eq := correlation(c)
		if eq == nil {
			return nil, nil
		}
		key := ir.Col{Name: ir.ColumnName(inner), Type: inner.Type()}
		groups.Group, groups.Columns = append(groups.Group, inner), append(groups.Columns, key)
		conds[i] = &ir.Call{Fn: eq.Fn, Op: "=", Args: []ir.Expr{withArgs(outer, args), &ir.Column{Index: width + i, Typ: key.Type, Name: key.Name}}, Typ: ir.BoolType}
	}
	groups.Columns = append(groups.Columns, agg.Columns...)
	results := make([]ir.Expr, len(agg.Aggs))
	for i, a := range agg.Aggs {
		results[i] = &ir.Column{Index: width + len(conds) + i, Typ: a.Typ, Name: agg.Columns[i].Name}
		if a.Agg.Name == "count" { // the others are NULL for no rows
			results[i] = &ir.Coalesce{Args: []ir.Expr{results[i], ir.BigintConst(0)}, Typ: a.Typ}
		}
	}
	values, _ = ir.MapList(values, func(e ir.Expr) ir.Expr { return withArgs(ir.Substitute(e, results), args) })
	return &ir.Join{Kind: ir.LeftJoin, Left: input, Right: groups, Cond: ir.Conjoin(conds), Columns: slices.Concat(input.Cols(), groups.Columns)}, values
}

// overAggregate returns the aggregate without groups that a plan projects, and the plan's row over it.
func overAggregate(n ir.Node) ([]ir.Expr, *ir.Aggregate) {
	switch n := n.(type) {
	case *ir.Aggregate:
		if len(n.Group) == 0 && n.Sets == nil {
			return columnsFrom(n), n
		}
	case *ir.Project:
		below, agg := overAggregate(n.Input)
		if agg == nil || slices.ContainsFunc(n.Exprs, func(e ir.Expr) bool { return ir.Immovable(e) || ir.Swells(e, below) }) {
			return nil, nil
		}
		values, _ := ir.MapList(n.Exprs, func(e ir.Expr) ir.Expr { return ir.Substitute(e, below) })
		return values, agg
	}
	return nil, nil
}

// groupable reports whether an aggregate may be computed for groups that no outer row asks for: it
// reads stored tables, and nothing in it can fail.
func groupable(agg *ir.Aggregate) bool {
	ok := !slices.ContainsFunc(agg.Aggs, func(a ir.AggCall) bool {
		collects := slices.Contains([]string{"json_agg", "jsonb_agg", "string_agg"}, a.Agg.Name) ||
			a.Agg.Name == "array_agg" && !types.IsArray(a.Args[0].Type().OID)
		return a.Grouping != nil || aggregateMayFail(a) && !collects
	})
	ir.EachNode(agg, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Scan:
			ok = ok && !n.Rel.Local()
		case *ir.Aggregate:
			ok = ok && n == agg
		case *ir.Join:
			ok = ok && !n.Lateral
		case *ir.Project, *ir.Filter, *ir.SetOp, *ir.Barrier:
		default:
			ok = false
		}
		ir.EachExpr(n, func(e ir.Expr) { ok = ok && !ir.HasOuter(e) && infallible(e) })
		return ok
	})
	return ok
}

// correlation reads a condition as an equality between an inner expression and one over the frame.
func correlation(cond ir.Expr) (inner, outer ir.Expr, eq *ir.Call) {
	eq, ok := cond.(*ir.Call)
	if !ok || eq.Op != "=" || len(eq.Args) != 2 || !hashable(eq) {
		return nil, nil, nil
	}
	for i, inner := range eq.Args {
		outer := eq.Args[1-i]
		if _, plain := ir.Unrelabel(outer).(*ir.Outer); plain && ir.ReadsColumn(inner) && !ir.HasOuter(inner) && infallible(inner) {
			return inner, outer, eq
		}
	}
	return nil, nil, nil
}

// indexed reports whether a correlated plan reads one table by an index. Running it for each row is then
// as good as a join, and a router does so for many rows in one request.
func (u unnester) indexed(n ir.Node) bool {
	scan, ok := belowProjects(push(u.budget, n, nil)).(*ir.Scan)
	return ok && ir.KeysFromFrame(u.byIndex(scan).(*ir.Scan)) > 0
}

// plainJoin returns the join that stands for a lateral one whose right side reads the left row only in
// conditions, one of them an equality; otherwise nil. Either side can then drive it. That is of no use
// without a table on the left, where an index could find rows.
func plainJoin(n *ir.Join) ir.Node {
	if !n.Lateral || n.Kind != ir.InnerJoin && n.Kind != ir.LeftJoin || keepsOrder(n.Left) || slices.ContainsFunc(n.Args, ir.Immovable) || !ir.Repeatable(n.Right) {
		return nil
	}
	right, conds, ok := pullUp(n.Right)
	if !ok || !ReadsTable(&ir.Filter{Input: n.Left}) || !slices.ContainsFunc(conds, func(c ir.Expr) bool { _, _, eq := correlation(c); return eq != nil }) {
		return nil
	}
	for i, c := range conds {
		conds[i] = withArgs(ir.ShiftColumns(c, len(n.Left.Cols())), n.Args)
	}
	if c, constant := n.Cond.(*ir.Const); !constant || !c.Value.IsTrue() {
		conds = append(conds, ir.Conjuncts(n.Cond)...)
	}
	j := &ir.Join{Kind: n.Kind, Left: n.Left, Right: right, Cond: ir.Conjoin(conds), Columns: slices.Concat(n.Columns, right.Cols()[len(n.Right.Cols()):])}
	return leadingColumns(j, len(n.Columns))
}

// subqueriesBelow computes the correlated subqueries of an aggregate in a projection below it. There they
// may become joins, and a router asks for many rows at once.
func (u unnester) subqueriesBelow(n *ir.Aggregate) ir.Node {
	below := ir.PassThrough(n.Input)
	guarded := func(a ir.AggCall) bool {
		return a.Direct > 0 || a.Filter != nil && slices.ContainsFunc(a.Args, ir.HasSubPlan)
	}
	if slices.ContainsFunc(n.Aggs, guarded) {
		return n
	}
	out := ir.WithExprs(n, func(e ir.Expr) ir.Expr {
		if !ir.HasSubPlan(e) || !costly(e) {
			return e
		}
		return addOutput(below, e)
	}).(*ir.Aggregate)
	if len(below.Exprs) == len(n.Input.Cols()) {
		return n
	}
	below.Input, below.Exprs = u.scalarAggregates(below.Input, below.Exprs)
	out.Input = below
	return out
}

// addOutput adds an expression to the output of a projection, and returns its column.
func addOutput(n *ir.Project, e ir.Expr) *ir.Column {
	c := ir.Col{Name: ir.ColumnName(e), Type: e.Type()}
	n.Exprs, n.Columns = append(n.Exprs, e), append(n.Columns, c)
	return &ir.Column{Index: len(n.Exprs) - 1, Typ: c.Type, Name: c.Name}
}

// subqueryKey finds an equality between one side of a join and a subquery over the other, such as
// c.id = (SELECT max(id) FROM c WHERE post = p.id). It returns the join with the subquery in a projection
// of its side, which makes the equality a key, and the conditions that remain above; or nil.
func subqueryKey(n *ir.Join, above []ir.Expr) (ir.Node, []ir.Expr) {
	if n.Lateral || n.Kind != ir.InnerJoin && n.Kind != ir.LeftJoin || !ir.HasSubPlan(n.Cond) && !slices.ContainsFunc(above, ir.HasSubPlan) {
		return nil, nil
	}
	conds, width := joinConditions(n), len(n.Left.Cols())
	if n.Kind == ir.InnerJoin {
		conds, above = append(conds, above...), nil
		if keys, _ := joinKeys(conds, width, len(n.Columns)); len(keys) > 0 { // a filter leaves the order of joins free
			return nil, nil
		}
	}
	onLeft := func(e ir.Expr) bool { return ir.ReadsColumn(e) && ir.ReadsBetween(e, 0, width) }
	onRight := func(e ir.Expr) bool { return ir.ReadsColumn(e) && ir.ReadsBetween(e, width, len(n.Columns)) }
	for at, cond := range conds {
		eq, ok := cond.(*ir.Call)
		if !ok || eq.Op != "=" || len(eq.Args) != 2 || !hashable(eq) || ir.IsVolatile(eq) {
			continue
		}
		i := slices.IndexFunc(eq.Args, ir.HasSubPlan)
		if i < 0 || ir.HasSubPlan(eq.Args[1-i]) || !(onLeft(eq.Args[i]) && onRight(eq.Args[1-i]) || onRight(eq.Args[i]) && onLeft(eq.Args[1-i])) {
			continue
		}
		j := &ir.Join{Kind: n.Kind, Left: n.Left, Right: n.Right}
		side, from := &j.Left, 0
		if onRight(eq.Args[i]) {
			side, from = &j.Right, width
		}
		wide := ir.PassThrough(*side)
		key := ir.ShiftColumns(addOutput(wide, ir.ShiftColumns(eq.Args[i], -from)), from).(*ir.Column)
		moved := func(column int) int {
			if column < key.Index {
				return column
			}
			return column + 1
		}
		args := []ir.Expr{ir.Remap(eq.Args[0], moved), ir.Remap(eq.Args[1], moved)}
		args[i], conds = key, ir.RemapAll(conds, moved)
		*side, conds[at] = wide, &ir.Call{Fn: eq.Fn, Op: eq.Op, Args: args, Typ: eq.Typ}
		j.Cond, j.Columns = ir.Conjoin(conds), slices.Concat(j.Left.Cols(), j.Right.Cols())
		return &ir.Project{Input: j, Exprs: ir.RemapAll(columnsFrom(n), moved), Columns: n.Columns}, above
	}
	return nil, nil
}
