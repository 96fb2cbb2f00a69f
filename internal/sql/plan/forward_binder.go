package plan

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/types"
)

// The environment of binding.
type (
	// Env is what a statement is bound in.
	Env = binder.Env
	// Avoid is what the enable_… settings switch off: to read whole tables, to use an index or several of
	// them, to look up the partners of a join by an index, or not to.
	Avoid = binder.Avoid
	// InOrderer tells in how many parts reading a table by an index gives its rows, each in the order of the
	// index's keys: 1 is in their order as a whole.
	InOrderer = binder.InOrderer
	// Variables resolves the names that a routine's body defines.
	Variables = binder.Variables
	// Meanings is what names of a statement mean that would mean another thing, or nothing, if the relations
	// of the statement got more columns.
	Meanings = binder.Meanings
	// SearchObject is a text search configuration or dictionary with its qualified name.
	SearchObject = binder.SearchObject
	// ListArray is the array that takes the place of the items of IN that read no column.
	ListArray = binder.ListArray
	// ColumnSource is what a column reference reads.
	ColumnSource = binder.ColumnSource
)

// ResolveDeclared finds the type of a parameter, a result or a variable, which may be a domain or a row
// type. With ofColumn the name is that of a table's column.
func ResolveDeclared(t sql.TypeName, ofColumn bool, cat *catalog.Catalog, searchPath []string) (catalog.TypeRef, error) {
	return binder.ResolveDeclared(t, ofColumn, cat, searchPath)
}

// Privileges and row-level security.
type (
	// Permission is what a statement needs of one relation that it names, or that a view in it names.
	Permission = binder.Permission
	// PolicyUses is what the expression of a policy refers to.
	PolicyUses = binder.PolicyUses
)

// Permitted holds that a role may run a statement: 42501 if not. The catalog is the one that the
// statement was bound in.
func Permitted(cat *catalog.Catalog, role types.OID, permissions []*Permission) error {
	return binder.Permitted(cat, role, permissions)
}

// CheckRowSecurity refuses a role that row security restricts, as PostgreSQL does with row_security off.
func CheckRowSecurity(cat *catalog.Catalog, role types.OID, rel *catalog.Relation) error {
	return binder.CheckRowSecurity(cat, role, rel)
}

// Denied is the error for a relation that the privileges do not reach.
func Denied(rel *catalog.Relation) error { return binder.Denied(rel) }

// BindPolicy checks the expression of a policy, in which alias names the table.
func BindPolicy(e sql.Expr, rel *catalog.Relation, alias string, env Env) (PolicyUses, error) {
	return binder.BindPolicy(e, rel, alias, env)
}

// Replicable refuses a statement that updates or deletes rows of a published table if subscribers could
// not find those rows.
func Replicable(cat *catalog.Catalog, permissions []*Permission) error {
	return binder.Replicable(cat, permissions)
}

// Types, casts and collations.
type (
	// Conversion is a column's new value as an SQL expression over the row under its old definition; the
	// result is assigned to the column's new type.
	Conversion = binder.Conversion
)

// Converter gives what a Cast does to a value that is not NULL.
func Converter(c *Cast) (func(*builtin.Context, types.Value) (types.Value, error), error) {
	return binder.Converter(c)
}

// ResolveType finds the type that a syntax tree names, with its modifier: 42704 when there is none. cat
// nil has none but the built-in types.
func ResolveType(t sql.TypeName, cat *catalog.Catalog, searchPath []string) (types.Type, error) {
	return binder.ResolveType(t, cat, searchPath)
}

// FindCollation checks that a collation exists and suits a type, and returns its name as the catalog
// keeps it: without the schema, and "" for the default.
func FindCollation(name sql.Name, t types.Type, env Env) (string, error) {
	return binder.FindCollation(name, t, env)
}

// OrderOf returns the type of an expression over a relation's columns, and how its values are ordered.
func OrderOf(e sql.Expr, rel *catalog.Relation, env Env) (types.Type, collation.Order, error) {
	return binder.OrderOf(e, rel, env)
}

