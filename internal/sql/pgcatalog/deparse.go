package pgcatalog

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/deparse"
	"github.com/heliosdb/helios/types"
)

// indexDef prints CREATE INDEX as pg_get_indexdef does under a search path. The pretty form
// omits needless parentheses, and the table's schema if the path finds the table.
func (v *View) indexDef(r *catalog.Relation, x *catalog.Index, p printer) string {
	var b strings.Builder
	b.WriteString("CREATE ")
	if x.Unique {
		b.WriteString("UNIQUE ")
	}
	table := quoteName(r.Name)
	if !p.pretty || !v.visible(r.Schema, r.Name, p.path) {
		table = quoteName(r.Schema) + "." + table
	}
	if r.Partitioned() {
		table = "ONLY " + table
	}
	fmt.Fprintf(&b, "INDEX %s ON %s USING %s (", quoteName(x.Name), table, x.DeclaredMethod())
	for i := range x.Keys {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(v.indexKey(r, x, i, p))
	}
	b.WriteByte(')')
	if len(x.Include) > 0 {
		fmt.Fprintf(&b, " INCLUDE (%s)", columnList(r, x.Include))
	}
	if x.NullsNotDistinct {
		b.WriteString(" NULLS NOT DISTINCT")
	}
	if options, ok := optionList(x.Options).([]string); ok {
		fmt.Fprintf(&b, " WITH (%s)", quoteOptions(options))
	}
	if x.Where != "" {
		b.WriteString(" WHERE " + p.expr(x.Where, r))
	}
	return b.String()
}

// quoteOptions prints name='value' pairs as pg_get_indexdef does.
func quoteOptions(options []string) string {
	out := make([]string, len(options))
	for i, o := range options {
		name, value, _ := strings.Cut(o, "=")
		if quoteName(value) != value {
			value = sql.QuoteLiteral(value)
		}
		out[i] = quoteName(name) + "=" + value
	}
	return strings.Join(out, ", ")
}

// indexKey prints key number i with what differs from the default: collation, operator
// class, direction, place of NULLs.
func (v *View) indexKey(r *catalog.Relation, x *catalog.Index, i int, p printer) string {
	k := x.Keys[i]
	out := v.indexColumn(r, x, i, p)
	if own := v.keyColumnCollation(r, k); k.Collation != "" && v.collationOID(k.CollationName()) != own {
		out += " COLLATE " + deparse.Name(v.visibleCollation(v.collationOID(k.CollationName()), p.path))
	}
	t := v.indexColumns(r, x)[i].Type.OID
	if class := opclassOID(x.Method, k.OpClass, t); k.OpClass != "" && class != opclassOID(x.Method, "", t) {
		out += " " + v.memberName(class, k.OpClass[strings.LastIndexByte(k.OpClass, '.')+1:], p.path)
	}
	switch {
	case k.Desc && !k.NullsFirst:
		out += " DESC NULLS LAST"
	case k.Desc:
		out += " DESC"
	case k.NullsFirst:
		out += " NULLS FIRST"
	}
	return out
}

func (v *View) keyColumnCollation(r *catalog.Relation, k catalog.IndexKey) types.OID {
	if k.Column != 0 {
		c := &r.Columns[k.Column-1]
		if info := types.Lookup(c.Type.OID); info != nil {
			return v.columnCollation(c, info)
		}
	}
	return 100
}

// indexColumn prints key i alone: a column, a function call, or another expression in
// parentheses.
func (v *View) indexColumn(r *catalog.Relation, x *catalog.Index, i int, p printer) string {
	if i >= len(x.Keys) {
		return quoteName(r.Columns[x.Include[i-len(x.Keys)]-1].Name)
	}
	k := &x.Keys[i]
	if k.Column != 0 {
		return quoteName(r.Columns[k.Column-1].Name)
	}
	return p.key(k.Expr, r)
}

// defaultText writes a column's default or generation expression as PostgreSQL does: a text
// by itself is a value of the column's type and says so. Dates and times stay as they were
// written, for they are read anew each time.
func defaultText(cat *catalog.Catalog, c *catalog.Column) string {
	return typedDefault(cat, c.Default, c.DefaultExpr(), c.Type)
}

