package plan

import (
	"slices"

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
	return OneValue(e) && anyExpr(e, varies) && !anyExpr(e, calls)
}

// switchesOf returns the conditions that select a branch of OR, CASE or COALESCE for all rows alike, in the
// filters and sort keys of a plan.
func switchesOf(root Node) (found []Expr) {
	add := func(e Expr) {
		if len(found) < switchesMax && variesByExecution(e) && !hasKey(found, e) {
			found = append(found, e)
		}
	}
	visit := func(e Expr) bool {
		switch e := e.(type) {
		case *Or:
			if !readsColumn(e) {
				return false
			}
			for _, arm := range e.Args {
				for _, cond := range conjuncts(arm) {
					add(cond)
				}
			}
		case *Case:
			if !readsColumn(e) {
				return false
			}
			for _, w := range e.Whens {
				add(w.Cond)
			}
		case *Coalesce:
			if !types.IsRow(e.Typ.OID) && readsColumn(e) {
				add(&IsNull{Arg: e.Args[0]})
			}
		}
		return true
	}
	EachNode(root, func(n Node) bool {
		switch n := n.(type) {
		case *Filter, *Join:
			if readsTable(n) {
				eachExpr(n, func(e Expr) { Walk(e, visit) })
			}
		case *Sort:
			if p, ok := n.Input.(*Project); ok && readsTable(n) {
				for _, k := range n.Keys {
					Walk(substitute(k.Expr, p.Exprs), visit)
				}
			}
		}
		return true
	})
	return found
}

// skewedParameters returns the parameters that a plan equates with an indexed column of few values, some of
// which are much rarer than others.
func skewedParameters(cat *catalog.Catalog, root Node) (found []Expr) {
	EachNode(root, func(n Node) bool {
		s, ok := n.(*Scan)
		if !ok || cat.Statistics(s.Rel.OID) == nil || s.Access != nil && s.Access.unique() {
			return true
		}
		for _, cond := range conjuncts(s.Filter) {
			call, ok := cond.(*Call)
			if !ok || call.Op != "=" || len(call.Args) != 2 {
				continue
			}
			column, value, _, ok := compared(call)
			if !ok || s.Attrs[column] < 0 {
				continue
			}
			if p, ok := unrelabel(value).(*Param); ok && skewed(cat, s.Rel, &s.Rel.Columns[s.Attrs[column]]) {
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
		return x.Where != "" && usable(x) || len(x.Keys) > 0 && x.Keys[0].Column == col.Num
	})
	most := slices.Max(stats.Frequencies)
	return indexed && (most > 0.9 || most > 10*slices.Min(stats.Frequencies))
}

// outcomes are the values of deciding expressions, by their Key.
type outcomes map[string]*Const

func (o outcomes) node(n Node) Node {
	return withExprs(mapSubPlans(withInputs(n, o.node), o.node), o.expr)
}

// expr puts the outcomes into an expression, and drops the branches of CASE and COALESCE that they exclude.
func (o outcomes) expr(e Expr) Expr {
	if _, param := e.(*Param); param || e.Type().OID == types.BoolOID && OneValue(e) {
		if c := o[Key(e)]; c != nil {
			return c
		}
	}
	if c, ok := e.(*Coalesce); ok && OneValue(c.Args[0]) && len(c.Args) > 1 {
		if null := o[Key(&IsNull{Arg: c.Args[0]})]; null != nil && null.Value.IsTrue() {
			if len(c.Args) == 2 {
				return o.expr(c.Args[1])
			}
			return o.expr(&Coalesce{c.Args[1:], c.Typ})
		} else if null != nil {
			return o.expr(c.Args[0])
		}
	}
	e = mapArgs(e, o.expr)
	c, ok := e.(*Case)
	if !ok || anyExpr(e, func(x Expr) bool { _, shared := x.(*Once); return shared }) {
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
		return nullOf(c.Typ)
	}
	return c.Else
}