// FindDomain finds the domain that a type's name means, nil for any other type.
func FindDomain(t sql.TypeName, cat *catalog.Catalog, searchPath []string) *catalog.Domain {
	return binder.FindDomain(t, cat, searchPath)
}

// CheckDomain binds a check of a domain over the row that Domain.Row describes.
func CheckDomain(d *catalog.Domain, check string, env Env) (Expr, error) {
	return binder.CheckDomain(d, check, env)
}

// ExclusionTypes returns the types of the keys of an exclusion constraint's index.
func ExclusionTypes(rel *catalog.Relation, x *catalog.Index, env Env) ([]types.Type, error) {
	return binder.ExclusionTypes(rel, x, env)
}

// Expressions and calls outside of a query.
type (
	// ProcedureCall is a bound CALL of a user's procedure.
	ProcedureCall = binder.ProcedureCall
)

// BindExpr binds an expression over one relation's columns in order (position i of Rel.Columns is Column
// i), as CHECK, generated columns and index expressions need. With rel nil no columns are known: a
// DEFAULT. The result has the wanted type by assignment cast, unless want is 0.
func BindExpr(e sql.Expr, rel *catalog.Relation, want types.Type, env Env) (Expr, error) {
	return binder.BindExpr(e, rel, want, env)
}

// BindArgument binds what stands for itself in a command, as BindExpr does without a relation;
// subqueries are refused. what names the place, such as "EXECUTE parameter".
func BindArgument(e sql.Expr, what string, want types.Type, env Env) (Expr, error) {
	return binder.BindArgument(e, what, want, env)
}

// OutColumns are the columns of a function that returns rows; nil for one value.
func OutColumns(c *Call) []Col { return binder.OutColumns(c) }

// BindCall binds CALL. It returns nil if no user's routine has the name.
func BindCall(f *sql.FuncCall, env Env) (*ProcedureCall, error) { return binder.BindCall(f, env) }

// SeesEarlierRows reports whether a node calls a volatile routine that may run statements. Those must
// see the rows that the node's statement has written so far, so it cannot work in batches.
func SeesEarlierRows(n Node) (found bool) { return binder.SeesEarlierRows(n) }

// TruncateTriggers returns the triggers that TRUNCATE fires on a table, or nil.
func TruncateTriggers(rel *catalog.Relation, env Env) (*Triggers, error) {
	return binder.TruncateTriggers(rel, env)
}

// BindWhen binds the condition of a trigger over the old row followed by the new one.
func BindWhen(e sql.Expr, rel *catalog.Relation, env Env) (Expr, error) {
	return binder.BindWhen(e, rel, env)
}

// BindPartitionConstraint returns the condition on a partition's rows, over a row of it.
func BindPartitionConstraint(rel *catalog.Relation, env Env) (Expr, error) {
	return binder.BindPartitionConstraint(rel, env)
}

// FindSupport finds the function that takes exactly the declared types, which may be polymorphic, for a
// definition that refers to it. It returns the function's result type for them.
func FindSupport(name sql.Name, declared []types.OID, env Env) (*builtin.Func, types.OID, error) {
	return binder.FindSupport(name, declared, env)
}

// Views and system columns.

// QueryUnchecked says what CHECK OPTION does not do.
const QueryUnchecked = binder.QueryUnchecked

// NotSimple tells why a view cannot be written through, "" if it can.
func NotSimple(q *sql.Select) string { return binder.NotSimple(q) }

// HasQuery tells whether an expression has a subquery.
func HasQuery(e sql.Expr) (found bool) { return binder.HasQuery(e) }

// RowIDOf names the ctid of a table in FROM.
func RowIDOf(t *sql.Table) *sql.ColumnRef { return binder.RowIDOf(t) }

// HasWritten tells whether a relation has helios_written: a column of its own may have taken the name.
func HasWritten(rel *catalog.Relation) bool { return binder.HasWritten(rel) }