// typedDefault is defaultText of a stored text, its tree, and the type of its column or domain.
func typedDefault(cat *catalog.Catalog, stored string, e sql.Expr, typ types.Type) string {
	lit, ok := e.(*sql.Literal)
	if !ok || lit.Kind != 's' {
		return stored
	}
	t, text := types.T(typ.OID), lit.Text
	base := cmp.Or(types.ElemOf(t.OID), t.OID)
	if info := types.Lookup(base); info != nil && info.Category != 'D' {
		if v, err := types.ParseText(t, text, nil); err == nil {
			text = types.ToText(t, v)
		}
	}
	unsigned := text != "" && text[0] >= '0' && text[0] <= '9'
	switch {
	case t.OID == types.BoolOID:
		return strconv.FormatBool(text == "t")
	case unsigned && (t.OID == types.Int4OID || t.OID == types.NumericOID && strings.Contains(text, ".")):
		return text
	}
	name := unsizedName(t)
	if schema, bare, ok := cat.UserTypeName(base); ok {
		if name = (sql.Name{schema, bare}).String(); base != t.OID {
			name += "[]"
		}
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'::" + name
}

func columnList(r *catalog.Relation, nums []int16) string {
	names := make([]string, len(nums))
	for i, num := range nums {
		names[i] = quoteName(r.Columns[num-1].Name)
	}
	return strings.Join(names, ", ")
}

// constraintDef prints a constraint as pg_get_constraintdef does.
func (v *View) constraintDef(r *catalog.Relation, c *catalog.Constraint, p printer) string {
	var b strings.Builder
	switch c.Kind {
	case 'c':
		fmt.Fprintf(&b, "CHECK (%s)", p.expr(c.Expr, r))
	case 'p', 'u':
		v.keyDef(&b, r, c)
	case 'f':
		v.foreignDef(&b, r, c, p.path)
	case 'x':
		v.exclusionDef(&b, r, c, p)
	}
	if c.Deferrable {
		b.WriteString(" DEFERRABLE")
	}
	if c.InitiallyDeferred {
		b.WriteString(" INITIALLY DEFERRED")
	}
	if !c.Valid && (c.Kind == 'c' || c.Kind == 'f') {
		b.WriteString(" NOT VALID")
	}
	return b.String()
}

func (v *View) keyDef(b *strings.Builder, r *catalog.Relation, c *catalog.Constraint) {
	x, _ := r.IndexByOID(c.Index)
	b.WriteString("PRIMARY KEY")
	if c.Kind == 'u' {
		b.Reset()
		b.WriteString("UNIQUE")
		if x != nil && x.NullsNotDistinct {
			b.WriteString(" NULLS NOT DISTINCT")
		}
	}
	fmt.Fprintf(b, " (%s)", columnList(r, c.Columns))
	if x != nil && len(x.Include) > 0 {
		fmt.Fprintf(b, " INCLUDE (%s)", columnList(r, x.Include))
	}
	if x != nil {
		if options, ok := optionList(x.Options).([]string); ok {
			fmt.Fprintf(b, " WITH (%s)", quoteOptions(options))
		}
	}
}

func (v *View) foreignDef(b *strings.Builder, r *catalog.Relation, c *catalog.Constraint, path []string) {
	fmt.Fprintf(b, "FOREIGN KEY (%s) REFERENCES ", columnList(r, c.Columns))
	if parent, ok := v.cat.ByOID(c.RefTable); ok {
		fmt.Fprintf(b, "%s(%s)", v.relationName(parent.Schema, parent.Name, path), columnList(parent, c.RefColumns))
	}
	if c.Match == "full" {
		b.WriteString(" MATCH FULL")
	}
	if c.OnUpdate != "" && c.OnUpdate != "no action" {
		b.WriteString(" ON UPDATE " + strings.ToUpper(c.OnUpdate))
	}
	if c.OnDelete != "" && c.OnDelete != "no action" {
		b.WriteString(" ON DELETE " + strings.ToUpper(c.OnDelete))
		if len(c.SetColumns) > 0 {
			fmt.Fprintf(b, " (%s)", columnList(r, c.SetColumns))
		}
	}
}

// relationName prints a relation's name, with its schema if the path does not find it.
func (v *View) relationName(schema, name string, path []string) string {
	if v.visible(schema, name, path) {
		return quoteName(name)
	}
	return quoteName(schema) + "." + quoteName(name)
}

// visible tells whether the bare name means this relation under the path.
func (v *View) visible(schema, name string, path []string) bool {
	for _, s := range v.cat.SearchOrder(path) {
		if r, ok := v.cat.Relation(s, name); ok && !r.Hidden {
			return s == schema
		}
	}
	return false
}

// expressionType is the type of an index column that is an expression.
func (v *View) expressionType(e sql.Expr) types.Type {
	switch e := e.(type) {
	case *sql.FuncCall:
		return types.T(v.resultType(e.Name[len(e.Name)-1], len(e.Args)))
	case *sql.Cast:
		if t, err := types.ParseTypeName(strings.Join(e.Type.Name, ".")); err == nil {
			return t
		}
	case *sql.Collate:
		return v.expressionType(e.Arg)
	}
	return types.T(types.TextOID)
}

func quoteName(name string) string { return deparse.Ident(name) }
