package ir

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// A condition may look into its own row by a subquery, as EXISTS (SELECT FROM jsonb_array_elements(tags) …) does.
// That reads no table, so the shard that has the row can evaluate it.

// PushableCondition is Pushable for a condition, which may also have such subqueries.
func PushableCondition(e Expr) bool {
	local := true
	rest := Map(e, func(x Expr) (Expr, bool) {
		s, ok := x.(*SubPlan)
		if !ok {
			return nil, false
		}
		local = local && isRowLocal(s)
		return &Column{Typ: s.Type()}, true
	})
	return local && Pushable(rest)
}

func isRowLocal(s *SubPlan) bool {
	quantified := s.Kind == AnyPlan || s.Kind == AllPlan
	switch {
	case len(s.Args) == 0 || !Pushable(s.Args...) || !Pushable(s.Left...):
		return false
	case quantified && (len(s.Left) != 1 || RoutineOf(s.Fns[0]) != nil):
		return false
	}
	return expandsValues(withOuterColumns(s.Plan))
}

// expandsValues reports whether a plan only computes over the rows of a built-in function, in a way that shards can.
func expandsValues(n Node) bool {
	switch n := n.(type) {
	case *FuncScan:
		call, ok := n.Funcs[0].(*Call)
		return ok && len(n.Funcs) == 1 && isExpansion(call) && Pushable(call.Args...)
	case *Limit:
		return len(n.Ties) == 0 && isConstant(n.Count) && isConstant(n.Offset) && expandsValues(n.Input)
	case *Filter:
		return PushableCondition(n.Cond) && expandsValues(n.Input)
	case *Project:
		return !slices.ContainsFunc(n.Exprs, func(e Expr) bool { return !PushableCondition(e) }) && expandsValues(n.Input)
	case *Aggregate:
		plain := func(a AggCall) bool {
			builtIn := a.Agg != nil && UserAggregateOf(a.Agg) == nil
			return builtIn && len(a.OrderBy) == 0 && Pushable(a.Args...) && Pushable(a.Filter) && !readsOnlyOuterColumns(a, n.Input)
		}
		allPlain := !slices.ContainsFunc(n.Aggs, func(a AggCall) bool { return !plain(a) })
		return len(n.Group) == 0 && n.Sets == nil && allPlain && expandsValues(n.Input)
	}
	return false
}

// readsOnlyOuterColumns reports whether an aggregate, written as SQL, would belong to the outer query. The text has the
// expressions of projections in the place of their columns.
func readsOnlyOuterColumns(a AggCall, input Node) bool {
	outer, inner := false, false
	var follow func(e Expr, input Node)
	follow = func(e Expr, input Node) {
		if filter, ok := input.(*Filter); ok {
			follow(e, filter.Input)
			return
		}
		for index := range ColumnsOf(e) {
			if project, ok := input.(*Project); ok && index >= 0 {
				follow(project.Exprs[index], project.Input)
			} else {
				outer, inner = outer || index < 0, inner || index >= 0
			}
		}
	}
	for _, e := range append(slices.Clone(a.Args), a.Filter) {
		follow(e, input)
	}
	return outer && !inner
}

func isConstant(e Expr) bool {
	_, ok := e.(*Const)
	return ok || e == nil
}

// isExpansion reports whether a call is of an immutable built-in function whose columns need no definition list.
func isExpansion(call *Call) bool {
	fixed := !types.IsRow(call.Typ.OID) || slices.Contains(pairExpansions, call.Fn.Name)
	return fixed && call.Fn.SRF && call.Fn.Volatility == 'i' && call.Fn.Routine == nil && !isExtra(call.Fn.Name)
}

var pairExpansions = []string{"json_each", "json_each_text", "jsonb_each", "jsonb_each_text"}

// withOuterColumns returns the plan of a subquery with Column -1-i in the place of its argument i. Unlike an Outer, that
// is not taken for a value which the router knows.
func withOuterColumns(n Node) Node {
	if _, with := n.(*With); with { // WithInputs would change it in place, and expandsValues refuses it
		return n
	}
	return WithExprs(WithInputs(n, withOuterColumns), func(e Expr) Expr {
		return Map(e, func(x Expr) (Expr, bool) {
			o, ok := x.(*Outer)
			if !ok {
				return nil, false
			}
			return &Column{Index: -1 - o.Index, Typ: o.Typ, Name: o.Name}, true
		})
	})
}

// subquery writes a sub-plan for which isRowLocal holds.
func (d *deparser) subquery(s *SubPlan, cols []sql.Expr) sql.Expr {
	args, left, around := d.exprs(s.Args, cols), d.exprs(s.Left, cols), d.outer
	d.outer = args
	query := d.finish(d.node(withOuterColumns(s.Plan)), s.Plan.Cols())
	d.outer = around
	if s.Kind == AnyPlan || s.Kind == AllPlan {
		return &sql.AnyAll{Op: s.Op, All: s.Kind == AllPlan, Left: left[0], Query: query, At: -1}
	}
	return &sql.Subquery{Kind: byte(s.Kind), Query: query, At: -1}
}

// funcScan writes a function in FROM for which isExpansion holds.
func (d *deparser) funcScan(n *FuncScan) *query {
	call := d.expr(n.Funcs[0], nil)
	table := &sql.FuncTable{Funcs: []sql.Expr{call}, Ordinality: n.Ordinality, Alias: &sql.Alias{Name: d.alias("f")}}
	q := &query{sel: &sql.Select{From: []sql.TableExpr{table}}}
	for i := range n.Columns {
		name := "c" + strconv.Itoa(i+1)
		table.Alias.Columns = append(table.Alias.Columns, name)
		q.cols = append(q.cols, &sql.ColumnRef{Parts: sql.Name{table.Alias.Name, name}, At: -1})
	}
	return q
}
