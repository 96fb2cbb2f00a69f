package pgcatalog

import (
	"fmt"
	"strings"
	"sync"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/deparse"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// printer prints the catalog's expressions and queries for one reader, whose search path decides
// which names need a schema and whose settings decide how constants look.
type printer struct {
	view   *View
	path   []string
	output *types.Settings
	styles string // the settings that output was made from
	pretty bool
}

func (v *View) printer(s Session, pretty bool) printer {
	p := printer{view: v, path: s.SearchPath(), pretty: pretty}
	if settings, ok := s.(interface{ Setting(string) (string, bool) }); ok {
		value := func(name string) string {
			text, _ := settings.Setting(name)
			p.styles += text + ";"
			return text
		}
		p.output = &types.Settings{
			IntervalStyle: types.ParseIntervalStyle(value("IntervalStyle")), DateStyle: types.ParseDateStyle(value("DateStyle")),
			ByteaEscape: value("bytea_output") == "escape",
		}
		p.output.Location, _ = types.LoadZone(value("TimeZone")) // the session has checked it
	}
	return p
}

// bound binds a tree and returns its printer.
func (p printer) bound(tree any, bind func(binder.Env)) *deparse.Printer {
	env, q := p.view.bindEnv(), p.view.qualifying(p.path)
	env.Meanings.RecordOperands()
	q.rewrite(tree, env, bind)
	return &deparse.Printer{Env: env, Names: printedNames{q, &lookup{view: p.view, session: onPath{path: p.path}}}, Output: p.output, Pretty: p.pretty}
}

// over parses the text of an expression over the columns of rel, which may be nil, and prints it with
// print. Several expressions can be separated by commas. Any other text is returned as it is.
func (p printer) over(text string, rel *catalog.Relation, print func(*deparse.Printer, sql.Expr) string) string {
	e, err := sql.ParseExpr("ROW(" + text + ")")
	row, ok := e.(*sql.RowExpr)
	if err != nil || !ok {
		return text
	}
	parts := make([]string, len(row.Fields))
	for i, e := range row.Fields {
		parts[i] = print(p.bound(e, func(env binder.Env) { _, _ = binder.BindExpr(e, rel, types.Type{}, env) }), e)
	}
	return strings.Join(parts, ", ")
}

func (p printer) expr(text string, rel *catalog.Relation) string {
	return p.over(text, rel, (*deparse.Printer).Expr)
}

// key prints an expression as a key of an index or a partitioned table.
func (p printer) key(text string, rel *catalog.Relation) string {
	return p.over(text, rel, (*deparse.Printer).IndexKey)
}

// domainCheck prints the expression of a domain's check.
func (p printer) domainCheck(text string, d *catalog.Domain) string {
	return p.over(text, d.Row(), func(dp *deparse.Printer, e sql.Expr) string {
		dp.Row = deparse.Value
		return dp.Expr(e)
	})
}

// condition prints the WHEN of a trigger.
func (p printer) condition(t *catalog.Trigger, rel *catalog.Relation) string {
	e := sql.Clone(t.WhenExpr())
	dp := p.bound(e, func(env binder.Env) { _, _ = binder.BindWhen(e, rel, env) })
	dp.Row = deparse.Qualified
	return dp.Expr(e)
}

// viewDef prints a view's query as pg_get_viewdef does.
func (p printer) viewDef(r *catalog.Relation) string {
	q := sql.Clone(withNames(r.ViewQuery(), r.Visible()))
	return p.bound(q, func(env binder.Env) { _, _ = plan.Bind(q, env) }).Query(q) + ";"
}

// printedDefaults keeps the defaults as they were printed for the latest kind of reader, because each
// query of information_schema.columns lists those of all tables.
type printedDefaults struct {
	mu     sync.Mutex
	reader string
	texts  map[*catalog.Column]string
}

func (d *printedDefaults) text(p printer, r *catalog.Relation, c *catalog.Column) string {
	reader := fmt.Sprintf("%q %v", p.path, p.styles)
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reader != reader {
		d.reader, d.texts = reader, map[*catalog.Column]string{}
	}
	text, ok := d.texts[c]
	if !ok {
		text = p.expr(defaultText(p.view.cat, c), r)
		d.texts[c] = text
	}
	return text
}

// onPath is a session of which only the search path matters.
type onPath struct {
	nobody
	path []string
}

func (s onPath) SearchPath() []string { return s.path }

// printedNames implements deparse.Names.
type printedNames struct {
	*qualifying
	lookup *lookup
}

func (n printedNames) Type(t types.Type) string {
	if types.IsUserDefined(t.OID) {
		name, _ := n.lookup.typeName(t.OID)
		return name
	}
	name := unsizedName(t)
	if schema := n.view.qualifier(extension.Of(t.OID), n.path); schema != "" {
		return deparse.Ident(schema) + "." + name
	}
	return name
}

// unsizedName is types.FormatType, except that without a length it avoids the names that SQL reads
// with a length of 1.
func unsizedName(t types.Type) string {
	name := types.FormatType(t)
	switch element, brackets := strings.TrimSuffix(name, "[]"), name[len(strings.TrimSuffix(name, "[]")):]; element {
	case "character":
		return "bpchar" + brackets
	case "bit":
		return `"bit"` + brackets
	}
	return name
}

func (n printedNames) StoredType(t sql.TypeName) string {
	if d, ok := n.view.cat.Domain(nil, t.Name); ok && n.lookup.domainVisible(d) || !ok && len(t.Name) == 2 && n.view.visible(t.Name[0], t.Name[1], n.path) {
		t.Name = t.Name[len(t.Name)-1:]
	}
	return strings.TrimPrefix(sql.PrintExpr(&sql.Cast{Arg: &sql.Literal{Kind: 'n'}, Type: t}), "NULL::")
}

func (n printedNames) Relation(name sql.Name) string {
	if len(name) == 2 {
		return n.view.relationName(name[0], name[1], n.path)
	}
	return deparse.Name(name)
}

func (n printedNames) Function(call *sql.FuncCall) string {
	name := call.Name
	if len(name) == 2 && name[0] == "pg_catalog" && n.calls[call] != nil && len(n.view.cat.FunctionsNamed(name[1])) == 0 {
		name = name[1:]
	}
	return deparse.Name(name)
}

func (n printedNames) OperatorSchema(comparison sql.Expr) string {
	return n.schema("", n.owner(comparison))
}
