package optimizer

import (
	"slices"

	. "github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// One plan cannot serve all executions of $1 IS NULL OR owner = $1, nor of state = $1 where one state is
// rare. Such a statement has deciding values: expressions that are constant during an execution, and have
// few outcomes. It is planned again for each combination that occurs, with the outcomes as constants.

const (
	switchesMax = 32 // of one statement
	fewValues   = 16 // of a column that a deciding parameter is compared with
)

// variesByExecution reports whether an expression depends on parameters or stable functions alone, and can be
// computed without running a routine.
func variesByExecution(e Expr) bool {
	calls := func(x Expr) bool { c, ok := x.(*Call); return ok && RoutineOf(c.Fn) != nil }
	varies := func(x Expr) bool {
		_, param := x.(*Param)
		c, call := x.(*Call)
		return param || call && c.Fn.Volatility == 's'
	}
	return OneValue(e) && AnyExpr(e, varies) && !AnyExpr(e, calls)
}

// SwitchesOf returns the conditions that select a branch of OR, CASE or COALESCE for all rows alike, in the
// filters and sort keys of a plan.
func SwitchesOf(root Node) (found []Expr) {
	add := func(e Expr) {
		if len(found) < switchesMax && variesByExecution(e) && !hasKey(found, e) {
			found = append(found, e)
		}
	}
	visit := func(e Expr) bool {
		switch e := e.(type) {
		case *Or:
			if !ReadsColumn(e) {
				return false
			}
			for _, arm := range e.Args {
				for _, cond := range Conjuncts(arm) {
					add(cond)
				}
			}
		case *Case:
			if !ReadsColumn(e) {
				return false
			}
			for _, w := range e.Whens {
				add(w.Cond)
			}
		case *Coalesce:
			if !types.IsRow(e.Typ.OID) && ReadsColumn(e) {
				add(&IsNull{Arg: e.Args[0]})
			}
		}
		return true
	}
	EachNode(root, func(n Node) bool {
		switch n := n.(type) {
		case *Filter, *Join:
			if ReadsTable(n) {
				EachExpr(n, func(e Expr) { Walk(e, visit) })
			}
		case *Sort:
			if p, ok := n.Input.(*Project); ok && ReadsTable(n) {
				for _, k := range n.Keys {
					Walk(Substitute(k.Expr, p.Exprs), visit)
				}
			}
		}
		return true
	})
	return found
}

// SkewedParameters returns the parameters that a plan equates with an indexed column of few values, some of
// which are much rarer than others.
func SkewedParameters(cat *catalog.Catalog, root Node) (found []Expr) {
	EachNode(root, func(n Node) bool {
		s, ok := n.(*Scan)
		if !ok || cat.Statistics(s.Rel.OID) == nil || s.Access != nil && UniqueAccess(s.Access) {
			return true
		}
		for _, cond := range Conjuncts(s.Filter) {
			call, ok := cond.(*Call)
			if !ok || call.Op != "=" || len(call.Args) != 2 {
				continue
			}
			column, value, _, ok := compared(call)
			if !ok || s.Attrs[column] < 0 {
				continue
			}
			if p, ok := Unrelabel(value).(*Param); ok && skewed(cat, s.Rel, &s.Rel.Columns[s.Attrs[column]]) {
				found = append(found, p)
			}
		}
		return true
	})
	return found
}

func skewed(cat *catalog.Catalog, rel *catalog.Relation, col *catalog.Column) bool {
	table := cat.Statistics(rel.OID)
	stats := table.Column(col)
	if stats == nil || len(stats.Frequencies) == 0 || table.Rows < framedFrom || stats.Distincts(table.Rows) > fewValues {
		return false
	}
	indexed := slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool {
		return x.Where != "" && UsableIndex(x) || len(x.Keys) > 0 && x.Keys[0].Column == col.Num
	})
	most := slices.Max(stats.Frequencies)
	return indexed && (most > 0.9 || most > 10*slices.Min(stats.Frequencies))
}

// Outcomes are the values of deciding expressions, by their Key.
type Outcomes map[string]*Const

// InPlan puts the outcomes into every expression of a plan.
func (o Outcomes) InPlan(n Node) Node {
	return WithExprs(MapSubPlans(WithInputs(n, o.InPlan), o.InPlan), o.InExpr)
}

// InExpr puts the outcomes into an expression, and drops the branches of CASE and COALESCE that they exclude.
func (o Outcomes) InExpr(e Expr) Expr {
	if _, param := e.(*Param); param || e.Type().OID == types.BoolOID && OneValue(e) {
		if c := o[Key(e)]; c != nil {
			return c
		}
	}
	if c, ok := e.(*Coalesce); ok && OneValue(c.Args[0]) && len(c.Args) > 1 {
		if null := o[Key(&IsNull{Arg: c.Args[0]})]; null != nil && null.Value.IsTrue() {
			if len(c.Args) == 2 {
				return o.InExpr(c.Args[1])
			}
			return o.InExpr(&Coalesce{Args: c.Args[1:], Typ: c.Typ})
		} else if null != nil {
			return o.InExpr(c.Args[0])
		}
	}
	e = MapArgs(e, o.InExpr)
	c, ok := e.(*Case)
	if !ok || AnyExpr(e, func(x Expr) bool { _, shared := x.(*Once); return shared }) {
		return e
	}
	for i, w := range c.Whens {
		cond, known := w.Cond.(*Const)
		if !known {
			rest := *c
			rest.Whens = c.Whens[i:]
			return &rest
		}
		if cond.Value.IsTrue() {
			return w.Result
		}
	}
	if c.Else == nil {
		return NullOf(c.Typ)
	}
	return c.Else
}
