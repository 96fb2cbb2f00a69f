package pgcatalog

import (
	"cmp"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/collation"
	"github.com/heliosdb/helios/internal/sql/deparse"
	"github.com/heliosdb/helios/types"
)

const pgCollation types.OID = 3456

func (v *View) collations(emit func(fields)) {
	row := func(c catalog.Collation) fields {
		f := fields{
			"oid": c.OID, "collname": c.Name, "collnamespace": c.Schema, "collowner": c.Owner, "collprovider": c.Provider,
			"collisdeterministic": !c.Order.Nondeterministic, "collencoding": -1,
		}
		if stored, _ := c.Order.Versions(c.Locale); stored != "" {
			f["collversion"] = stored
		}
		switch c.Provider {
		case collation.ICU:
			f["colliculocale"] = c.Locale
		case collation.Libc:
			if f["collcollate"], f["collctype"] = c.Locale, cmp.Or(c.Ctype, c.Locale); c.Name != "C" && c.Name != "POSIX" {
				f["collencoding"] = utf8Encoding
			}
		}
		return f
	}
	for _, p := range collation.All() {
		emit(row(catalog.Collation{OID: p.OID, Schema: catalog.PgCatalogOID, Name: p.Name, Owner: catalog.SuperuserOID, Provider: p.Provider, Locale: p.Locale, Order: v.cat.PredefinedOrder(p)}))
	}
	for _, c := range v.cat.Database().Collations {
		emit(row(c))
	}
}

// actualVersion is pg_collation_actual_version or, with ofDatabase, pg_database_collation_actual_version.
func (v *View) actualVersion(oid types.OID, ofDatabase bool) types.Value {
	actual := ""
	if d, ok := v.databaseByOID(oid); ok && ofDatabase {
		_, actual = d.Locale.Versions()
	}
	if name := v.collationName(oid); name != nil && !ofDatabase {
		c, ok := v.cat.Collation(name[1])
		if p, _ := collation.Find(name[1]); !ok {
			c.Order, c.Locale = p.Order, p.Locale
		}
		_, actual = c.Order.Versions(c.Locale)
	}
	if actual == "" {
		return types.Null
	}
	return types.Text(actual)
}

// collationOID finds a collation by the name under which the catalog refers to it; 0 if there is none.
func (v *View) collationOID(name string) types.OID {
	if c, ok := v.cat.Collation(name); ok {
		return c.OID
	}
	p, _ := collation.Find(name)
	return p.OID
}

// collationName returns the schema and the name of a collation, or nil.
func (v *View) collationName(oid types.OID) sql.Name {
	for _, c := range v.cat.Database().Collations {
		for _, s := range v.cat.Schemas() {
			if c.OID == oid && s.OID == c.Schema {
				return sql.Name{s.Name, c.Name}
			}
		}
	}
	for _, p := range collation.All() {
		if p.OID == oid {
			return sql.Name{"pg_catalog", p.Name}
		}
	}
	return nil
}

// visibleCollation is collationName without the schema if that is on a search path.
func (v *View) visibleCollation(oid types.OID, path []string) sql.Name {
	name := v.collationName(oid)
	if name != nil && (name[0] == "pg_catalog" || slices.Contains(path, name[0])) {
		return name[1:]
	}
	return name
}

func (n printedNames) Collation(name sql.Name) string {
	return deparse.Name(n.view.visibleCollation(n.view.collationOID(name[len(name)-1]), n.path))
}
