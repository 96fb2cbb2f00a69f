package binder

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// refuseShadowedShape refuses a string that PostgreSQL would read as a geometric value, if a user's type of that name comes
// first here (see extension.HidesType). Definitions are exempt, because the shards of every release must accept the same ones.
func refuseShadowedShape(e *sql.Cast, env *Env) error {
	lit, ok := e.Arg.(*sql.Literal)
	if !ok || lit.Kind != 's' || len(e.Type.Name) != 1 || e.Type.Dims > 0 {
		return nil
	}
	if env.Defines || env.Kept || env.Checked || env.Meanings != nil {
		return nil
	}
	shape := types.LookupName(e.Type.Name[0])
	if shape == nil || !types.IsGeometric(shape.OID) {
		return nil
	}
	typ, _ := ResolveType(e.Type, env.Catalog, env.SearchPath) // the cast reports an error
	if !types.IsUserDefined(typ.OID) && FindDomain(e.Type, env.Catalog, env.SearchPath) == nil {
		return nil
	}
	if _, err := env.Builtin.Input(types.T(shape.OID), lit.Text); err != nil {
		return nil
	}
	return types.Errorf("0A000", "type name %q is ambiguous", shape.Name).
		WithHint("Write pg_catalog.%s, or the schema of your own type.", shape.Name)
}
