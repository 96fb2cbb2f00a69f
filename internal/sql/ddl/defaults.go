package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// defaults edits the default privileges of roles.
type defaults struct{ edit *catalog.Edit }

// replace gives each role the entries that change returns for each of its own.
func (x defaults) replace(change func(*catalog.Role, catalog.Default) []catalog.Default) {
	for _, r := range x.edit.Catalog().Roles() {
		if len(r.Defaults) == 0 {
			continue
		}
		next := *r
		next.Defaults = nil
		for _, d := range r.Defaults {
			next.Defaults = append(next.Defaults, change(r, d)...)
		}
		x.edit.PutRole(&next)
	}
}

// migrate runs before a statement that changes default privileges or adds a database. It replaces each
// unscoped entry with a copy for every database but the built-in templates, so that grants which work
// go on working and reach no new database. It drops the entries of schemas that went with their database.
func (x defaults) migrate(stmt sql.Statement) {
	switch stmt.(type) {
	case *sql.DefaultPrivileges, *sql.DropOwned, *sql.CreateDatabase, *sql.ImportCatalog:
	default:
		return
	}
	cat := x.edit.Catalog()
	x.replace(func(_ *catalog.Role, d catalog.Default) (out []catalog.Default) {
		for _, db := range cat.Databases() {
			switch {
			case !cat.In(db.OID).HasDefault(d):
			case !d.Unscoped():
				return []catalog.Default{d}
			case db.OID != catalog.Template0OID && db.OID != catalog.Template1OID:
				out = append(out, catalog.Default{OID: x.edit.NextOID(), Kind: d.Kind, ACL: d.ACL, Database: db.OID, Unreviewed: true})
			}
		}
		return out
	})
}

// database returns the value of Default.Database for a new entry.
func (x defaults) database(schema types.OID) types.OID {
	if schema != 0 {
		return 0
	}
	return x.edit.Catalog().Database().OID
}

// clear drops the entries of a database that is about to be dropped or emptied.
func (x defaults) clear(database types.OID) {
	in := x.edit.Catalog().In(database)
	x.replace(func(_ *catalog.Role, d catalog.Default) []catalog.Default {
		if !d.Unscoped() && in.HasDefault(d) {
			return nil
		}
		return []catalog.Default{d}
	})
}

// copy gives a new database the entries of its template, except unreviewed ones. schemas maps the
// template's to those of the database.
func (x defaults) copy(template *catalog.Catalog, to types.OID, schemas map[types.OID]types.OID) {
	x.replace(func(_ *catalog.Role, d catalog.Default) []catalog.Default {
		own := catalog.Default{Kind: d.Kind, ACL: d.ACL, Schema: schemas[d.Schema]}
		if !template.HasDefault(d) || d.Unreviewed || d.Schema != 0 && own.Schema == 0 {
			return []catalog.Default{d}
		}
		if own.OID = x.edit.NextOID(); d.Schema == 0 {
			own.Database = to
		}
		return []catalog.Default{d, own}
	})
}

// disown is DROP OWNED in the current database: a role's entries go, and what others' grant to it.
func (x defaults) disown(role types.OID) {
	x.replace(func(r *catalog.Role, d catalog.Default) []catalog.Default {
		switch {
		case !x.edit.Catalog().HasDefault(d):
		case r.OID == role:
			return nil
		default:
			d.ACL = catalog.Access{Kind: catalog.ColumnObject, Owner: r.OID, ACL: d.ACL}.Forgotten(role)
			if slices.Equal(catalog.SortACL(d.ACL), noDefault(d, r.OID)) {
				return nil
			}
		}
		return []catalog.Default{d}
	})
}

// noDefault returns the list with which an entry says nothing.
func noDefault(d catalog.Default, role types.OID) []catalog.Grant {
	if d.Schema != 0 {
		return nil
	}
	return catalog.SortACL(catalog.DefaultACL(d.Kind, role))
}

// adopt makes the entries of an import, which are those of one database, belong to that database.
func (x defaults) adopt(roles []*catalog.Role, database types.OID) {
	for _, r := range roles {
		for i, d := range r.Defaults {
			if d.Unscoped() {
				r.Defaults[i].Database, r.Defaults[i].Unreviewed = database, true
			}
		}
	}
}

// addDefaults adds the missing default privileges: the unscoped ones, or those of a database.
func addDefaults(list, more []catalog.Default, unscoped bool) []catalog.Default {
	for _, d := range more {
		if d.Unscoped() == unscoped && findDefault(list, d) < 0 {
			list = append(slices.Clone(list), d)
		}
	}
	return list
}

// findDefault returns the position of the entry for the same objects as d, or -1.
func findDefault(list []catalog.Default, d catalog.Default) int {
	return slices.IndexFunc(list, func(x catalog.Default) bool {
		return x.Database == d.Database && x.Schema == d.Schema && x.Kind == d.Kind
	})
}
