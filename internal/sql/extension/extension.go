// Package extension reports which built-in types, functions and operators belong to an
// extension.
//
// Helios compiles the members of its extensions in, so they resolve without a schema whether
// or not CREATE EXTENSION has run. The schema of an extension decides only which qualified
// names are accepted and how the catalogs print them.
package extension

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// The extensions that have members.
const (
	Vector     = "vector"
	UUID       = "uuid-ossp"
	Statements = "pg_stat_statements"
)

// The OIDs of the extensions' members, as internal/sql/builtin/data assigns them.
const (
	firstUUID       types.OID = 16300
	lastUUID        types.OID = 16309
	statementsReset types.OID = 16299
	firstVector     types.OID = 16384
)

// contrib lists the extensions that PostgreSQL ships, other than those above. Each has the OIDs from
// its own first one up to the next's.
var contrib = []struct {
	first types.OID
	name  string
}{
	{14000, "pg_trgm"},
	{14100, "unaccent"},
	{14120, "pgcrypto"},
	{14200, "citext"},
	{14400, "hstore"},
	{14600, "btree_gin"},
	{14700, "btree_gist"},
	{14800, ""},
	{15500, "ltree"},
	{15700, "cube"},
	{15800, "earthdistance"},
	{15900, "bloom"},
	{15910, "fuzzystrmatch"},
	{15930, ""},
}

// IsContrib reports whether an extension is in the list contrib. The members of those must not change
// what a statement means in a database that has not created the extension.
func IsContrib(name string) bool {
	for _, x := range contrib {
		if x.name == name {
			return name != ""
		}
	}
	return false
}

// HidesType reports whether a built-in type takes precedence over a user's type of the same name.
// The geometric types do not: earlier releases left their names, such as line and path, to users.
func HidesType(name string) bool {
	info := types.LookupName(name)
	return info != nil && info.Category != 'G' && !IsContrib(OfType(name))
}

// Of returns the extension of a built-in type, function, operator, operator class or access
// method, or "" if the object belongs to PostgreSQL itself or to a user.
func Of(oid types.OID) string {
	switch {
	case oid >= firstUUID && oid <= lastUUID:
		return UUID
	case oid == statementsReset:
		return Statements
	case oid >= firstVector && oid < types.FirstUserOID:
		return Vector
	}
	for i := len(contrib) - 1; i >= 0; i-- {
		if oid >= contrib[i].first {
			return contrib[i].name
		}
	}
	return ""
}

// OfType returns the extension that has a type of this name, or "".
func OfType(name string) string {
	if info := types.LookupName(name); info != nil {
		return Of(info.OID)
	}
	return ""
}

// OfFunction returns the extensions that have an overload of this function or aggregate.
func OfFunction(name string) (owners []string) {
	for _, f := range builtin.FuncsByName(name) {
		if owner := Of(f.OID); owner != "" && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return owners
}

// OfOperator returns the extensions that have an overload of this operator.
func OfOperator(name string) (owners []string) {
	for _, o := range builtin.Operators() {
		if owner := Of(o.OID); o.Name == name && owner != "" && !slices.Contains(owners, owner) {
			owners = append(owners, owner)
		}
	}
	return owners
}
