package pgcatalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/inverted"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/internal/sql/plan"
	"github.com/heliosdb/helios/types"
)

// extensionSchema returns the schema of an extension's members. Without CREATE EXTENSION, or
// when the extension's schema is gone, that is public, and without public it is pg_catalog.
func (v *View) extensionSchema(name string) string {
	if x, ok := v.cat.Extension(name); ok && v.namespaceOID(x.Schema) != 0 {
		return x.Schema
	}
	if v.namespaceOID("public") != 0 {
		return "public"
	}
	return "pg_catalog"
}

// qualifier returns the schema that the members of an extension are printed with under a
// search path, or "" when they need none. owner "" stands for PostgreSQL's own objects.
func (v *View) qualifier(owner string, path []string) string {
	if owner == "" {
		return ""
	}
	schema := v.extensionSchema(owner)
	_, created := v.cat.Extension(owner)
	if schema == "pg_catalog" || slices.Contains(path, schema) || !created && !isEmptyPath(path) {
		return ""
	}
	return schema
}

// isEmptyPath reports whether a search path names no schema. Setting it to an empty string with
// SET leaves one empty name in it.
func isEmptyPath(path []string) bool { return len(path) == 0 || len(path) == 1 && path[0] == "" }

// memberName prints the name of a built-in object, qualified if the search path requires it.
func (v *View) memberName(oid types.OID, name string, path []string) string {
	if schema := v.qualifier(extension.Of(oid), path); schema != "" {
		return sql.QuoteIdent(schema) + "." + name
	}
	return name
}

// extensionsOfColumns returns the extensions whose types a column or a domain has, or whose operator
// classes an index of the methods gin and gist has.
func (v *View) extensionsOfColumns() map[string]bool {
	used := map[string]bool{}
	for r := range v.cat.Relations() {
		if r.Virtual {
			continue
		}
		for _, c := range r.Visible() {
			used[extension.Of(c.Type.OID)] = true
		}
		for _, x := range r.Indexes {
			for i := 0; i < len(x.Keys) && inverted.IsMethod(x.Method); i++ {
				used[extension.Of(opclassOID(x.Method, x.Keys[i].OpClass, v.indexColumns(r, x)[i].Type.OID))] = true
			}
		}
	}
	for _, d := range v.cat.Domains() {
		used[extension.Of(d.Type.OID)] = true
	}
	return used
}

// bindEnv is the environment in which a text of the catalog is bound to learn what it refers to.
func (v *View) bindEnv() binder.Env {
	return binder.Env{
		Catalog: v.cat, SearchPath: nobody{}.SearchPath(), Functions: v.node.Functions(), Defines: true, Kept: true,
		Builtin: &builtin.Context{Catalog: v.Lookup(nobody{}, nil)}, Meanings: &binder.Meanings{},
	}
}

// nobody is the session in which the view binds texts for its own purposes.
type nobody struct{}

func (nobody) User() string                    { return "" }
func (nobody) SearchPath() []string            { return []string{"public"} }
func (nobody) Rows(string) ([]types.Row, bool) { return nil, false }

// qualifying rewrites stored texts so that PostgreSQL reads them under a search path as Helios
// does. The catalog stores the members of extensions without a schema.
type qualifying struct {
	view  *View
	path  []string
	calls map[sql.Expr]*builtin.Func
	used  map[string]bool // the extensions met so far
}

func (v *View) qualifying(path []string) *qualifying {
	return &qualifying{view: v, path: path, used: map[string]bool{}}
}

// expr notes the extensions that an expression over the columns of rel uses. rel may be nil.
func (q *qualifying) expr(text string, rel *catalog.Relation) {
	if e, err := sql.ParseExpr(text); err == nil {
		q.rewrite(e, q.view.bindEnv(), func(env binder.Env) { _, _ = binder.BindExpr(e, rel, types.Type{}, env) })
	}
}

// query notes the extensions that a view's query uses.
func (q *qualifying) query(query *sql.Select) {
	query = sql.Clone(query)
	q.rewrite(query, q.view.bindEnv(), func(env binder.Env) { _, _ = plan.Bind(query, env) })
}

