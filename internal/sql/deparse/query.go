package deparse

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// query prints a query. named says that the names of its columns matter to a reader.
func (p *Printer) query(q *sql.Select, named bool) *doc {
	p.depth++
	defer func() { p.depth-- }()
	d := &doc{scoped: true}
	p.with(d, q.With)
	keys := selectKeys{p, q}
	switch {
	case q.SetOp != "":
		nameAsFirst(q)
		p.setOperation(d, q, named)
	case len(q.Values) > 0:
		d.indent(step).text(" VALUES ")
		for i, row := range q.Values {
			d.when(i > 0, ", ").text("(")
			for j, e := range row {
				d.when(j > 0, ",").add(p.target(e, false))
			}
			d.text(")")
		}
	default:
		p.selection(d, keys, named)
	}
	if len(q.OrderBy) > 0 {
		d.clause(" ORDER BY ", 1).list(sortItems(q.OrderBy, keys.ordered))
	}
	p.limit(d, q)
	for _, l := range q.Locking {
		d.clause(" FOR "+strings.ToUpper(l.Strength), 0).when(len(l.Of) > 0, " OF "+joinIdents(l.Of, ", ")).
			when(l.Wait != "", " "+strings.ToUpper(l.Wait))
	}
	return d
}

func (p *Printer) limit(d *doc, q *sql.Select) {
	if q.Offset != nil {
		d.clause(" OFFSET ", 0).add(p.expr(q.Offset))
	}
	switch lit, _ := q.Limit.(*sql.Literal); {
	case q.Limit == nil:
	case q.WithTies:
		d.clause(" FETCH FIRST (", 0).add(p.expr(q.Limit)).text(") ROWS WITH TIES")
	case lit != nil && lit.Kind == 'n':
		d.clause(" LIMIT ALL", 0)
	default:
		d.clause(" LIMIT ", 0).add(p.expr(q.Limit))
	}
}

func (p *Printer) with(d *doc, w *sql.With) {
	if w == nil {
		return
	}
	d.indent(step).text(" WITH ").when(w.Recursive, "RECURSIVE ")
	for _, c := range w.CTEs {
		p.ctes = append(p.ctes, c.Name)
	}
	for i, c := range w.CTEs {
		d.when(i > 0, ", ").text(Ident(c.Name) + columnNames(c.Columns) + " AS ")
		d.when(c.Materialized == "yes", "MATERIALIZED ").when(c.Materialized == "no", "NOT MATERIALIZED ").text("(").line("")
		if q, ok := c.Query.(*sql.Select); ok {
			d.add(p.query(q, true))
		} else {
			d.text(" " + sql.Print(c.Query))
		}
		d.line(")")
		if s := c.Search; s != nil {
			d.text(" SEARCH ").when(s.Breadth, "BREADTH").when(!s.Breadth, "DEPTH")
			d.text(" FIRST BY " + joinIdents(s.Columns, ", ") + " SET " + Ident(s.Sequence))
		}
		if x := c.Cycle; x != nil {
			d.text(" CYCLE " + joinIdents(x.Columns, ", ") + " SET " + Ident(x.Mark))
			if value, other := sql.PrintExpr(x.Value), sql.PrintExpr(x.Default); value != "true" || other != "false" {
				d.text(" TO " + value + " DEFAULT " + other)
			}
			d.text(" USING " + Ident(x.Path))
		}
	}
	d.indent(-step).line("")
}

func columnNames(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "(" + joinIdents(names, ", ") + ")"
}

// hasClauses reports whether an operand of a set operation has clauses that need parentheses.
func hasClauses(q *sql.Select) bool {
	return q.With != nil || len(q.OrderBy) > 0 || len(q.Locking) > 0 || q.Limit != nil || q.Offset != nil
}

