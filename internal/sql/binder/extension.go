package binder

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/extension"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// installedIn reports whether the named extension is installed in a schema.
func installedIn(cat *catalog.Catalog, name, schema string) bool {
	if cat == nil || name == "" {
		return false
	}
	x, ok := cat.Extension(name)
	return ok && x.Schema == schema
}

// inDatabase drops the name of the current database from a three-part name.
func inDatabase(cat *catalog.Catalog, name sql.Name) sql.Name {
	if len(name) == 3 && cat != nil && name[0] == cat.Database().Name {
		return name[1:]
	}
	return name
}

// isSystemSchema reports whether every built-in object may be qualified with a schema.
func isSystemSchema(name string) bool { return name == "pg_catalog" || name == "public" }

// checkOverload refuses PostgreSQL's own overload of a function that was named by the schema of
// an extension, such as avg(integer) beside avg(vector).
func (b *binder) checkOverload(f *sql.FuncCall, fn *builtin.Func, args []ir.Expr) error {
	if _, system := bareName(inDatabase(b.env.Catalog, f.Name)); !system && extension.Of(fn.OID) == "" {
		return noFunction(f.Name, args)
	}
	return nil
}

// builtinName is bareName that also accepts the schema of the function's extension.
func (b *binder) builtinName(name sql.Name) (bare string, ok bool) {
	name = inDatabase(b.env.Catalog, name)
	bare, ok = bareName(name)
	return bare, ok || len(name) == 2 && slices.ContainsFunc(extension.OfFunction(bare), func(owner string) bool {
		return installedIn(b.env.Catalog, owner, name[0])
	})
}

// resolveOperator finds an operator, which schema qualifies unless it is empty. left is 0 for
// a prefix operator.
func (b *binder) resolveOperator(name, schema string, left, right types.OID) (*builtin.Operator, *builtin.Call, error) {
	op, call, err := findOperator(b.env.Catalog, name, left, right)
	if schema != "" && !isSystemSchema(schema) && (err != nil || !installedIn(b.env.Catalog, extension.Of(op.OID), schema)) {
		operands := schema + "." + name + " " + right.Name()
		if left != 0 {
			operands = left.Name() + " " + operands
		}
		return nil, nil, types.Errorf("42883", "operator does not exist: %s", operands)
	}
	if err == nil {
		b.env.Meanings.operator(op.Fn)
	}
	return op, call, err
}

// findOperator resolves an operator. One of a contrib extension that the database has not created is a
// candidate only for that extension's types, or if no other exists: it would make '{}' ? 'a' ambiguous.
func findOperator(cat *catalog.Catalog, name string, left, right types.OID) (*builtin.Operator, *builtin.Call, error) {
	op, call, err := builtin.ResolveOperatorAmong(func(op *builtin.Operator) bool {
		owner := extension.Of(op.OID)
		if !extension.IsContrib(owner) || owner == extension.Of(left) || owner == extension.Of(right) || cat == nil {
			return true
		}
		_, created := cat.Extension(owner)
		return created
	}, name, left, right)
	if types.CodeOf(err) == "42883" {
		return builtin.ResolveOperator(name, left, right)
	}
	return op, call, err
}
