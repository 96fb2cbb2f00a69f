package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lifter takes sub-plans out of the expressions over tables.
type lifter struct {
	*rewriter
	plans []*ir.SubPlan
	rows  map[int]ir.Expr // by their number, those that several columns of a SET read
	locks bool            // a sub-plan may lock the rows that it finds
	joins bool            // sides of joins may become values: the statement writes and locks no rows

	root   ir.Node
	sorted map[types.OID]bool // the tables that root sorts by a distance; nil until it is needed
}

// lift puts values in the place of sub-plans that need to run only once. Where no table
// is read nothing would be gained: such expressions are evaluated in place.
func (l *lifter) lift(n ir.Node) ir.Node {
	if !l.budget.Spend() {
		return n
	}
	n = ir.WithInputs(n, l.lift)
	n = ir.MapSubPlans(n, l.lift)
	if f, ok := n.(*ir.Filter); ok && ReadsTable(n) {
		if l.joins {
			f = &ir.Filter{Input: l.singleRows(f.Input, ir.Conjuncts(f.Cond)), Cond: l.searchLists(f.Input, f.Cond)}
		}
		n = &ir.Filter{Input: f.Input, Cond: l.condition(f.Input, f.Cond)}
	} else if l.joins {
		n = l.singleRows(n, nil)
	}
	switch n.(type) {
	case *ir.Filter, *ir.Project, *ir.Sort, *ir.Limit, *ir.Aggregate, *ir.Join, *ir.Update, *ir.Delete:
		if ReadsTable(n) {
			l.rows = make(map[int]ir.Expr)
			n = ir.WithExprs(n, l.expr)
		}
	}
	if p, ok := n.(*ir.Project); ok && l.joins {
		return l.joinQueryVectors(p)
	}
	return n
}

// condition lifts the sub-plans that lock rows out of a condition that all rows must meet, such
// as id = (SELECT … LIMIT 1 FOR UPDATE SKIP LOCKED): they run once wherever they are, and their
// values find the rows by an index.
func (l *lifter) condition(input ir.Node, cond ir.Expr) ir.Expr {
	l.locks = true
	defer func() { l.locks = false }()
	list := slices.Clone(ir.Conjuncts(cond))
	for i, c := range list {
		if s, ok := c.(*ir.SubPlan); ok && s.Kind == ir.AllPlan {
			list[i] = l.notExists(input, s)
		} else if ok {
			list[i] = l.anyOf(s)
		} else if ir.AnyExpr(c, func(x ir.Expr) bool { s, ok := x.(*ir.SubPlan); return ok && !ir.Repeatable(s.Plan) }) {
			list[i] = l.expr(c)
		} else {
			list[i] = l.notExists(input, l.shortLists(c))
		}
	}
	return ir.Conjoin(list)
}

// anyOf makes x IN (query that locks) a comparison with the array of what the query gives. One
// that does not lock becomes a join.
func (l *lifter) anyOf(s *ir.SubPlan) ir.Expr {
	if !isInSubquery(s) || ir.Repeatable(s.Plan) {
		return s
	}
	return l.inArray(s)
}

// isInSubquery reports whether a sub-plan is x IN (query) for one column.
func isInSubquery(e *ir.SubPlan) bool { return e.Kind == ir.AnyPlan && e.Op == "=" && len(e.Left) == 1 }

// A subquery is sent as a list if it is expected to have at most listRowsMax rows. Its table has at most
// listTableMax, so that the list fits in a message even if the estimate is wrong.
const (
	listRowsMax  = 1000
	listTableMax = 2_000_000
)

// shortLists replaces x IN (query) below OR and NOT, where it cannot become a join, by a comparison with
// the array of its rows, if they are few. Shards can then test it, and an index can serve it.
func (l *lifter) shortLists(cond ir.Expr) ir.Expr {
	switch c := cond.(type) {
	case *ir.And, *ir.Or, *ir.Not:
		return ir.MapArgs(c, l.shortLists)
	case *ir.SubPlan:
		if isInSubquery(c) && len(c.Args) == 0 && !ir.Immovable(c.Left[0]) && ir.EqualByKey(c.Left[0].Type().OID, c.Plan.Cols()[0].Type.OID) && l.short(c.Plan) {
			return l.inArray(c)
		}
	}
	return cond
}

// short reports whether a plan returns few short keys of one table, and cannot fail: it will run even if
// no row needs it.
func (l *lifter) short(n ir.Node) bool {
	e := newEstimator(l.estimates.cat)
	e.budget = l.budget
	ok := typeWidth(n.Cols()[0].Type) < unknownWidth && ir.Listable(n.Cols()[0].Type.OID)
	for below := n; ok; below = below.Inputs()[0] {
		ir.EachExpr(below, func(x ir.Expr) { ok = ok && ir.Leakproof(x) })
		switch below := below.(type) {
		case *ir.Project, *ir.Filter:
		case *ir.Scan:
			rows, _, known := e.tableRows(below.Rel)
			return ok && known && !below.Rel.Local() && rows <= listTableMax && e.node(n).Rows <= listRowsMax
		default:
			return false
		}
	}
	return false
}

// inArray returns x IN (query) as a comparison with an array that is computed once, if it can be.
func (l *lifter) inArray(s *ir.SubPlan) ir.Expr {
	elem := s.Plan.Cols()[0].Type
	array := types.ArrayOf(elem.OID)
	if array == 0 || types.IsArray(elem.OID) {
		return s
	}
	list := &ir.SubPlan{Kind: ir.ArrayPlan, Plan: s.Plan, Args: s.Args, Typ: types.T(array)}
	if !l.liftable(list) {
		return s
	}
	return &ir.AnyAll{Op: "=", Fn: s.Fns[0], Left: l.expr(s.Left[0]), Array: l.value(list)}
}

