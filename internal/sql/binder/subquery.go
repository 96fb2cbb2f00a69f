package binder

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// subPlan binds a query inside an expression; what it takes from this block becomes
// its Args.
func (k *block) subPlan(q *sql.Select) (*ir.SubPlan, error) {
	if k.b.queryless != "" {
		return nil, types.Errorf("0A000", "cannot use subquery in %s", k.b.queryless)
	}
	if known, ok := k.subqueries.find(q, k.clause); ok {
		return &ir.SubPlan{Plan: known.plan, Args: known.args}, nil
	}
	in := k.framed(k.resolve)
	in.frame.aggregate, in.frame.knows = k.expr, k.knows
	n, err := in.query(q, true)
	if err != nil {
		return nil, err
	}
	k.subqueries.add(boundSubquery{q, k.clause, n, in.frame.args})
	return &ir.SubPlan{Plan: n, Args: in.frame.args}, nil
}

// subqueries are those of a block's select list and of the clauses that refer to it. A subquery that
// another of these clauses repeats gets the same plan, so that both are one expression to GROUP BY,
// DISTINCT and ORDER BY.
type subqueries []boundSubquery

type boundSubquery struct {
	query  *sql.Select
	clause clause
	plan   ir.Node
	args   []ir.Expr
}

func (c clause) matchesSelectList() bool {
	return c == clauseSelect || c == clauseGroupBy || c == clauseHaving || c == clauseOrderBy || c == clauseDistinctOn
}

func (s *subqueries) add(q boundSubquery) {
	shareable := q.clause.matchesSelectList()
	ir.EachNode(q.plan, func(n ir.Node) bool {
		_, with := n.(*ir.With) // rewrites change its plans in place
		shareable = shareable && !with
		return shareable
	})
	if shareable {
		*s = append(*s, q)
	}
}

func (s subqueries) find(q *sql.Select, in clause) (boundSubquery, bool) {
	for _, known := range s {
		if known.clause != in && in.matchesSelectList() && sql.Equal(known.query, q) {
			return known, true
		}
	}
	return boundSubquery{}, false
}

// outerAggregate binds an aggregate, or GROUPING, over columns of outer queries alone: it belongs
// to the innermost of these. For any other it gives nil.
func (k *block) outerAggregate(e sql.Expr) (ir.Expr, error) {
	if k.frame.aggregate == nil || !k.namesOthers(e) {
		return nil, nil
	}
	x, err := k.frame.aggregate(e)
	if err != nil {
		return nil, err
	}
	return k.frame.pass(x), nil
}

// namesOthers tells whether an expression names columns of queries around the block, and none of
// its own.
func (k *block) namesOthers(e sql.Expr) bool {
	others, own := false, false
	var look func(n any, from []string)
	look = func(n any, from []string) { // the names in the FROM of subqueries around n
		sql.Inspect(n, func(m any) bool {
			switch m := m.(type) {
			case *sql.Select:
				if m != n && (len(m.From) > 0 || m.SetOp != "") {
					look(m, append(append([]string{""}, itemNames(m.From)...), from...))
					return false
				}
			case *sql.ColumnRef:
				if len(m.Parts) == 0 {
					break
				}
				found, err := k.scope.find(m.Parts)
				own = own || found != nil || err != nil
				// In a subquery a bare name is one of its own.
				theirs := from != nil && (len(m.Parts) == 1 || slices.Contains(from, m.Parts[len(m.Parts)-2]))
				others = others || !theirs && k.frame.knows != nil && k.frame.knows(m.Parts)
			}
			return !own
		})
	}
	look(e, nil)
	return others && !own
}

// knows tells whether the block, or one around it, has a column of this name.
func (k *block) knows(parts sql.Name) bool {
	c, err := k.scope.find(parts)
	return c != nil || err != nil || k.frame.knows != nil && k.frame.knows(parts)
}

// itemNames gives the names by which a query knows its tables.
func itemNames(items []sql.TableExpr) []string {
	var out []string
	note := func(alias *sql.Alias, name string) {
		if alias != nil {
			name = alias.Name
		}
		out = append(out, name)
	}
	for _, item := range items {
		switch t := item.(type) {
		case *sql.Table:
			note(t.Alias, t.Name[len(t.Name)-1])
		case *sql.Derived:
			note(t.Alias, "")
		case *sql.FuncTable:
			note(t.Alias, "")
		case *sql.Join:
			note(t.Alias, "")
			note(nil, t.UsingAlias)
			out = append(out, itemNames([]sql.TableExpr{t.Left, t.Right})...)
		}
	}
	return out
}

