package optimizer

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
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
func variesByExecution(e ir.Expr) bool {
	calls := func(x ir.Expr) bool { c, ok := x.(*ir.Call); return ok && ir.RoutineOf(c.Fn) != nil }
	varies := func(x ir.Expr) bool {
		_, param := x.(*ir.Param)
		c, call := x.(*ir.Call)
		return param || call && c.Fn.Volatility == 's'
	}
	return ir.OneValue(e) && ir.AnyExpr(e, varies) && !ir.AnyExpr(e, calls)
}

// SwitchesOf returns the conditions that select a branch of OR, CASE or COALESCE for all rows alike, in the
// filters and sort keys of a plan.
func SwitchesOf(root ir.Node) (found []ir.Expr) {
	add := func(e ir.Expr) {
		if len(found) < switchesMax && variesByExecution(e) && !hasKey(found, e) {
			found = append(found, e)
		}
	}
	visit := func(e ir.Expr) bool {
		switch e := e.(type) {
		case *ir.Or:
			if !ir.ReadsColumn(e) {
				return false
			}
			for _, arm := range e.Args {
				for _, cond := range ir.Conjuncts(arm) {
					add(cond)
				}
			}
		case *ir.Case:
			if !ir.ReadsColumn(e) {
				return false
			}
			for _, w := range e.Whens {
				add(w.Cond)
			}
		case *ir.Coalesce:
			if !types.IsRow(e.Typ.OID) && ir.ReadsColumn(e) {
				add(&ir.IsNull{Arg: e.Args[0]})
			}
		}
		return true
	}
	ir.EachNode(root, func(n ir.Node) bool {
		switch n := n.(type) {
		case *ir.Filter, *ir.Join:
			if ReadsTable(n) {
				ir.EachExpr(n, func(e ir.Expr) { ir.Walk(e, visit) })
			}
		case *ir.Sort:
			if p, ok := n.Input.(*ir.Project); ok && ReadsTable(n) {
				for _, k := range n.Keys {
					ir.Walk(ir.Substitute(k.Expr, p.Exprs), visit)
				}
			}
		}
		return true
	})
	return found
}

// SkewedParameters returns the parameters that a plan equates with an indexed column of few values, some of
// which are much rarer than others.
func SkewedParameters(cat *catalog.Catalog, root ir.Node) (found []ir.Expr) {
	eachEquatedParameter(cat, root, func(p *ir.Param, stats *catalog.ColumnStatistics, rows float64) {
		most := slices.Max(stats.Frequencies)
		if stats.Distincts(rows) <= fewValues && (most > 0.9 || most > 10*slices.Min(stats.Frequencies)) {
			found = append(found, p)
		}
	})
	return found
}

// Dominant is a parameter that a plan equates with an indexed column of many values, and the values that have far more
// rows than the average, as the largest tenants do. Each gets a plan of its own, and all others share one.
type Dominant struct {
	Param  *ir.Param
	Values []types.Value
}

// A value is dominant if it has dominantShare of the rows, and dominantFactor times as many as the average value.
const dominantShare, dominantFactor = 0.02, 10

// DominantParameters returns the parameters of a plan that can have dominant values.
func DominantParameters(cat *catalog.Catalog, root ir.Node) (found []Dominant) {
	eachEquatedParameter(cat, root, func(p *ir.Param, stats *catalog.ColumnStatistics, rows float64) {
		distinct, d := stats.Distincts(rows), Dominant{Param: p}
		common, _ := stats.Values()
		for i, v := range common[:min(len(common), len(stats.Frequencies), fewValues)] {
			if share := stats.Frequencies[i]; distinct > fewValues && share >= max(dominantShare, dominantFactor/distinct) {
				d.Values = append(d.Values, v)
			}
		}
		if len(d.Values) > 0 && len(found) < switchesMax {
			found = append(found, d)
		}
	})
	return found
}

// Holds reports whether a value of the parameter is dominant.
func (d Dominant) Holds(v types.Value) bool {
	return slices.ContainsFunc(d.Values, func(x types.Value) bool { return x.Kind() == v.Kind() && types.Compare(x, v) == 0 })
}

// eachEquatedParameter visits the parameters that a plan equates with an indexed column that has common values, in a
// table that is not small.
func eachEquatedParameter(cat *catalog.Catalog, root ir.Node, visit func(p *ir.Param, stats *catalog.ColumnStatistics, rows float64)) {
	ir.EachNode(root, func(n ir.Node) bool {
		s, ok := n.(*ir.Scan)
		if !ok || s.Access != nil && ir.UniqueAccess(s.Access) {
			return true
		}
		table := cat.Statistics(s.Rel.OID)
		if table == nil || table.Rows < framedFrom {
			return true
		}
		for _, cond := range ir.Conjuncts(s.Filter) {
			call, ok := cond.(*ir.Call)
			if !ok || call.Op != "=" || len(call.Args) != 2 {
				continue
			}
			column, value, _, ok := compared(call)
			if !ok || s.Attrs[column] < 0 {
				continue
			}
			col := &s.Rel.Columns[s.Attrs[column]]
			p, isParam := ir.Unrelabel(value).(*ir.Param)
			if stats := table.Column(col); isParam && stats != nil && len(stats.Frequencies) > 0 && mayUseIndex(s.Rel, col) {
				visit(p, stats, table.Rows)
			}
		}
		return true
	})
}

// mayUseIndex reports whether a column leads an index, or the table has a partial one.
func mayUseIndex(rel *catalog.Relation, col *catalog.Column) bool {
	return slices.ContainsFunc(rel.Indexes, func(x *catalog.Index) bool {
		return x.Where != "" && ir.UsableIndex(x) || len(x.Keys) > 0 && x.Keys[0].Column == col.Num
	})
}

// Outcomes are the values of deciding expressions, by their Key.
type Outcomes map[string]*ir.Const

// InPlan puts the outcomes into every expression of a plan.
func (o Outcomes) InPlan(n ir.Node) ir.Node {
	return ir.WithExprs(ir.MapSubPlans(ir.WithInputs(n, o.InPlan), o.InPlan), o.InExpr)
}

// InExpr puts the outcomes into an expression, and drops the branches of CASE and COALESCE that they exclude.
func (o Outcomes) InExpr(e ir.Expr) ir.Expr {
	if _, param := e.(*ir.Param); param || e.Type().OID == types.BoolOID && ir.OneValue(e) {
		if c := o[ir.Key(e)]; c != nil {
			return c
		}
	}
	if c, ok := e.(*ir.Coalesce); ok && ir.OneValue(c.Args[0]) && len(c.Args) > 1 {
		if null := o[ir.Key(&ir.IsNull{Arg: c.Args[0]})]; null != nil && null.Value.IsTrue() {
			if len(c.Args) == 2 {
				return o.InExpr(c.Args[1])
			}
			return o.InExpr(&ir.Coalesce{Args: c.Args[1:], Typ: c.Typ})
		} else if null != nil {
			return o.InExpr(c.Args[0])
		}
	}
	e = ir.MapArgs(e, o.InExpr)
	c, ok := e.(*ir.Case)
	if !ok || ir.AnyExpr(e, func(x ir.Expr) bool { _, shared := x.(*ir.Once); return shared }) {
		return e
	}
	for i, w := range c.Whens {
		cond, known := w.Cond.(*ir.Const)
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
		return ir.NullOf(c.Typ)
	}
	return c.Else
}
