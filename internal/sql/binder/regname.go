package binder

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/ir"
	"github.com/heliosdb/helios/types"
)

// ResolveName returns the value of a constant of regclass or its kin that names a user's object, and
// else 0. It asks the catalog alone, so it also serves where there is no session, or where a
// definition is changing the catalog.
func ResolveName(text string, regType types.OID, cat *catalog.Catalog, path []string) types.OID {
	switch regType {
	case types.RegtypeOID:
		return namedType(text, cat, path)
	case types.RegprocedureOID:
		return namedSignature(text, cat, path)
	}
	name, err := parseName(text)
	if err != nil {
		return 0
	}
	switch bare := name[len(name)-1]; regType {
	case types.RegclassOID:
		if rel, err := cat.Resolve(path, name); err == nil && !rel.Virtual {
			return rel.OID
		}
	case types.RegnamespaceOID:
		if s, ok := cat.Schema(bare); ok && !s.System {
			return s.OID
		}
	case types.RegconfigOID, types.RegdictionaryOID:
		if oid, ok := cat.ResolveTextSearch(regType, path, name); ok && oid >= types.FirstUserOID {
			return oid
		}
	case types.RegprocOID:
		if found := cat.Overloads(path, name); len(found) > 0 && (len(name) > 1 || len(builtin.FuncsByName(bare)) == 0) {
			return found[0].OID
		}
	}
	return 0
}

func namedType(text string, cat *catalog.Catalog, path []string) types.OID {
	e, _ := sql.ParseExpr("NULL::" + text)
	cast, ok := e.(*sql.Cast)
	if !ok {
		return 0
	}
	t, _ := ResolveDeclared(cast.Type, false, cat, path)
	if types.IsUserDefined(t.Type.OID) || t.Domain != 0 {
		return cmp.Or(t.Domain, t.Type.OID)
	}
	if rel, ok := cat.ByOID(t.Row); ok && !rel.Virtual && cast.Type.Dims == 0 {
		return rel.RowType
	}
	return 0
}

func namedSignature(text string, cat *catalog.Catalog, path []string) types.OID {
	stmt, _ := sql.ParseOne("DROP FUNCTION " + text)
	drop, ok := stmt.(*sql.DropRoutine)
	if !ok || len(drop.Routines) != 1 {
		return 0
	}
	same := func(p catalog.Parameter, written sql.Parameter) bool {
		t, err := ResolveDeclared(written.Type, false, cat, path)
		return err == nil && t.Type.OID == p.Type.OID && t.Row == p.Row && t.Domain == p.Domain
	}
	for _, f := range cat.Overloads(path, drop.Routines[0].Name) {
		if slices.EqualFunc(f.Inputs(), drop.Routines[0].Params, same) {
			return f.OID
		}
	}
	return 0
}

// readName reads a constant by ResolveName where the session's catalog cannot be asked. It returns 0 to
// leave the constant to readLiteral.
func (b *binder) readName(lit *sql.Literal, to types.OID) types.OID {
	if lit == nil || !ir.IsRegType(to) && to != types.RegconfigOID && to != types.RegdictionaryOID {
		return 0
	}
	trace := b.env.Meanings.tracing()
	if trace != nil {
		trace.Constants[lit] = to
	}
	if b.env.Catalog == nil || trace == nil && (b.env.Builtin.Catalog != nil || b.env.Meanings != nil) {
		return 0
	}
	return ResolveName(lit.Text, to, b.env.Catalog, b.env.SearchPath)
}