// ReadsTable tells whether a plan's inputs scan a stored table.
func ReadsTable(n ir.Node) bool {
	found := false
	for _, in := range n.Inputs() {
		ir.EachNode(in, func(n ir.Node) bool {
			s, ok := n.(*ir.Scan)
			found = found || ok && !s.Rel.Local()
			return !found
		})
	}
	return found
}

// expr lifts the sub-plans of an expression that are evaluated whenever it is. In the
// branches that a CASE, a COALESCE or an OR may never reach they stay: their errors must
// not come up when nothing asks for them.
func (l *lifter) expr(e ir.Expr) ir.Expr {
	first := func(list []ir.Expr) ([]ir.Expr, bool) {
		if !slices.ContainsFunc(list, ir.HasSubPlan) {
			return list, false
		}
		rest, _ := ir.MapList(list[1:], l.inBranch)
		return append([]ir.Expr{l.expr(list[0])}, rest...), true
	}
	switch e := e.(type) {
	case *ir.SubPlan:
		if e.Kind == ir.ScalarPlan && l.liftable(e) {
			return l.value(e)
		}
		return e
	case *ir.Once:
		if s, ok := e.Arg.(*ir.SubPlan); ok && l.independent(s) {
			if l.rows[e.Index] == nil {
				l.rows[e.Index] = l.value(s)
			}
			return l.rows[e.Index]
		}
		return e
	case *ir.AnyAll:
		// An array is worth sending to compare with, not to have it back with each row.
		if s, ok := e.Array.(*ir.SubPlan); ok && s.Kind == ir.ArrayPlan && l.liftable(s) {
			return &ir.AnyAll{Op: e.Op, Fn: e.Fn, All: e.All, Left: l.expr(e.Left), Array: l.value(s)}
		}
	case *ir.Cast: // or to search for, as a vector
		if s, ok := e.Arg.(*ir.SubPlan); ok && s.Kind == ir.ArrayPlan && !types.IsArray(e.Typ.OID) && l.liftable(s) {
			return ir.MapArgs(e, func(ir.Expr) ir.Expr { return l.value(s) })
		}
	case *ir.Coalesce:
		if args, ok := first(e.Args); ok {
			return &ir.Coalesce{Args: args, Typ: e.Typ}
		}
		return e
	case *ir.Or:
		if args, ok := first(e.Args); ok {
			return &ir.Or{Args: args}
		}
		return e
	case *ir.Case:
		return l.inBranch(e)
	}
	return ir.MapArgs(e, l.expr)
}

// inBranch replaces the sub-plans of an expression that may never be evaluated, where that adds no error:
// one without a table becomes its value, and one that reads a row by its key runs anyway.
func (l *lifter) inBranch(e ir.Expr) ir.Expr {
	return ir.Map(e, func(x ir.Expr) (ir.Expr, bool) {
		s, ok := x.(*ir.SubPlan)
		if !ok || s.Kind != ir.ScalarPlan && s.Kind != ir.ExistsPlan || !l.liftable(s) {
			return nil, false
		}
		switch row, ok := oneRow(s.Plan); {
		case ok && s.Kind == ir.ScalarPlan && len(row) == 1 && ir.OneValue(row[0]) && row[0].Type().OID == s.Typ.OID:
			return row[0], true
		case !l.readsOneRow(s.Plan):
			return nil, false
		case s.Kind == ir.ExistsPlan:
			return &ir.Not{Arg: l.empty(s.Plan)}, true
		}
		return l.value(s), true
	})
}

// readsOneRow reports whether a plan finds at most one row of a table, by a key, and cannot fail.
func (l *lifter) readsOneRow(n ir.Node) bool {
	for below := n; ; below = below.Inputs()[0] {
		ok := true
		ir.EachExpr(below, func(e ir.Expr) { ok = ok && ir.CannotFail(e) })
		switch below := below.(type) {
		case *ir.Project, *ir.Filter:
		case *ir.Scan:
			return ok && !below.Rel.Local() && !below.Rel.Partitioned() && uniqueOn(push(l.budget, n, nil), nil)
		default:
			return false
		}
		if !ok {
			return false
		}
	}
}

// value takes a sub-plan out and gives what stands for it.
func (l *lifter) value(s *ir.SubPlan) ir.Expr {
	c := *s
	c.Plan = l.normalizeLifted(s.Plan)
	l.plans = append(l.plans, &c)
	return &ir.InitValue{Index: len(l.plans) - 1, Typ: c.Typ}
}

// liftable tells whether a sub-plan's value is one for the whole statement, and can be
// sent to a shard.
func (l *lifter) liftable(s *ir.SubPlan) bool {
	return s.Typ.OID != types.RecordOID && types.ElemOf(s.Typ.OID) != types.RecordOID && l.independent(s)
}

// independent tells whether a sub-plan's value is one for the whole statement.
func (l *lifter) independent(s *ir.SubPlan) bool {
	return len(s.Args) == 0 && ir.RepeatableWith(s.Plan, l.locks) && !ir.ReadsOuter(s.Plan) && ownCTEs(s.Plan)
}

// ownCTEs tells whether a plan reads only common table expressions of its own.
func ownCTEs(n ir.Node) bool {
	own := make(map[*ir.CTE]bool)
	ok := true
	ir.EachNode(n, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.With:
			for _, c := range n.CTEs {
				own[c] = true
			}
		case *ir.CTEScan:
			ok = ok && own[n.CTE]
		case *ir.WorkScan:
			ok = ok && own[n.CTE]
		}
		return ok
	})
	return ok
}
