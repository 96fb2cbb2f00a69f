package deparse

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

func (p *Printer) exprs(list []sql.Expr) []*doc {
	out := make([]*doc, len(list))
	for i, e := range list {
		out[i] = p.expr(e)
	}
	return out
}

// expr prints an expression without the cast that its parent may give it.
func (p *Printer) expr(e sql.Expr) *doc {
	switch e := e.(type) {
	case *sql.Literal:
		return p.literal(e)
	case *sql.ColumnRef:
		return p.column(e)
	case *sql.Cast:
		return p.cast(e)
	case *sql.FuncCall:
		return p.call(e)
	case *sql.Op:
		return p.operator(e)
	case *sql.And:
		return p.chain(classAnd, p.conditions(e, e.Args))
	case *sql.Or:
		return p.chain(classOr, p.conditions(e, e.Args))
	case *sql.Not:
		return p.negated(p.quietArg(e, e.Arg))
	case *sql.IsNull:
		return p.test(p.arg(e, e.Arg), e.Not, "NULL")
	case *sql.BoolTest:
		return p.test(p.quietArg(e, e.Arg), e.Not, strings.ToUpper(e.Test))
	case *sql.IsDistinct:
		return p.distinct(e)
	case *sql.In:
		return p.in(e)
	case *sql.Between:
		return p.between(e)
	case *sql.AnyAll:
		return p.anyAll(e)
	case *sql.Subquery:
		return p.subquery(e)
	case *sql.Case:
		return p.caseExpr(e)
	case *sql.Collate:
		return p.enclosed(p.operand(&doc{class: classOther}, p.quietCollated(e)).text(" COLLATE " + p.Names.Collation(e.Name)))
	}
	return p.constructor(e)
}

// quietCollated prints the operand of COLLATE. A string there has no type of its own.
func (p *Printer) quietCollated(e *sql.Collate) *doc {
	if lit, ok := untyped(e.Arg); ok {
		return p.constant(lit, types.T(types.TextOID))
	}
	return p.expr(e.Arg)
}

func withoutCatalog(name sql.Name) sql.Name {
	if len(name) == 2 && name[0] == "pg_catalog" {
		return name[1:]
	}
	return name
}

// constructor prints what has brackets of its own, and access to the parts of a value.
func (p *Printer) constructor(e sql.Expr) *doc {
	call := func(word string, args ...sql.Expr) *doc {
		return newDoc(classCall, word+"(").list(p.args(e, args)).text(")")
	}
	switch e := e.(type) {
	case *sql.Coalesce:
		return call("COALESCE", e.Args...)
	case *sql.MinMax:
		if e.Least {
			return call("LEAST", e.Args...)
		}
		return call("GREATEST", e.Args...)
	case *sql.NullIf:
		return call("NULLIF", e.Left, e.Right)
	case *sql.GroupingCall:
		return call("GROUPING", e.Args...)
	case *sql.GroupingSet:
		return p.groupingSet(e, p.expr)
	case *sql.ArrayExpr:
		return newDoc(classAtom, "ARRAY[").list(p.args(e, e.Elems)).text("]")
	case *sql.RowExpr:
		return newDoc(classAtom, "ROW(").list(p.exprs(e.Fields)).text(")")
	case *sql.Subscript:
		return p.subscript(e)
	case *sql.Field:
		d := newDoc(classAtom, "(").add(p.expr(e.Arg)).text(").")
		if e.Star {
			return d.text("*")
		}
		return d.text(Ident(e.Name))
	case *sql.CurrentValue:
		return newDoc(classCall, sql.PrintExpr(e))
	}
	return newDoc(classAtom, sql.PrintExpr(e))
}

// column prints a reference: in a query with its FROM item, if that name finds it.
func (p *Printer) column(e *sql.ColumnRef) *doc {
	name, item := e.Parts, p.Env.Meanings.Source(e).Item
	switch {
	case e.Star:
		return newDoc(classAtom, Name(name)).when(len(name) > 0, ".").text("*")
	case p.depth == 0 && p.Row == Value:
		return newDoc(classAtom, "VALUE")
	case item == "":
	case p.depth == 0 && p.Row == Bare:
		name = name[len(name)-1:]
	case p.depth > 0:
		name = sql.Name{item, name[len(name)-1]}
	}
	return newDoc(classAtom, Name(name))
}

func (p *Printer) conditions(parent sql.Expr, list []sql.Expr) []*doc {
	out := make([]*doc, len(list))
	for i, e := range list {
		out[i] = p.quietArg(parent, e)
	}
	return out
}

// chain joins conditions by AND or OR.
func (p *Printer) chain(c class, parts []*doc) *doc {
	if len(parts) == 1 {
		return parts[0]
	}
	word := " AND "
	if c == classOr {
		word = " OR "
	}
	d := &doc{class: c}
	for i, part := range parts {
		p.operand(d.when(i > 0, word), part)
	}
	return p.enclosed(d)
}

func (p *Printer) negated(d *doc) *doc { return p.enclosed(p.operand(newDoc(classNot, "NOT "), d)) }

func (p *Printer) test(operand *doc, not bool, word string) *doc {
	return p.enclosed(p.operand(&doc{class: classTest}, operand).text(" IS ").when(not, "NOT ").text(word))
}

func (p *Printer) distinct(e *sql.IsDistinct) *doc {
	d := p.operand(&doc{class: classTest}, p.arg(e, e.Left)).text(" IS DISTINCT FROM ")
	if d = p.enclosed(p.operand(d, p.arg(e, e.Right))); e.Not {
		return p.negated(d)
	}
	return d
}

func (p *Printer) caseExpr(e *sql.Case) *doc {
	d := (&doc{class: classAtom}).line("CASE").indent(halfStep)
	if e.Arg != nil {
		d.text(" ").add(p.expr(e.Arg))
	}
	for _, w := range e.Whens {
		d.line("WHEN ").add(p.quietArg(e, w.Cond)).text(" THEN ").add(p.arg(e, w.Result))
	}
	if t, ok := p.Env.Meanings.TypeOf(e); e.Else != nil {
		d.line("ELSE ").add(p.arg(e, e.Else))
	} else if ok && isConcrete(t.OID) {
		d.line("ELSE NULL::" + p.Names.Type(types.T(t.OID)))
	}
	return d.indent(-halfStep).line("END")
}

func (p *Printer) subscript(e *sql.Subscript) *doc {
	_, column := e.Arg.(*sql.ColumnRef)
	_, field := e.Arg.(*sql.Field)
	bracket := !column && !field && !e.Chained
	d := (&doc{class: classAtom}).when(bracket, "(").add(p.expr(e.Arg)).when(bracket, ")").text("[")
	if e.Low != nil {
		d.add(p.quietArg(e, e.Low))
	}
	if d.when(e.Slice, ":"); e.High != nil {
		d.add(p.quietArg(e, e.High))
	}
	return d.text("]")
}

func (p *Printer) subquery(e *sql.Subquery) *doc {
	query := p.query(e.Query, false)
	switch e.Kind {
	case 'a':
		return newDoc(classTest, "ARRAY(").add(query).text(")")
	case 'e':
		return newDoc(classTest, "(EXISTS (").add(query).text("))")
	}
	return (&doc{class: classTest, scalar: true}).text("(").add(query).text(")")
}
