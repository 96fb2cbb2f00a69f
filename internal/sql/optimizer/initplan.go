package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// lifter takes sub-plans out of the expressions over tables.
type lifter struct {
	*rewriter
	plans []*SubPlan
	rows  map[int]Expr // by their number, those that several columns of a SET read
	locks bool         // a sub-plan may lock the rows that it finds
	joins bool         // sides of joins may become values: the statement writes and locks no rows
}

// lift puts values in the place of sub-plans that need to run only once. Where no table
// is read nothing would be gained: such expressions are evaluated in place.
func (l *lifter) lift(n Node) Node {
	if !l.budget.Spend() {
		return n
	}
	n = WithInputs(n, l.lift)
	n = MapSubPlans(n, l.lift)
	if f, ok := n.(*Filter); ok && ReadsTable(n) {
		if l.joins {
			f = &Filter{Input: l.singleRows(f.Input, Conjuncts(f.Cond)), Cond: f.Cond}
		}
		n = &Filter{Input: f.Input, Cond: l.condition(f.Input, f.Cond)}
	} else if l.joins {
		n = l.singleRows(n, nil)
	}
	switch n.(type) {
	case *Filter, *Project, *Sort, *Limit, *Aggregate, *Join, *Update, *Delete:
		if ReadsTable(n) {
			l.rows = make(map[int]Expr)
			return WithExprs(n, l.expr)
		}
	}
	return n
}

// condition lifts the sub-plans that lock rows out of a condition that all rows must meet, such
// as id = (SELECT … LIMIT 1 FOR UPDATE SKIP LOCKED): they run once wherever they are, and their
// values find the rows by an index.
func (l *lifter) condition(input Node, cond Expr) Expr {
	l.locks = true
	defer func() { l.locks = false }()
	list := slices.Clone(Conjuncts(cond))
	for i, c := range list {
		if s, ok := c.(*SubPlan); ok && s.Kind == AllPlan {
			list[i] = l.notExists(input, s)
		} else if ok {
			list[i] = l.anyOf(s)
		} else if AnyExpr(c, func(x Expr) bool { s, ok := x.(*SubPlan); return ok && !Repeatable(s.Plan) }) {
			list[i] = l.expr(c)
		} else {
			list[i] = l.notExists(input, l.shortLists(c))
		}
	}
	return Conjoin(list)
}

// anyOf makes x IN (query that locks) a comparison with the array of what the query gives. One
// that does not lock becomes a join.
func (l *lifter) anyOf(s *SubPlan) Expr {
	if !isInSubquery(s) || Repeatable(s.Plan) {
		return s
	}
	return l.inArray(s)
}

// isInSubquery reports whether a sub-plan is x IN (query) for one column.
func isInSubquery(e *SubPlan) bool { return e.Kind == AnyPlan && e.Op == "=" && len(e.Left) == 1 }

// A subquery is sent as a list if it is expected to have at most listRowsMax rows. Its table has at most
// listTableMax, so that the list fits in a message even if the estimate is wrong.
const (
	listRowsMax  = 1000
	listTableMax = 2_000_000
)

// shortLists replaces x IN (query) below OR and NOT, where it cannot become a join, by a comparison with
// the array of its rows, if they are few. Shards can then test it, and an index can serve it.
func (l *lifter) shortLists(cond Expr) Expr {
	switch c := cond.(type) {
	case *And, *Or, *Not:
		return MapArgs(c, l.shortLists)
	case *SubPlan:
		if isInSubquery(c) && len(c.Args) == 0 && !Immovable(c.Left[0]) && EqualByKey(c.Left[0].Type().OID, c.Plan.Cols()[0].Type.OID) && l.short(c.Plan) {
			return l.inArray(c)
		}
	}
	return cond
}

// short reports whether a plan returns few short keys of one table, and cannot fail: it will run even if
// no row needs it.
func (l *lifter) short(n Node) bool {
	e := newEstimator(l.estimates.cat)
	e.budget = l.budget
	ok := typeWidth(n.Cols()[0].Type) < unknownWidth && Listable(n.Cols()[0].Type.OID)
	for below := n; ok; below = below.Inputs()[0] {
		EachExpr(below, func(x Expr) { ok = ok && Leakproof(x) })
		switch below := below.(type) {
		case *Project, *Filter:
		case *Scan:
			rows, _, known := e.tableRows(below.Rel)
			return ok && known && !below.Rel.Local() && rows <= listTableMax && e.node(n).Rows <= listRowsMax
		default:
			return false
		}
	}
	return false
}

// inArray returns x IN (query) as a comparison with an array that is computed once, if it can be.
func (l *lifter) inArray(s *SubPlan) Expr {
	elem := s.Plan.Cols()[0].Type
	array := types.ArrayOf(elem.OID)
	if array == 0 || types.IsArray(elem.OID) {
		return s
	}
	list := &SubPlan{Kind: ArrayPlan, Plan: s.Plan, Args: s.Args, Typ: types.T(array)}
	if !l.liftable(list) {
		return s
	}
	return &AnyAll{Op: "=", Fn: s.Fns[0], Left: l.expr(s.Left[0]), Array: l.value(list)}
}

