package binder

import (
	"slices"
	"strconv"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// SEARCH and CYCLE of a recursive query mean, as in PostgreSQL, columns that each round computes
// from the last one's. They stand behind the query's own, under names that no star gives and no
// user writes; a query around the recursion shows them under the names that were asked for:
//
//	first:      SELECT a, b, ARRAY[ROW(a)] FROM (first term) AS t(a, b)
//	recursive:  SELECT a, b, path || ARRAY[ROW(a)] FROM (recursive term, path) AS t(a, b, path)
//
// There a and b are names by position, since the query's own may be alike.

const (
	traceOrder = "*order*" // of depth first: the rows from the root; of breadth first: the depth
	traceMark  = "*mark*"
	tracePath  = "*path*"
)

// tracedCTE binds a recursive query with SEARCH or CYCLE.
func (k *block) tracedCTE(cte *ir.CTE, c sql.CTE) error {
	q, err := traceable(c)
	if err != nil {
		return err
	}
	first, err := k.inner().query(sql.Clone(q.Left), true)
	if err != nil {
		return err
	}
	cols, err := cteColumns(c, first.Cols())
	if err != nil {
		return err
	}
	t := tracer{c: c}
	for _, col := range cols {
		t.names = append(t.names, col.Name)
	}
	if err := t.check(q.Right); err != nil {
		return err
	}
	union, err := t.union(q)
	if err != nil {
		return err
	}
	inner := &ir.CTE{Name: c.Name}
	ir.CTENotesOf(inner).Internal = len(t.traces())
	if err := k.recursiveCTE(inner, sql.CTE{Name: c.Name, Columns: append(slices.Clone(t.names), t.traces()...)}, union); err != nil {
		return err
	}
	around := k.inner()
	around.ctes = &cteScope{up: k.ctes, cte: inner}
	body, err := around.query(t.shown(), true)
	if err != nil {
		return err
	}
	cte.Plan, cte.Columns = &ir.With{CTEs: []*ir.CTE{inner}, Body: body}, body.Cols()
	return nil
}

// traceable gives the union of a recursive query, if rows can be traced through it.
func traceable(c sql.CTE) (*sql.Select, error) {
	q, ok := c.Query.(*sql.Select)
	if !ok || !mentions(q, c.Name) || q.SetOp != "union" {
		return nil, errorAt(types.Errorf("42601", "WITH query is not recursive"), c.At)
	}
	if q.Left.SetOp != "" {
		return nil, types.Errorf("0A000", "with a SEARCH or CYCLE clause, the left side of the UNION must be a SELECT")
	}
	if q.Right.SetOp != "" {
		return nil, types.Errorf("42601", "with a SEARCH or CYCLE clause, the right side of the UNION must be a SELECT")
	}
	return q, nil
}

// tracer writes the queries of a traced recursion.
type tracer struct {
	c     sql.CTE
	names []string // of the query's own columns
}

// traces are the names of the columns that are added.
func (t *tracer) traces() (out []string) {
	if t.c.Search != nil {
		out = append(out, traceOrder)
	}
	if t.c.Cycle != nil {
		out = append(out, traceMark, tracePath)
	}
	return out
}

// check holds that the clauses name columns that there are, and new ones that there are not; again
// is the term that reads the query's columns and the new ones.
func (t *tracer) check(again *sql.Select) error {
	search, cycle := t.c.Search, t.c.Cycle
	type column struct {
		what, name string
		at         sql.At
	}
	var added []column
	if search != nil {
		if err := t.known("search", search.Columns, search.At); err != nil {
			return err
		}
		added = append(added, column{"search sequence", search.Sequence, search.At})
	}
	if cycle != nil {
		if err := t.known("cycle", cycle.Columns, cycle.At); err != nil {
			return err
		}
		added = append(added, column{"cycle mark", cycle.Mark, cycle.At}, column{"cycle path", cycle.Path, cycle.At})
	}
	for _, c := range added {
		if slices.Contains(t.names, c.name) && t.reads(again, c.name) {
			return types.Errorf("42702", "column reference %q is ambiguous", c.name)
		}
	}
	for _, c := range added {
		if slices.Contains(t.names, c.name) {
			return errorAt(types.Errorf("42601", "%s column name %q already used in WITH query column list", c.what, c.name), c.at)
		}
	}
	for i := len(added) - 1; i > 0; i-- { // the cycle's own two come first
		for _, c := range slices.Backward(added[:i]) {
			if c.name == added[i].name {
				return errorAt(types.Errorf("42601", "%s column name and %s column name are the same", c.what, added[i].what), cycle.At)
			}
		}
	}
	return nil
}

// reads tells whether a term names a column of the recursive query.
func (t *tracer) reads(q *sql.Select, name string) (found bool) {
	here := []string{t.c.Name}
	for _, item := range q.From {
		here = append(here, t.reference(item))
	}
	sql.Inspect(q, func(n any) bool {
		if c, ok := n.(*sql.ColumnRef); ok && !c.Star {
			last := len(c.Parts) - 1
			found = found || c.Parts[last] == name && (last == 0 || slices.Contains(here, c.Parts[last-1]))
		}
		return !found
	})
	return found
}

func (t *tracer) known(what string, columns []string, at sql.At) error {
	for i, name := range columns {
		if !slices.Contains(t.names, name) {
			return errorAt(types.Errorf("42601", "%s column %q not in WITH query column list", what, name), at)
		}
		if slices.Contains(columns[:i], name) {
			return errorAt(types.Errorf("42701", "%s column %q specified more than once", what, name), at)
		}
	}
	return nil
}

// union puts the traces into both terms.
func (t *tracer) union(q *sql.Select) (*sql.Select, error) {
	out := *q
	out.Left = t.term(sql.Clone(q.Left), t.own(), t.begin())
	right := sql.Clone(q.Right)
	alias := ""
	for _, item := range right.From {
		alias = max(alias, t.reference(item))
	}
	if alias == "" {
		return nil, types.Errorf("0A000", "with a SEARCH or CYCLE clause, the recursive reference to WITH query %q must be at the top level of its right-hand SELECT", t.c.Name)
	}
	t.rename(right, alias)
	for _, name := range t.traces() {
		right.Targets = append(right.Targets, sql.Target{Expr: &sql.ColumnRef{Parts: sql.Name{alias, name}, At: -1}})
	}
	out.Right = t.term(right, append(t.own(), t.traces()...), t.goOn())
	if cycle := t.c.Cycle; cycle != nil { // a circle that was closed is not gone round again
		out.Right.Where = &sql.Op{Name: "<>", Left: column(traceMark), Right: cycle.Value, At: -1}
	}
	return &out, nil
}

// rename has the recursive term, which calls the recursion alias, read the traces by the names that
// the user gives them.
func (t *tracer) rename(term *sql.Select, alias string) {
	traces := make(map[string]string)
	if s := t.c.Search; s != nil && !s.Breadth {
		traces[s.Sequence] = traceOrder
	}
	if y := t.c.Cycle; y != nil {
		traces[y.Mark], traces[y.Path] = traceMark, tracePath
	}
	var within func(q *sql.Select, inner bool)
	within = func(q *sql.Select, inner bool) { // where a bare name may be one of the subquery's own
		sql.Inspect(q, func(n any) bool {
			switch n := n.(type) {
			case *sql.Select:
				if n != q && len(n.From) > 0 {
					within(n, true)
					return false
				}
			case *sql.ColumnRef:
				trace := ""
				if !n.Star {
					trace = traces[n.Parts[len(n.Parts)-1]]
				}
				if trace != "" && (len(n.Parts) == 1 && !inner || len(n.Parts) > 1 && n.Parts[len(n.Parts)-2] == alias) {
					n.Parts = sql.Name{alias, trace}
				}
			}
			return true
		})
	}
	within(term, false)
}

// reference finds the name that a term gives to the recursion itself, "" if the item is
// something else.
func (t *tracer) reference(item sql.TableExpr) string {
	switch x := item.(type) {
	case *sql.Join:
		name := max(t.reference(x.Left), t.reference(x.Right))
		if name != "" && x.Alias != nil {
			return x.Alias.Name
		}
		return name
	case *sql.Table:
		if len(x.Name) == 1 && x.Name[0] == t.c.Name {
			if x.Alias != nil {
				return x.Alias.Name
			}
			return x.Name[0]
		}
	}
	return ""
}

// term is SELECT own columns, traces FROM (q) AS t(columns).
func (t *tracer) term(q *sql.Select, columns []string, traces []sql.Expr) *sql.Select {
	out := &sql.Select{From: []sql.TableExpr{&sql.Derived{Query: q, Alias: &sql.Alias{Name: "*term*", Columns: columns}}}, At: -1}
	for _, name := range t.own() {
		out.Targets = append(out.Targets, sql.Target{Expr: column(name)})
	}
	for _, x := range traces {
		out.Targets = append(out.Targets, sql.Target{Expr: x})
	}
	return out
}

// begin gives the traces of the first rows.
func (t *tracer) begin() (out []sql.Expr) {
	if s := t.c.Search; s != nil && s.Breadth {
		out = append(out, &sql.Literal{Kind: 'i', Text: "0", At: -1})
	} else if s != nil {
		out = append(out, t.pathOf(s.Columns))
	}
	if y := t.c.Cycle; y != nil { // CASE, so that both marks have one type
		never := &sql.Literal{Kind: 'b', Text: "false", At: -1}
		out = append(out, marked(never, y), t.pathOf(y.Columns))
	}
	return out
}

// goOn gives the traces of rows that come from others.
func (t *tracer) goOn() (out []sql.Expr) {
	if s := t.c.Search; s != nil && s.Breadth {
		out = append(out, &sql.Op{Name: "+", Left: column(traceOrder), Right: &sql.Literal{Kind: 'i', Text: "1", At: -1}, At: -1})
	} else if s != nil {
		out = append(out, &sql.Op{Name: "||", Left: column(traceOrder), Right: t.pathOf(s.Columns), At: -1})
	}
	if y := t.c.Cycle; y != nil {
		seen := &sql.AnyAll{Op: "=", Left: t.rowOf(y.Columns), Array: column(tracePath), At: -1}
		out = append(out, marked(seen, y), &sql.Op{Name: "||", Left: column(tracePath), Right: t.pathOf(y.Columns), At: -1})
	}
	return out
}

// shown reads the recursion and names the traces as the user does.
func (t *tracer) shown() *sql.Select {
	own := t.own()
	from := &sql.Table{Name: sql.Name{t.c.Name}, Alias: &sql.Alias{Name: t.c.Name, Columns: own}, At: -1}
	out := &sql.Select{From: []sql.TableExpr{from}, At: -1}
	add := func(e sql.Expr, name string) { out.Targets = append(out.Targets, sql.Target{Expr: e, Alias: name}) }
	for i, name := range t.names {
		add(column(own[i]), name)
	}
	trace := func(name string) sql.Expr { return &sql.ColumnRef{Parts: sql.Name{t.c.Name, name}, At: -1} }
	if s := t.c.Search; s != nil && s.Breadth {
		row := t.rowOf(s.Columns)
		row.Fields = slices.Insert(row.Fields, 0, trace(traceOrder))
		add(row, s.Sequence)
	} else if s != nil {
		add(trace(traceOrder), s.Sequence)
	}
	if y := t.c.Cycle; y != nil {
		add(trace(traceMark), y.Mark)
		add(trace(tracePath), y.Path)
	}
	return out
}

func column(name string) sql.Expr { return &sql.ColumnRef{Parts: sql.Name{name}, At: -1} }

// own are the names by position of the query's own columns.
func (t *tracer) own() []string {
	out := make([]string, len(t.names))
	for i := range out {
		out[i] = positionName(i)
	}
	return out
}

func positionName(i int) string { return "*" + strconv.Itoa(i+1) + "*" }

func (t *tracer) rowOf(columns []string) *sql.RowExpr {
	row := &sql.RowExpr{Explicit: true, At: -1}
	for _, name := range columns {
		row.Fields = append(row.Fields, column(positionName(slices.Index(t.names, name))))
	}
	return row
}

// pathOf is a path of one row.
func (t *tracer) pathOf(columns []string) sql.Expr {
	return &sql.ArrayExpr{Elems: []sql.Expr{t.rowOf(columns)}, At: -1}
}

func marked(when sql.Expr, y *sql.Cycle) sql.Expr {
	return &sql.Case{Whens: []sql.When{{Cond: when, Result: sql.Clone(y.Value)}}, Else: sql.Clone(y.Default), At: -1}
}
