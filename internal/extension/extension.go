// Package extension reports which built-in types, functions and operators belong to an
// extension.
//
// Helios compiles the members of its extensions in, so they resolve without a schema whether
// or not CREATE EXTENSION has run. The schema of an extension decides only which qualified
// names are accepted and how the catalogs print them.
package extension

import (
	"slices"

	"github.com/heliosdb/helios/sql/builtin"
	"github.com/heliosdb/helios/types"
)

// The extensions that have members.
const (
	Vector     = "vector"
	UUID       = "uuid-ossp"
	Statements = "pg_stat_statements"
)

// The OIDs of the extensions' members, as sql/builtin/data assigns them.
const (
	firstUUID       types.OID = 16300
	lastUUID        types.OID = 16309
	statementsReset types.OID = 16299
	firstVector     types.OID = 16384
)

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
	return ""
}

// OfType returns the extension that has a type of this name, or "".
func OfType(name string) string {
	if info := types.LookupName(name); info != nil {
		return Of(info.OID)
	}
	return ""
}

// OfFunction returns the extension that has an overload of this function or aggregate, or "".
func OfFunction(name string) string {
	for _, f := range builtin.FuncsByName(name) {
		if owner := Of(f.OID); owner != "" {
			return owner
		}
	}
	return ""
}

// OfOperator returns the extension that has an overload of this operator, or "".
func OfOperator(name string) string {
	if slices.ContainsFunc(builtin.Operators(), func(o *builtin.Operator) bool { return o.Name == name && Of(o.OID) != "" }) {
		return Vector
	}
	return ""
}