func (p *Printer) setOperation(d *doc, q *sql.Select, named bool) {
	if p.operands == nil {
		p.operands = map[*sql.Select]bool{}
	}
	operand := func(x *sql.Select, named bool) {
		p.operands[x] = true
		if x.SetOp != "" && !hasClauses(x) {
			p.setOperation(d, x, named)
		} else {
			d.when(hasClauses(x), "(").add(p.query(x, named)).when(hasClauses(x), ")")
		}
	}
	if l := q.Left; l.SetOp != "" && !hasClauses(l) && (l.SetOp != q.SetOp || l.SetAll != q.SetAll) {
		d.text("(").indent(step).line("")
		operand(l, named)
		d.indent(-step).line(") ")
	} else {
		operand(l, named)
		d.line("")
	}
	d.text(strings.ToUpper(q.SetOp)+" ").when(q.SetAll, "ALL ")
	if r := q.Right; r.SetOp != "" && !hasClauses(r) {
		d.text("(").indent(step).line("")
		operand(r, false)
		d.indent(-step).line(")")
	} else {
		d.line("")
		operand(r, false)
	}
}

// nameAsFirst gives the later operands of a set operation the column names of the first, where
// nothing can refer to their own.
func nameAsFirst(q *sql.Select) {
	first := q
	for first.SetOp != "" {
		first = first.Left
	}
	if slices.ContainsFunc(first.Targets, isStarTarget) {
		return
	}
	var rename func(x *sql.Select)
	rename = func(x *sql.Select) {
		switch {
		case x != q && len(x.OrderBy) > 0, x == first:
		case x.SetOp != "":
			rename(x.Left)
			rename(x.Right)
		case len(x.GroupBy)+len(x.DistinctOn) == 0 && len(x.Targets) == len(first.Targets) && !slices.ContainsFunc(x.Targets, isStarTarget):
			for i, t := range first.Targets {
				x.Targets[i].Alias = targetName(t)
			}
		}
	}
	rename(q)
}

func isStarTarget(t sql.Target) bool { return isStar(t.Expr) }

func targetName(t sql.Target) string { return cmp.Or(t.Alias, sql.TargetName(t.Expr)) }

func (p *Printer) selection(d *doc, keys selectKeys, named bool) {
	q := keys.query
	d.indent(step).text(" SELECT").when(q.Distinct && len(q.DistinctOn) == 0, " DISTINCT")
	if len(q.DistinctOn) > 0 {
		d.text(" DISTINCT ON (")
		for i, e := range q.DistinctOn {
			d.when(i > 0, ", ").add(keys.ordered(e))
		}
		d.text(")")
	}
	for i, target := range p.targets(q, named) {
		if i == 0 {
			d.text(" ").add(target)
		} else {
			d.text(", ").element(target)
		}
	}
	for i, item := range q.From {
		if i == 0 {
			d.clause(" FROM ", 2).add(p.fromItem(item))
		} else {
			d.text(", ").element(p.fromItem(item))
		}
	}
	if q.Where != nil {
		d.clause(" WHERE ", 1).add(p.expr(q.Where))
	}
	for i, e := range q.GroupBy {
		if i == 0 {
			d.clause(" GROUP BY ", 1).when(q.GroupDistinct, "DISTINCT ")
		}
		d.when(i > 0, ", ").add(keys.grouped(e))
	}
	if q.Having != nil {
		d.clause(" HAVING ", 0).add(p.expr(q.Having))
	}
	for i := range q.Windows {
		if i == 0 {
			d.clause(" WINDOW ", 1)
		}
		d.when(i > 0, ", ").text(Ident(q.Windows[i].Name) + " AS ").add(p.window(&q.Windows[i]))
	}
}

func (p *Printer) targets(q *sql.Select, named bool) (out []*doc) {
	for _, t := range q.Targets {
		ref, _ := t.Expr.(*sql.ColumnRef)
		if columns, ok := p.Env.Meanings.Stars[ref]; ok {
			for _, name := range columns {
				out = append(out, newDoc(classAtom, Name(name)))
			}
			continue
		}
		d, name := (&doc{}).add(p.target(t.Expr, !p.operands[q])), targetName(t)
		own := isStar(t.Expr) && t.Alias == "" || ref != nil && !ref.Star && ref.Parts[len(ref.Parts)-1] == name
		out = append(out, d.when(!own && (named || name != "?column?"), " AS "+Ident(name)))
	}
	return out
}

