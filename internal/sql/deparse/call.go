package deparse

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

func (p *Printer) call(e *sql.FuncCall) *doc {
	if d := p.standardSyntax(e); d != nil {
		return d
	}
	return p.plainCall(e)
}

func (p *Printer) plainCall(e *sql.FuncCall) *doc {
	args := p.exprs
	if p.Env.Meanings.Calls[e] != nil { // otherwise a cast in function notation, or unknown
		args = func(list []sql.Expr) []*doc { return p.args(e, list) }
	}
	d := newDoc(classCall, p.Names.Function(e)+"(").when(e.Distinct, "DISTINCT ").when(e.Star, "*")
	for i, arg := range args(e.Args) {
		d.when(i > 0, ", ").when(e.Variadic && i == len(e.Args)-1, "VARIADIC ")
		if e.ArgNames != nil && e.ArgNames[i] != "" {
			d.text(Ident(e.ArgNames[i]) + " => ")
		}
		d.add(arg)
	}
	key := func(x sql.Expr) *doc { return p.sortKey(p.expr(x)) }
	if e.Within {
		d.text(") WITHIN GROUP (ORDER BY ").list(sortItems(e.OrderBy, func(x sql.Expr) *doc { return p.sortKey(args([]sql.Expr{x})[0]) }))
	} else if len(e.OrderBy) > 0 {
		d.text(" ORDER BY ").list(sortItems(e.OrderBy, key))
	}
	if d.text(")"); e.Filter != nil {
		d.text(" FILTER (WHERE ").add(p.expr(e.Filter)).text(")")
	}
	switch {
	case e.Over == nil:
	case e.Over.Ref:
		d.text(" OVER " + Ident(e.Over.Name))
	default:
		d.text(" OVER ").add(p.window(e.Over))
	}
	return d
}

// standardSyntax prints the functions that SQL writes with keywords, and returns nil for any other.
// The parser turns that syntax into calls with the schema pg_catalog.
func (p *Printer) standardSyntax(e *sql.FuncCall) *doc {
	if len(e.Name) != 2 || e.Name[0] != "pg_catalog" || e.ArgNames != nil || e.Variadic || len(e.Args) == 0 {
		return nil
	}
	arg := func(i int) *doc { return p.quietArg(e, e.Args[i]) }
	words := func(first string, between ...string) *doc {
		d := newDoc(classCall, first).add(arg(0))
		for i := range e.Args[1:] {
			d.text(between[i]).add(arg(i + 1))
		}
		return d.text(")")
	}
	switch name, n := e.Name[1], len(e.Args); {
	case name == "timezone" && n == 2:
		return p.operand(p.operand(newDoc(classCall, "("), arg(1)).text(" AT TIME ZONE "), arg(0)).text(")")
	case name == "extract" && n == 2:
		if field, ok := e.Args[0].(*sql.Literal); ok && field.Kind == 's' && sql.QuoteIdent(field.Text) == field.Text {
			return newDoc(classCall, "EXTRACT("+field.Text+" FROM ").add(arg(1)).text(")")
		}
	case name == "position" && n == 2:
		return newDoc(classCall, "POSITION((").add(arg(1)).text(") IN (").add(arg(0)).text("))")
	case name == "overlaps" && n == 4:
		return words("((", ", ", ") OVERLAPS (", ", ").text(")")
	case name == "overlay" && (n == 3 || n == 4):
		return words("OVERLAY(", " PLACING ", " FROM ", " FOR ")
	case name == "substring" && n == 3 && p.takesText(e, 2):
		return words("SUBSTRING(", " SIMILAR ", " ESCAPE ")
	case name == "substring" && (n == 2 || n == 3):
		return words("SUBSTRING(", " FROM ", " FOR ")
	case trimSides[name] != "" && n <= 2:
		d := newDoc(classCall, "TRIM("+trimSides[name])
		if n == 2 {
			d.text(" ").add(arg(1))
		}
		return d.text(" FROM ").add(arg(0)).text(")")
	}
	return nil
}

var trimSides = map[string]string{"btrim": "BOTH", "ltrim": "LEADING", "rtrim": "TRAILING"}

func (p *Printer) takesText(e *sql.FuncCall, i int) bool {
	fn := p.Env.Meanings.Calls[e]
	return fn != nil && fn.Args[i] == types.TextOID
}

// sortKey puts a key of ORDER BY or GROUP BY in parentheses where PostgreSQL does.
func (p *Printer) sortKey(d *doc) *doc {
	if d.class == classAtom || !p.Pretty && d.class != classCall && d.class != classCast {
		return d
	}
	return newDoc(classAtom, "(").add(d).text(")")
}

func sortItems(items []sql.SortItem, key func(sql.Expr) *doc) []*doc {
	out := make([]*doc, len(items))
	for i, s := range items {
		out[i] = (&doc{}).add(key(s.Expr)).when(s.Desc, " DESC").when(s.Using != "", " USING "+s.Using).
			when(s.NullsFirst && !s.Desc, " NULLS FIRST").when(s.NullsLast && (s.Desc || s.Using != ""), " NULLS LAST")
	}
	return out
}

func (p *Printer) window(w *sql.Window) *doc {
	d, key := newDoc(classAtom, "("), func(x sql.Expr) *doc { return p.sortKey(p.expr(x)) }
	part := func(word string) *doc { return d.when(len(d.items) > 1, " ").text(word) }
	if w.Base != "" {
		part(Ident(w.Base))
	}
	for i, x := range w.PartitionBy {
		if i == 0 {
			part("PARTITION BY ")
		}
		d.when(i > 0, ", ").add(key(x))
	}
	if len(w.OrderBy) > 0 {
		part("ORDER BY ").list(sortItems(w.OrderBy, key))
	}
	if f := w.Frame; f != nil {
		part(strings.ToUpper(f.Mode)+" BETWEEN ").add(p.frameEnd(f.Start, f.StartExpr)).text(" AND ").add(p.frameEnd(f.End, f.EndExpr)).
			when(f.Exclude != "", " EXCLUDE "+strings.ToUpper(f.Exclude))
	}
	return d.text(")")
}

func (p *Printer) frameEnd(end string, offset sql.Expr) *doc {
	if direction, ok := strings.CutPrefix(end, "offset "); ok {
		return p.operand(&doc{}, p.quietArg(nil, offset)).text(" " + strings.ToUpper(direction))
	}
	return newDoc(classAtom, strings.ToUpper(end))
}
