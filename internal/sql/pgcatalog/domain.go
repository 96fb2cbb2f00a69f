package pgcatalog

import (
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/binder"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// domainType is a domain in pg_type.
func (v *View) domainType(d *catalog.Domain) fields {
	f := v.builtinType(types.Lookup(d.Type.OID), v.namespaceOID(d.Schema))
	f["oid"], f["typname"], f["typowner"], f["typtype"], f["typarray"] = d.OID, d.Name, d.Owner, byte('d'), 0
	f["typbasetype"], f["typtypmod"], f["typndims"], f["typnotnull"] = d.Type.OID, d.Type.Mod, d.Dims, d.NotNull
	if d.Base != 0 {
		f["typbasetype"], f["typtypmod"], f["typndims"] = d.Base, -1, 0
	}
	if d.Collation != "" {
		f["typcollation"] = v.collationOID(d.Collation)
	}
	if d.Default != "" {
		f["typdefault"], f["typdefaultbin"] = domainDefault(v.cat, d), domainDefault(v.cat, d)
	}
	for column, name := range map[string]string{"typinput": "domain_in", "typreceive": "domain_recv"} {
		if oid, ok := v.funcNamed(name); ok {
			f[column] = oid
		}
	}
	return f
}

func domainDefault(cat *catalog.Catalog, d *catalog.Domain) string {
	e, _ := sql.ParseExpr(d.Default) // it was printed from a tree
	return typedDefault(cat, d.Default, e, d.Type)
}

// domainConstraint is a check of a domain in pg_constraint.
func (v *View) domainConstraint(d *catalog.Domain, c *catalog.Constraint) fields {
	f := v.constraint(d.Row(), c)
	f["conrelid"], f["contypid"], f["connoinherit"] = 0, d.OID, false
	return f
}

// domainCheck writes a check of a domain as pg_get_constraintdef does, "" if there is none of
// that number.
func (v *View) domainCheck(oid types.OID, p printer) string {
	for _, d := range v.cat.Domains() {
		for i := range d.Checks {
			if d.Checks[i].OID == oid {
				text := "CHECK (" + p.domainCheck(d.Checks[i].Expr, d) + ")"
				if !d.Checks[i].Valid {
					text += " NOT VALID"
				}
				return text
			}
		}
	}
	return ""
}

func (v *View) infoDomains(emit func(fields)) {
	db := v.cat.Database().Name
	for _, d := range v.cat.Domains() {
		f := fields{"udt_catalog": db, "dtd_identifier": "1"}
		v.describeType(f, d.Type)
		f["domain_catalog"], f["domain_schema"], f["domain_name"] = db, d.Schema, d.Name
		if d.Default != "" {
			f["domain_default"] = v.printer(nobody{}, false).expr(domainDefault(v.cat, d), nil)
		}
		emit(f)
	}
}

// withDomains returns a view or a materialized view with the domains of its columns, and any other relation as it is.
// An array of a domain has no row in pg_type, so it keeps its base type.
func (v *View) withDomains(r *catalog.Relation) *catalog.Relation {
	if r.View == "" {
		return r
	}
	typed := binder.WithQueryDomains(r, v.bindEnv())
	for _, c := range typed.Visible() {
		if _, ok := v.cat.DomainByOID(c.Domain); !ok && c.Domain != 0 {
			c.Domain = 0
		}
	}
	return typed
}