// target prints an item of a select list or of VALUES. Only a constant shows the type that it took,
// which is text if it stands alone: outside VALUES and set operations.
func (p *Printer) target(e sql.Expr, alone bool) *doc {
	if lit, ok := untyped(e); ok {
		if to, ok := p.Env.Meanings.CoercedTo(nil, e); ok {
			return p.constant(lit, types.T(to.OID))
		} else if alone {
			return p.constant(lit, types.T(types.TextOID))
		}
	}
	return p.expr(e)
}

// selectKeys prints the keys of GROUP BY, DISTINCT ON and ORDER BY, where a number or a name can
// stand for an item of the select list.
type selectKeys struct {
	p     *Printer
	query *sql.Select
}

func (k selectKeys) ordered(e sql.Expr) *doc {
	ref, ok := e.(*sql.ColumnRef)
	if !ok || len(ref.Parts) != 1 || ref.Star || k.p.Env.Meanings.Source(ref).Item != "" {
		return k.key(e)
	}
	first := k.query
	for first.SetOp != "" {
		first = first.Left
	}
	i := slices.IndexFunc(first.Targets, func(t sql.Target) bool { return targetName(t) == ref.Parts[0] })
	if i < 0 || slices.ContainsFunc(first.Targets, isStarTarget) {
		return newDoc(classAtom, Name(ref.Parts))
	}
	return k.item(i + 1)
}

func (k selectKeys) grouped(e sql.Expr) *doc {
	switch e := e.(type) {
	case *sql.GroupingSet:
		return k.p.groupingSet(e, k.grouped)
	case *sql.RowExpr:
		if !e.Explicit {
			return k.p.groupingSet(&sql.GroupingSet{Items: e.Fields}, k.grouped)
		}
	case *sql.ColumnRef:
		if n, ok := k.p.Env.Meanings.Groups[e]; ok {
			return k.item(n)
		}
	}
	return k.key(e)
}

func (k selectKeys) key(e sql.Expr) *doc {
	if lit, ok := e.(*sql.Literal); ok && lit.Kind == 'i' {
		n, _ := strconv.Atoi(lit.Text)
		return k.item(n)
	}
	d := k.p.expr(e)
	if c, ok := e.(*sql.Cast); ok && d.class == classAtom { // without its cast it could be read as a number or name of an item
		if t, ok := k.p.Env.Meanings.TypeOf(c); ok && !strings.ContainsAny(d.String(), ".:") {
			d.text("::" + k.p.Names.Type(t))
		}
	}
	return k.p.sortKey(d)
}

// item prints select item n, counted from 1: as its expression if that reads a column by a
// qualified name, so that it cannot be taken for another item, and otherwise as its number.
func (k selectKeys) item(n int) *doc {
	targets := k.query.Targets
	number := newDoc(classAtom, strconv.Itoa(n))
	if n < 1 || n > len(targets) || slices.ContainsFunc(targets, isStarTarget) {
		return number
	}
	e := targets[n-1].Expr
	if _, constant := e.(*sql.Literal); constant || isRow(e) {
		return number
	}
	if ref, ok := e.(*sql.ColumnRef); ok && k.p.Env.Meanings.Source(ref).Item == "" {
		return number
	}
	return k.key(e)
}

func (p *Printer) groupingSet(e *sql.GroupingSet, key func(sql.Expr) *doc) *doc {
	d := newDoc(classAtom, map[string]string{"rollup": "ROLLUP", "cube": "CUBE", "sets": "GROUPING SETS "}[e.Kind]+"(")
	for i, item := range e.Items {
		_, nested := item.(*sql.GroupingSet)
		bracket := e.Kind == "sets" && !nested && !isRow(item)
		d.when(i > 0, ", ").when(bracket, "(").add(key(item)).when(bracket, ")")
	}
	return d.text(")")
}