// subquery binds a scalar subquery, EXISTS or ARRAY.
func (k *block) subquery(e *sql.Subquery) (ir.Expr, error) {
	s, err := k.subPlan(e.Query)
	if err != nil {
		return nil, err
	}
	if e.Kind == 'e' {
		s.Kind, s.Typ = ir.ExistsPlan, ir.BoolType
		return s, nil
	}
	cols := s.Plan.Cols()
	if len(cols) != 1 {
		return nil, types.Errorf("42601", "subquery must return only one column")
	}
	s.Kind, s.Typ = ir.ScalarPlan, cols[0].Type
	if e.Kind == 'a' {
		s.Kind = ir.ArrayPlan
		if !types.IsArray(s.Typ.OID) {
			s.Typ = types.T(types.ArrayOf(s.Typ.OID))
		}
		if s.Typ.OID == 0 {
			return nil, types.Errorf("42704", "could not find array type for data type %s", types.FormatType(cols[0].Type))
		}
	}
	if finder := (domainFinder{k}); s.Kind == ir.ScalarPlan {
		finder.note(e, finder.ofColumn(cols[0]))
	} else if s.Kind == ir.ArrayPlan {
		finder.note(e, catalog.DomainArray(finder.ofColumn(cols[0])))
	}
	collator{k}.noteColumn(&scopeCol{expr: s, from: cols[0]})
	return s, nil
}

// quantified binds left op ANY/ALL (query); IN is = ANY.
func (k *block) quantified(op, schema string, all bool, left sql.Expr, q *sql.Select) (ir.Expr, error) {
	s, err := k.subPlan(q) // first, as PostgreSQL infers the types of parameters
	if err != nil {
		return nil, err
	}
	l, err := k.exprAllowingSet(left)
	if err != nil {
		return nil, err
	}
	list, cols := []ir.Expr{l}, s.Plan.Cols()
	_, constructor := left.(*sql.RowExpr)
	whole := !constructor && len(cols) == 1 && types.IsRow(cols[0].Type.OID) // one value on both sides
	if row, ok := l.(*ir.Row); ok && !whole {
		list = row.Fields
	}
	switch {
	case len(cols) < len(list):
		return nil, types.Errorf("42601", "subquery has too few columns")
	case len(cols) > len(list):
		return nil, types.Errorf("42601", "subquery has too many columns")
	case len(list) > 1 && op != "=" && op != "<>" && op != "!=":
		return k.quantifiedRow(op, schema, all, list, s)
	}
	if op == "!=" {
		op = "<>"
	}
	s.Kind, s.Typ, s.Op = ir.AnyPlan, ir.BoolType, op
	if all {
		s.Kind = ir.AllPlan
	}
	want, keyed := make([]types.Type, len(cols)), ir.PassThrough(s.Plan)
	for i, c := range cols {
		collator{k}.noteColumn(&scopeCol{expr: keyed.Exprs[i], from: c})
		x, err := collator{k}.separately(op, schema, list[i], keyed.Exprs[i])
		if err != nil {
			return nil, err
		}
		call := x.(*ir.Call)
		if call.Typ.OID != types.BoolOID {
			return nil, types.Errorf("42804", "operator %s must return type boolean", op)
		}
		if err := checkQuantified(op, call.Args[0].Type().OID); err != nil {
			return nil, err
		}
		s.Left = append(s.Left, call.Args[0])
		s.Fns = append(s.Fns, call.Fn)
		if want[i] = call.Args[1].Type(); isSortKey(call.Args[1]) || isCallOf(call.Args[1], builtin.OrderKey) || isKeyedRow(call.Args[1]) {
			keyed.Exprs[i], keyed.Columns[i].Type, s.Plan = call.Args[1], want[i], keyed
		}
		if _, ok := call.Args[1].(*ir.Column); !ok {
			continue
		}
		want[i] = c.Type
	}
	s.Plan, err = k.coerceOutput(s.Plan, want, "subquery")
	return s, err
}

// addSet registers a set-returning call of the select list.
func (k *block) addSet(call *ir.Call) (ir.Expr, error) {
	if !k.setOK {
		if k.clause == clauseFrom {
			return nil, types.Errorf("0A000", "set-returning functions must appear at top level of FROM")
		}
		k.refusedSet = true
		return nil, types.Errorf("0A000", "set-returning functions are not allowed in %s", k.clause)
	}
	if k.inAgg {
		return nil, types.Errorf("0A000", "aggregate function calls cannot contain set-returning function calls")
	}
	i := -1
	if k.clause == clauseOrderBy || k.clause == clauseDistinctOn { // it may mean an item of the select list
		key := ir.Key(call)
		i = slices.IndexFunc(k.sets, func(other ir.Expr) bool { return ir.Key(other) == key })
	}
	if i < 0 {
		i, k.sets = len(k.sets), append(k.sets, call)
	}
	return collator{k}.inherit(&ir.SetRef{Index: i, Typ: call.Typ}, call.Args...), nil
}