// ReadsTable tells whether a plan's inputs scan a stored table.
func ReadsTable(n Node) bool {
	found := false
	for _, in := range n.Inputs() {
		EachNode(in, func(n Node) bool {
			s, ok := n.(*Scan)
			found = found || ok && !s.Rel.Local()
			return !found
		})
	}
	return found
}

// expr lifts the sub-plans of an expression that are evaluated whenever it is. In the
// branches that a CASE, a COALESCE or an OR may never reach they stay: their errors must
// not come up when nothing asks for them.
func (l *lifter) expr(e Expr) Expr {
	first := func(list []Expr) ([]Expr, bool) {
		if !slices.ContainsFunc(list, HasSubPlan) {
			return list, false
		}
		rest, _ := MapList(list[1:], l.inBranch)
		return append([]Expr{l.expr(list[0])}, rest...), true
	}
	switch e := e.(type) {
	case *SubPlan:
		if e.Kind == ScalarPlan && l.liftable(e) {
			return l.value(e)
		}
		return e
	case *Once:
		if s, ok := e.Arg.(*SubPlan); ok && l.independent(s) {
			if l.rows[e.Index] == nil {
				l.rows[e.Index] = l.value(s)
			}
			return l.rows[e.Index]
		}
		return e
	case *AnyAll:
		// An array is worth sending to compare with, not to have it back with each row.
		if s, ok := e.Array.(*SubPlan); ok && s.Kind == ArrayPlan && l.liftable(s) {
			return &AnyAll{Op: e.Op, Fn: e.Fn, All: e.All, Left: l.expr(e.Left), Array: l.value(s)}
		}
	case *Cast: // or to search for, as a vector
		if s, ok := e.Arg.(*SubPlan); ok && s.Kind == ArrayPlan && !types.IsArray(e.Typ.OID) && l.liftable(s) {
			return MapArgs(e, func(Expr) Expr { return l.value(s) })
		}
	case *Coalesce:
		if args, ok := first(e.Args); ok {
			return &Coalesce{Args: args, Typ: e.Typ}
		}
		return e
	case *Or:
		if args, ok := first(e.Args); ok {
			return &Or{Args: args}
		}
		return e
	case *Case:
		return l.inBranch(e)
	}
	return MapArgs(e, l.expr)
}

// inBranch replaces the sub-plans of an expression that may never be evaluated, where that adds no error:
// one without a table becomes its value, and one that reads a row by its key runs anyway.
func (l *lifter) inBranch(e Expr) Expr {
	return Map(e, func(x Expr) (Expr, bool) {
		s, ok := x.(*SubPlan)
		if !ok || s.Kind != ScalarPlan && s.Kind != ExistsPlan || !l.liftable(s) {
			return nil, false
		}
		switch row, ok := oneRow(s.Plan); {
		case ok && s.Kind == ScalarPlan && len(row) == 1 && OneValue(row[0]) && row[0].Type().OID == s.Typ.OID:
			return row[0], true
		case !l.readsOneRow(s.Plan):
			return nil, false
		case s.Kind == ExistsPlan:
			return &Not{Arg: l.empty(s.Plan)}, true
		}
		return l.value(s), true
	})
}

// readsOneRow reports whether a plan finds at most one row of a table, by a key, and cannot fail.
func (l *lifter) readsOneRow(n Node) bool {
	for below := n; ; below = below.Inputs()[0] {
		ok := true
		EachExpr(below, func(e Expr) { ok = ok && CannotFail(e) })
		switch below := below.(type) {
		case *Project, *Filter:
		case *Scan:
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
func (l *lifter) value(s *SubPlan) Expr {
	c := *s
	c.Plan = l.normalizeLifted(s.Plan)
	l.plans = append(l.plans, &c)
	return &InitValue{Index: len(l.plans) - 1, Typ: c.Typ}
}

// liftable tells whether a sub-plan's value is one for the whole statement, and can be
// sent to a shard.
func (l *lifter) liftable(s *SubPlan) bool {
	return s.Typ.OID != types.RecordOID && types.ElemOf(s.Typ.OID) != types.RecordOID && l.independent(s)
}

// independent tells whether a sub-plan's value is one for the whole statement.
func (l *lifter) independent(s *SubPlan) bool {
	return len(s.Args) == 0 && RepeatableWith(s.Plan, l.locks) && !ReadsOuter(s.Plan) && ownCTEs(s.Plan)
}

// ownCTEs tells whether a plan reads only common table expressions of its own.
func ownCTEs(n Node) bool {
	own := make(map[*CTE]bool)
	ok := true
	EachNode(n, func(n Node) bool {
		switch n := n.(type) {
		case *With:
			for _, c := range n.CTEs {
				own[c] = true
			}
		case *CTEScan:
			ok = ok && own[n.CTE]
		case *WorkScan:
			ok = ok && own[n.CTE]
		}
		return ok
	})
	return ok
}
