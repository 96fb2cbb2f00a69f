package deparse

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/types"
)

func operatorName(schema, name string) string {
	if schema == "" || schema == "pg_catalog" {
		return name
	}
	return "OPERATOR(" + Ident(schema) + "." + name + ")"
}

func (p *Printer) operator(e *sql.Op) *doc {
	name := operatorName(e.Schema, e.Name)
	if e.Left == nil {
		return p.enclosed(p.operand(newDoc(classOperator, name+" "), p.arg(e, e.Right)))
	}
	return p.compare(e, name, e.Left, e.Right)
}

func (p *Printer) binary(name string, left, right *doc) *doc {
	d := p.operand(&doc{class: classOperator, op: name}, left).text(" " + name + " ")
	return p.enclosed(p.operand(d, right))
}

// compare prints an operator that parent applies. Rows are equal or unequal field by field.
func (p *Printer) compare(parent sql.Expr, name string, left, right sql.Expr) *doc {
	l, r := rowFields(left), rowFields(right)
	if len(l) > 1 && len(l) == len(r) && name != "=" && name != "<>" {
		row := func(fields []sql.Expr) *doc { return newDoc(classAtom, "ROW(").list(p.args(parent, fields)).text(")") }
		return newDoc(classOther, "(").add(row(l)).text(" " + name + " ").add(row(r)).text(")")
	}
	if len(l) == 0 || len(l) != len(r) || name != "=" && name != "<>" || slices.ContainsFunc(slices.Concat(l, r), isRow) {
		return p.binary(name, p.arg(parent, left), p.arg(parent, right))
	}
	parts := make([]*doc, len(l))
	for i := range l {
		parts[i] = p.binary(name, p.arg(parent, l[i]), p.arg(parent, r[i]))
	}
	if name == "=" {
		return p.chain(classAnd, parts)
	}
	return p.chain(classOr, parts)
}

func rowFields(e sql.Expr) []sql.Expr {
	if row, ok := e.(*sql.RowExpr); ok && !slices.ContainsFunc(row.Fields, isStar) {
		return row.Fields
	}
	return nil
}

func isRow(e sql.Expr) bool {
	_, ok := e.(*sql.RowExpr)
	return ok
}

func isStar(e sql.Expr) bool {
	ref, _ := e.(*sql.ColumnRef)
	field, _ := e.(*sql.Field)
	return ref != nil && ref.Star || field != nil && field.Star
}

// between prints the comparisons that BETWEEN stands for.
func (p *Printer) between(e *sql.Between) *doc {
	schema := p.Names.OperatorSchema(e)
	low, high, within, either := operatorName(schema, ">="), operatorName(schema, "<="), classAnd, classOr
	if e.Not {
		low, high, within, either = operatorName(schema, "<"), operatorName(schema, ">"), classOr, classAnd
	}
	d := p.chain(within, []*doc{p.compare(e, low, e.Arg, e.Low), p.compare(e, high, e.Arg, e.High)})
	if !e.Symmetric {
		return d
	}
	return p.chain(either, []*doc{d, p.chain(within, []*doc{p.compare(e, low, e.Arg, e.High), p.compare(e, high, e.Arg, e.Low)})})
}

// in prints a list as one comparison with an array of the items that read no column, and one
// comparison for each other item.
func (p *Printer) in(e *sql.In) *doc {
	schema := p.Names.OperatorSchema(e)
	if e.Query != nil {
		d := p.quantified(e, e.Left, operatorName(schema, "="), false, e.Query)
		if e.Not {
			return p.negated(d)
		}
		return d
	}
	name, joined := operatorName(schema, "="), classOr
	if e.Not {
		name, joined = operatorName(schema, "<>"), classAnd
	}
	var d *doc
	listed, single := p.Env.Meanings.Listed(e)
	if listed != nil {
		d = p.overArray(name, e.Not, p.coerced(e.Left, listed.Left), p.listArray(listed))
	}
	for _, item := range single {
		if next := p.compare(e, name, e.Left, item); d == nil {
			d = next
		} else {
			d = p.chain(joined, []*doc{d, next})
		}
	}
	return d
}

func (p *Printer) listArray(l *binder.ListArray) *doc {
	parts := make([]*doc, len(l.Items))
	for i, item := range l.Items {
		parts[i] = p.coerced(item, types.ElemOf(l.Array))
	}
	d := newDoc(classAtom, "ARRAY[").list(parts).text("]")
	if l.Compared != l.Array {
		return p.converted(d, types.T(l.Array), types.T(l.Compared))
	}
	return d
}

func (p *Printer) overArray(name string, all bool, left, array *doc) *doc {
	d := p.operand(&doc{class: classOther}, left).text(" " + name + quantifier(all) + "(")
	return p.enclosed(p.operand(d, array).text(")"))
}

func quantifier(all bool) string {
	if all {
		return " ALL "
	}
	return " ANY "
}

func (p *Printer) anyAll(e *sql.AnyAll) *doc {
	name := operatorName(e.Schema, e.Op)
	if e.Query != nil {
		return p.quantified(e, e.Left, name, e.All, e.Query)
	}
	array := p.arg(e, e.Array)
	if array.scalar { // bare, it would be read as the rows to compare with
		if t, ok := p.Env.Meanings.TypeOf(e.Array); ok {
			array = (&doc{class: classAtom}).add(array).text("::" + p.Names.Type(t))
		} else {
			array = newDoc(classCall, "COALESCE(").add(array).text(")")
		}
	}
	return p.overArray(name, e.All, p.arg(e, e.Left), array)
}

// quantified prints a comparison with the rows of a subquery.
func (p *Printer) quantified(parent, left sql.Expr, name string, all bool, q *sql.Select) *doc {
	d := newDoc(classTest, "(")
	if fields := rowFields(left); len(fields) > 1 {
		d.text("(").list(p.args(parent, fields)).text(")")
	} else if operand := p.arg(parent, left); operand.class == classOperator && p.Pretty && arithmetic(operand.op) == 0 {
		d.text("(").add(operand).text(")")
	} else if operand.class == classOperator {
		d.add(operand)
	} else {
		p.operand(d, operand)
	}
	if name == "=" && !all {
		d.text(" IN ")
	} else {
		d.text(" " + name + quantifier(all))
	}
	return d.text("(").add(p.query(q, false)).text("))")
}
