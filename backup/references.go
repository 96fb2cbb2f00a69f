package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// Values of regclass and its kin are OIDs, which a restore changes. As with pg_dump, they must name
// the same objects afterwards.

// referenceType returns the type of the references that a column holds, alone or in an array.
func referenceType(t types.Type) (types.OID, bool) {
	all := []types.OID{
		types.RegclassOID, types.RegtypeOID, types.RegroleOID, types.RegnamespaceOID, types.RegprocOID, types.RegprocedureOID,
		types.RegconfigOID, types.RegdictionaryOID, types.RegcollationOID,
	}
	i := slices.IndexFunc(all, func(oid types.OID) bool { return t.OID == oid || t.OID == types.ArrayOf(oid) })
	return all[max(i, 0)], i >= 0
}

// namesOf returns the names of the objects that a type of reference can point to, and the expression
// that resolves one, which it calls "name".
func namesOf(cat *catalog.Catalog, kind types.OID) (names map[types.OID]string, resolver string) {
	names = map[types.OID]string{}
	switch kind {
	case types.RegclassOID:
		for r := range cat.Relations() {
			names[r.OID] = qualified(r.Schema, r.Name)
		}
		return names, "pg_catalog.to_regclass(name)"
	case types.RegtypeOID:
		for r := range cat.Relations() {
			if r.RowType != 0 {
				names[r.RowType], names[types.ArrayOf(r.RowType)] = qualified(r.Schema, r.Name), qualified(r.Schema, r.Name)+"[]"
			}
		}
		for _, e := range cat.Enums() {
			names[e.OID], names[e.OID+1] = qualified(e.Schema, e.Name), qualified(e.Schema, e.Name)+"[]"
		}
		for _, d := range cat.Domains() {
			names[d.OID] = qualified(d.Schema, d.Name)
		}
		delete(names, 0)
		return names, "pg_catalog.to_regtype(name)"
	case types.RegroleOID:
		for _, r := range cat.Roles() {
			names[r.OID] = sql.QuoteIdent(r.Name)
		}
		return names, "pg_catalog.to_regrole(name)"
	case types.RegnamespaceOID:
		for _, s := range cat.Schemas() {
			names[s.OID] = sql.QuoteIdent(s.Name)
		}
		return names, "pg_catalog.to_regnamespace(name)"
	case types.RegconfigOID, types.RegdictionaryOID:
		for _, d := range cat.TextSearch().All() {
			if d.RegType() == kind {
				names[d.OID] = strings.Join(cat.TextSearchName(d), ".")
			}
		}
		if kind == types.RegconfigOID {
			return names, lookUp("pg_ts_config", "cfg")
		}
		return names, lookUp("pg_ts_dict", "dict")
	case types.RegcollationOID:
		for _, c := range cat.Database().Collations {
			for _, s := range cat.Schemas() {
				if s.OID == c.Schema {
					names[c.OID] = s.Name + "." + c.Name
				}
			}
		}
		return names, lookUp("pg_collation", "coll")
	}
	for _, f := range cat.Functions() {
		names[f.OID] = cat.Signature(f, nil)
	}
	return names, "pg_catalog.to_regprocedure(name)"
}

// addParentNames adds the objects of a branch's parent to a result of namesOf, since inherited rows have their OIDs.
func addParentNames(names map[types.OID]string, cat *catalog.Catalog, kind types.OID) {
	branch := cat.Database().Branch
	if branch == nil {
		return
	}
	inherited, _ := namesOf(cat.In(branch.Parent), kind)
	for oid, t := range branch.Tables {
		if name, ok := names[oid]; ok { // either side may have renamed it
			inherited[t.Base] = name
		}
	}
	for oid, name := range inherited {
		names[oid] = cmp.Or(names[oid], name)
	}
}

// lookUp returns a resolver that reads a system catalog, whose columns have a prefix.
func lookUp(table, prefix string) string {
	return fmt.Sprintf(`(SELECT o.oid FROM pg_catalog.%s o JOIN pg_catalog.pg_namespace n ON n.oid = %snamespace
		WHERE nspname || '.' || %[2]sname = name)`, table, prefix)
}

// resolveReferences maps the source's OIDs of a type of reference to the target's, or to 0 for an
// object that the target lacks. Built-in objects keep their OIDs, and are not in the map.
func resolveReferences(ctx context.Context, conn *pgx.Conn, cat *catalog.Catalog, kind types.OID) (map[int64]int64, error) {
	names, resolver := namesOf(cat, kind)
	addParentNames(names, cat, kind)
	var oids []int64
	var texts []string
	for oid, name := range names {
		oids, texts = append(oids, int64(oid)), append(texts, name)
	}
	rows, _ := conn.Query(ctx, "SELECT source, coalesce("+resolver+"::oid::bigint, 0) FROM unnest($1::bigint[], $2::text[]) u(source, name)",
		oids, texts) // ForEachRow reports the error
	renumbered := map[int64]int64{}
	var from, to int64
	_, err := pgx.ForEachRow(rows, []any{&from, &to}, func() error {
		renumbered[from] = to
		return nil
	})
	return renumbered, err
}

// renumber returns a reference, or an array of them, with the target's OIDs.
func renumber(v types.Value, to map[int64]int64) types.Value {
	switch v.Kind() {
	case types.KindArray:
		array := *v.AsArray()
		array.Elems = slices.Clone(array.Elems)
		for i, e := range array.Elems {
			array.Elems[i] = renumber(e, to)
		}
		return types.ArrayValue(&array)
	case types.KindInt:
		if oid, ok := to[v.AsInt()]; ok {
			return types.Int(oid)
		}
	}
	return v
}