// rewrite binds a tree and qualifies its names. After an error, the calls resolved so far are still right.
func (q *qualifying) rewrite(tree any, env binder.Env, bind func(binder.Env)) {
	bind(env)
	q.calls = env.Meanings.Calls
	sql.Inspect(tree, q.visit)
}

func (q *qualifying) visit(node any) bool {
	switch n := node.(type) {
	case *sql.TypeName:
		if len(n.Name) > 0 && !q.view.userType(n.Name) {
			n.Name = q.name(n.Name, extension.OfType(n.Name[len(n.Name)-1]))
		}
	case *sql.FuncCall:
		if r := ir.RoutineOf(q.calls[n]); r != nil {
			if slices.Contains(q.path, r.Schema) {
				n.Name = sql.Name{r.Name}
			}
			break
		}
		owner := q.owner(n)
		if q.calls[n] == nil { // a cast in function notation
			owner = extension.OfType(n.Name[len(n.Name)-1])
		}
		n.Name = q.name(n.Name, owner)
	case *sql.Op:
		n.Schema = q.schema(n.Schema, q.owner(n))
	case *sql.AnyAll:
		n.Schema = q.schema(n.Schema, q.owner(n))
	case *sql.IsDistinct:
		q.compareAsArrays(n, &n.Left, &n.Right)
	case *sql.Between, *sql.In: // printed as operators, which get their schema then
		q.schema("", q.owner(n.(sql.Expr)))
	}
	return true
}

// owner returns the extension of the function or operator that a node resolved to, or "".
func (q *qualifying) owner(e sql.Expr) string {
	if fn := q.calls[e]; fn != nil {
		return extension.Of(fn.OID)
	}
	return ""
}

// schema returns the schema to print in place of the written one. Helios accepts public for
// every built-in object, which PostgreSQL does not.
func (q *qualifying) schema(written, owner string) string {
	if owner == "" && written != "public" {
		return written
	}
	if owner != "" {
		q.used[owner] = true
	}
	return q.view.qualifier(owner, q.path)
}

func (q *qualifying) name(name sql.Name, owner string) sql.Name {
	written, bare := "", name[len(name)-1]
	if len(name) > 1 {
		written = name[len(name)-2]
	}
	if schema := q.schema(written, owner); schema != "" {
		return sql.Name{schema, bare}
	}
	return sql.Name{bare}
}

// compareAsArrays casts the vector operands of a comparison to real[], which orders alike, and
// those of other extensions to text. The syntax of such a comparison has no place for the schema of its operator.
func (q *qualifying) compareAsArrays(comparison sql.Expr, operands ...*sql.Expr) {
	owner := q.owner(comparison)
	if q.schema("", owner) == "" {
		return
	}
	compared := sql.TypeName{Name: sql.Name{q.calls[comparison].Args[0].Name()}, At: -1}
	casts := []sql.TypeName{compared}
	switch {
	case owner != extension.Vector:
		casts = append(casts, sql.TypeName{Name: sql.Name{"pg_catalog", "text"}, At: -1})
	case compared.Name[0] != "vector":
		casts = append(casts, sql.TypeName{Name: sql.Name{"vector"}, At: -1})
		fallthrough
	default:
		casts = append(casts, sql.TypeName{Name: sql.Name{"pg_catalog", "float4"}, Dims: 1, At: -1})
	}
	for _, operand := range operands {
		if _, row := (*operand).(*sql.RowExpr); row {
			continue
		}
		for _, to := range casts {
			*operand = &sql.Cast{Arg: *operand, Type: to, At: -1}
		}
		if owner == "citext" {
			*operand = &sql.FuncCall{Name: sql.Name{"lower"}, Args: []sql.Expr{*operand}, At: -1}
		}
	}
}

// userType reports whether a stored type name means an enumerated type, a domain or the row
// type of a relation.
func (v *View) userType(name sql.Name) bool {
	_, enum := v.cat.Enum(nil, name)
	_, domain := v.cat.Domain(nil, name)
	return enum || domain || types.LookupName(name[len(name)-1]) == nil
}
