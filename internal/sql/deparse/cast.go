package deparse

import (
	"regexp"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// arg prints an operand of parent with the implicit cast that the binder gave it.
func (p *Printer) arg(parent, e sql.Expr) *doc {
	to, ok := p.Env.Meanings.CoercedTo(parent, e)
	if !ok {
		return p.expr(e)
	}
	return p.coerced(e, to.OID)
}

func (p *Printer) args(parent sql.Expr, list []sql.Expr) []*doc {
	out := make([]*doc, len(list))
	for i, e := range list {
		out[i] = p.arg(parent, e)
	}
	return out
}

// quietArg is arg for the places where PostgreSQL does not show an implicit cast.
func (p *Printer) quietArg(parent, e sql.Expr) *doc {
	d := p.arg(parent, e)
	if d.silent {
		return d.inner
	}
	return d
}

// coerced prints e after an implicit cast.
func (p *Printer) coerced(e sql.Expr, to types.OID) *doc {
	if !isConcrete(to) {
		return p.expr(e)
	}
	if lit, ok := untyped(e); ok {
		return p.constant(lit, types.T(to))
	}
	from, ok := p.Env.Meanings.TypeOf(e)
	if !ok || from.OID == to && !p.isDomain(e) || !isConcrete(from.OID) {
		return p.expr(e)
	}
	d := p.converted(p.expr(e), from, types.T(to))
	d.silent = true
	return d
}

// isDomain reports whether e is a column of a domain. The binder gives it the base type.
func (p *Printer) isDomain(e sql.Expr) bool {
	ref, ok := e.(*sql.ColumnRef)
	if !ok {
		return false
	}
	col := p.Env.Meanings.Source(ref).Col
	rel, ok := p.Env.Catalog.ByOID(col.Table)
	return ok && col.Num > 0 && int(col.Num) <= len(rel.Columns) && rel.Columns[col.Num-1].Domain != 0 && p.Row != Value
}

// isConcrete reports whether a cast to a type says anything: it is not a pseudo-type.
func isConcrete(oid types.OID) bool {
	info := types.Lookup(oid)
	return info != nil && info.Category != 'P' && info.Category != 'X' && !builtin.IsPolymorphic(oid)
}

func untyped(e sql.Expr) (*sql.Literal, bool) {
	lit, ok := e.(*sql.Literal)
	return lit, ok && (lit.Kind == 's' || lit.Kind == 'n')
}

// converted prints a cast of an operand that is printed already.
func (p *Printer) converted(operand *doc, from, to types.Type) *doc {
	c := classCast
	if to.Mod < 0 && (isString(from.OID) || isString(to.OID) || types.IsArray(to.OID)) {
		c = classRelabel
	}
	return p.castTo(operand, c, p.Names.Type(to))
}

func isString(oid types.OID) bool { return oid == types.TextOID || oid == types.VarcharOID }

func (p *Printer) castTo(operand *doc, c class, name string) *doc {
	d := &doc{class: c, inner: operand}
	return p.operand(d.when(!p.Pretty, "("), operand).when(!p.Pretty, ")").text("::" + name)
}

// cast prints a cast as written, unless it changes nothing.
func (p *Printer) cast(e *sql.Cast) *doc {
	to, err := binder.ResolveType(e.Type, p.Env.Catalog, p.Env.SearchPath)
	if err != nil {
		if lit, ok := untyped(e.Arg); ok && binder.FindDomain(e.Type, p.Env.Catalog, p.Env.SearchPath) == nil {
			return p.literal(lit).text("::" + p.Names.StoredType(e.Type))
		}
		return p.castTo(p.quietArg(e, e.Arg), classRelabel, p.Names.StoredType(e.Type))
	}
	if lit, ok := untyped(e.Arg); ok {
		return p.constant(lit, to)
	}
	if array, ok := e.Arg.(*sql.ArrayExpr); ok && types.IsArray(to.OID) {
		return p.typedArray(array, to)
	}
	return p.explicit(e.Arg, to)
}

func (p *Printer) explicit(e sql.Expr, to types.Type) *doc {
	if lit, ok := untyped(e); ok {
		return p.constant(lit, to)
	}
	from, ok := p.Env.Meanings.TypeOf(e)
	if ok && from == to && isConcrete(to.OID) && !p.isDomain(e) && !isCastToName(e, p.Env) {
		return p.expr(e)
	}
	if lit, number := e.(*sql.Literal); number && ok && from.OID == to.OID && lit.Kind == 'f' && lit.Text[0] != '-' {
		return newDoc(classCast, lit.Text+"::"+p.Names.Type(to))
	}
	return p.converted(p.expr(e), from, to)
}

// isCastToName reports whether e is a cast to a domain or a row type.
func isCastToName(e sql.Expr, env binder.Env) bool {
	c, ok := e.(*sql.Cast)
	if ok {
		_, err := binder.ResolveType(c.Type, env.Catalog, env.SearchPath)
		return err != nil
	}
	return false
}

// typedArray prints ARRAY[…]::type[], whose cast belongs to each element. It keeps the cast outside
// where an implicit one would stand there, so that a printed definition prints the same again.
func (p *Printer) typedArray(e *sql.ArrayExpr, to types.Type) *doc {
	elem := types.Type{OID: types.ElemOf(to.OID), Mod: to.Mod}
	if len(e.Elems) == 0 {
		return newDoc(classAtom, "ARRAY[]::"+p.Names.Type(to))
	}
	other := func(x sql.Expr) bool {
		t, _ := p.Env.Meanings.TypeOf(x)
		return t.OID != types.VarcharOID
	}
	if elem == types.T(types.TextOID) && !slices.ContainsFunc(e.Elems, other) {
		return p.converted(newDoc(classAtom, "ARRAY[").list(p.exprs(e.Elems)).text("]"), to, to)
	}
	parts := make([]*doc, len(e.Elems))
	for i, x := range e.Elems {
		t, _ := p.Env.Meanings.TypeOf(x)
		if inner, ok := x.(*sql.ArrayExpr); ok {
			parts[i] = p.typedArray(inner, to)
		} else if types.IsArray(t.OID) {
			parts[i] = p.explicit(x, to)
		} else {
			parts[i] = p.explicit(x, elem)
		}
	}
	return newDoc(classAtom, "ARRAY[").list(parts).text("]")
}

// literal prints a constant that nothing casts.
func (p *Printer) literal(e *sql.Literal) *doc {
	switch e.Kind {
	case 's':
		return newDoc(classAtom, quoted(e.Text))
	case 'n':
		return newDoc(classAtom, "NULL")
	}
	if c, ok := p.Env.Meanings.Bound(e).(*ir.Const); ok {
		return p.value(types.ToText(c.Typ, c.Value), c.Typ)
	}
	return newDoc(classOther, sql.PrintExpr(e))
}

// relativeTime finds the words that make a date or time mean another one at each reading.
var relativeTime = regexp.MustCompile(`(?i)now|today|tomorrow|yesterday`)

// constant prints a string or NULL as a value of a type, in the type's output form.
func (p *Printer) constant(e *sql.Literal, t types.Type) *doc {
	if !isConcrete(t.OID) {
		return p.literal(e).text("::" + p.Names.Type(t))
	}
	if e.Kind == 'n' {
		return newDoc(classAtom, "NULL::"+p.Names.Type(t))
	}
	text, info := e.Text, types.Lookup(t.OID)
	base := info
	if elem := types.ElemOf(t.OID); elem != 0 {
		base = types.Lookup(elem)
	}
	switch {
	case t.OID == types.RegclassOID:
		if ref, ok := parsedName(text); ok {
			text = p.Names.Relation(ref)
		}
	case types.IsUserDefined(t.OID), strings.HasPrefix(base.Name, "reg"), info.Category == 'S':
	case base.Category != 'D' && base.Category != 'R' || !relativeTime.MatchString(text):
		read := types.T(t.OID)
		if t.OID == types.IntervalOID {
			read = t // the fields decide what a bare number means
		}
		input := types.Settings{}
		if p.Output != nil {
			input.Location = p.Output.Location
		}
		if v, err := types.ParseText(read, text, &input); err == nil {
			text = string(types.AppendText(nil, read, v, p.Output))
		}
	}
	return p.value(text, t)
}

func parsedName(text string) (sql.Name, bool) {
	e, _ := sql.ParseExpr(text)
	if ref, ok := e.(*sql.ColumnRef); ok {
		return ref.Parts, true
	}
	return nil, false
}

// value prints the text of a value, bare if the parser would read it as that type.
func (p *Printer) value(text string, t types.Type) *doc {
	unsigned := text != "" && text[0] >= '0' && text[0] <= '9'
	switch {
	case t.OID == types.BoolOID && text == "t":
		return newDoc(classAtom, "true")
	case t.OID == types.BoolOID && text == "f":
		return newDoc(classAtom, "false")
	case t.OID == types.Int4OID && unsigned:
		return newDoc(classAtom, text)
	case t.OID == types.NumericOID && unsigned && strings.Contains(text, "."):
		return newDoc(classAtom, text).when(t.Mod >= 0, "::"+p.Names.Type(t))
	}
	return newDoc(classAtom, quoted(text)+"::"+p.Names.Type(t))
}

// quoted is a string constant under standard_conforming_strings.
func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