// aggCall binds the call of an aggregate, its arguments over the FROM row.
func (k *block) aggCall(f *sql.FuncCall) (ir.AggCall, error) {
	a := ir.AggCall{Star: f.Star, Distinct: f.Distinct}
	saved := k.inAgg
	k.inAgg = f.Over == nil // a window function's arguments may be aggregates
	defer func() { k.inAgg = saved }()
	args, err := k.exprs(aggregateBinder{k}.written(f))
	if err != nil {
		return a, err
	}
	if name, system := bareName(f.Name); system && !f.Distinct {
		padder{k}.arguments(name, args)
	}
	// PostgreSQL infers the types of parameters from WITHIN GROUP, then FILTER, then ORDER BY.
	if f.Within {
		err = k.orderedSet(f, args, &a)
	}
	if err == nil && f.Filter != nil {
		savedClause := k.clause
		k.clause = clauseFilter
		a.Filter, err = k.condition(f.Filter, "FILTER")
		k.clause = savedClause
	}
	if err == nil && !f.Within {
		a.Agg, a.Args, a.Typ, err = k.resolveAggregate(f, args)
	}
	if err != nil {
		return a, err
	}
	if a.Agg.Ordered != f.Within {
		return a, types.Errorf("42809", map[bool]string{
			true:  "WITHIN GROUP is required for ordered-set aggregate %s",
			false: "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP",
		}[a.Agg.Ordered], a.Agg.Name)
	}
	for _, item := range f.OrderBy[len(a.OrderBy):] {
		x, err := k.exprAllowingSet(item.Expr)
		if err != nil {
			return a, err
		}
		key := ir.SortKey{Expr: k.settle(x)}
		if err := sortable(key.Expr.Type()); err != nil {
			return a, err
		}
		if err := orderDirection(item, &key); err != nil {
			return a, err
		}
		sent := k.b.env.Checked && (types.IsRow(key.Expr.Type().OID) || isCallOf(key.Expr, builtin.OrderKey))
		if f.Distinct && !isSortKey(key.Expr) && !sent { // a router has checked what the key is of
			if key.Expr = sameArg(a.Args, key.Expr); key.Expr == nil {
				return a, types.Errorf("42P10", "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list")
			}
		}
		a.OrderBy = append(a.OrderBy, key)
	}
	return a, nil
}

// sameArg finds the argument that an expression of ORDER BY is, before the cast to the
// aggregate's type; nil for none.
func sameArg(args []ir.Expr, e ir.Expr) ir.Expr {
	key := ir.Key(e)
	for _, arg := range args {
		written := arg
		if c, ok := arg.(*ir.Cast); ok && !c.Explicit {
			written = c.Arg
		}
		if ir.Key(arg) == key || ir.Key(written) == key {
			return arg
		}
	}
	return nil
}

// addAggregate registers an aggregate of the block; equal ones share a place.
func (k *block) addAggregate(f *sql.FuncCall) (ir.Expr, error) {
	if x, err := k.outerAggregate(f); x != nil || err != nil {
		return x, err
	}
	a, err := k.aggCall(f)
	switch {
	case err != nil:
		return nil, err
	case !k.clause.aggregates():
		return nil, types.Errorf("42803", "aggregate functions are not allowed in %s", k.clause)
	case k.inAgg:
		return nil, types.Errorf("42803", "aggregate function calls cannot be nested")
	case k.recurs:
		return nil, types.Errorf("42P19", "aggregate functions are not allowed in a recursive query's recursive term")
	}
	return collator{k}.aggregated(a, k.shareAggregate)
}

// shareAggregate gives an aggregate its place in the block.
func (k *block) shareAggregate(a ir.AggCall) ir.Expr {
	key := aggKey(a)
	i, ok := k.aggKeys[key]
	if !ok {
		if k.aggKeys == nil {
			k.aggKeys = make(map[string]int)
		}
		i = len(k.aggs)
		k.aggKeys[key] = i
		k.aggs = append(k.aggs, a)
	}
	return &ir.AggRef{Index: i, Typ: a.Typ}
}

func aggKey(a ir.AggCall) string {
	if u := ir.UserAggregateOf(a.Agg); u != nil { // its support functions have the arguments' collation
		if a.Args = append(slices.Clip(a.Args), u.Step); u.Final != nil {
			a.Args = append(a.Args, u.Final)
		}
	}
	args := append([]ir.Expr{}, a.Args...)
	for _, o := range a.OrderBy {
		args = append(args, o.Expr, &ir.Const{Value: types.Bool(o.Desc), Typ: ir.BoolType}, &ir.Const{Value: types.Bool(o.NullsFirst), Typ: ir.BoolType})
	}
	if a.Filter != nil {
		args = append(args, a.Filter)
	}
	key := ir.Key(&ir.Call{Fn: (*builtin.Func)(nil), Args: args, Typ: a.Typ})
	return aggregateName(&a) + key + strconv.Itoa(len(a.Args)) + boolText(a.Star) + boolText(a.Distinct) + boolText(a.Filter != nil)
}

func boolText(b bool) string {
	if b {
		return "t"
	}
	return "f"
}
