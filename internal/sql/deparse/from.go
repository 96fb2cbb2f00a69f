package deparse

import (
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
)

func (p *Printer) fromItem(item sql.TableExpr) *doc {
	d := &doc{}
	switch t := item.(type) {
	case *sql.Table:
		if d.when(t.Only, "ONLY "); slices.Contains(p.ctes, t.Name[len(t.Name)-1]) {
			d.text(Name(t.Name))
		} else {
			d.text(p.Names.Relation(t.Name))
		}
		if a := t.Alias; a != nil && (a.Name != t.Name[len(t.Name)-1] || len(a.Columns) > 0) {
			d.text(alias(a))
		}
		p.sample(d, t.Sample)
	case *sql.Join:
		p.join(d, t)
	case *sql.Derived:
		d.when(t.Lateral, "LATERAL ").text("(").add(p.query(t.Query, true)).text(")" + alias(t.Alias))
	case *sql.FuncTable:
		p.functions(d, t)
	}
	return d
}

func (p *Printer) sample(d *doc, s *sql.Sample) {
	if s == nil {
		return
	}
	d.text(" TABLESAMPLE " + Name(withoutCatalog(s.Method)) + " (").list(p.exprs(s.Args)).text(")")
	if s.Seed != nil {
		d.text(" REPEATABLE (").add(p.expr(s.Seed)).text(")")
	}
}

func alias(a *sql.Alias) string {
	if a == nil {
		return ""
	}
	return " " + Ident(a.Name) + columnNames(a.Columns)
}

func (p *Printer) join(d *doc, j *sql.Join) {
	enclosed := !p.Pretty || j.Alias != nil
	word := " " + strings.ToUpper(j.Kind) + " JOIN "
	if j.Kind == "inner" {
		word = " JOIN "
	}
	using, natural := j.Using, j.Natural
	if columns := p.Env.Meanings.Joins[j]; natural && len(columns) > 0 {
		using, natural = columns, false
	}
	if natural {
		word = " NATURAL" + word
	}
	right, nested := j.Right.(*sql.Join)
	bracket := p.Pretty && nested && right.Alias == nil
	d.when(enclosed, "(").add(p.fromItem(j.Left)).clause(word, halfStep).when(bracket, "(").add(p.fromItem(j.Right)).when(bracket, ")")
	if len(using) > 0 {
		d.text(" USING "+columnNames(using)).when(j.UsingAlias != "", " AS "+Ident(j.UsingAlias))
	} else if j.On != nil {
		d.text(" ON ").when(!p.Pretty, "(").add(p.expr(j.On)).when(!p.Pretty, ")")
	}
	d.when(enclosed, ")").text(alias(j.Alias))
}

func (p *Printer) functions(d *doc, t *sql.FuncTable) {
	d.when(t.Lateral, "LATERAL ").when(t.Rows, "ROWS FROM(")
	for i, f := range t.Funcs {
		d.when(i > 0, ", ")
		if c, ok := f.(*sql.Cast); ok { // FROM takes only what looks like a call
			d.text("CAST(").add(p.expr(c.Arg)).text(" AS " + p.typeName(c.Type) + ")")
		} else if call, ok := f.(*sql.FuncCall); ok {
			d.add(p.plainCall(call))
		} else {
			d.add(p.expr(f))
		}
	}
	d.when(t.Rows, ")").when(t.Ordinality, " WITH ORDINALITY")
	if len(t.Columns) == 0 {
		d.text(alias(t.Alias))
		return
	}
	if t.Alias != nil {
		d.text(" " + Ident(t.Alias.Name))
	} else {
		d.text(" AS ")
	}
	d.text("(")
	for i, c := range t.Columns {
		d.when(i > 0, ", ").text(Ident(c.Name) + " " + p.typeName(c.Type))
	}
	d.text(")")
}

func (p *Printer) typeName(name sql.TypeName) string {
	if t, err := binder.ResolveType(name, p.Env.Catalog, p.Env.SearchPath); err == nil {
		return p.Names.Type(t)
	}
	return p.Names.StoredType(name)
}
