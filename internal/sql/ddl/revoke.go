package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// revoker takes a role's privileges away for DROP OWNED.
type revoker struct {
	*applier
	from *catalog.Role
}

// revokeAll runs REVOKE ALL … CASCADE, as the statement's user, on each object of another owner whose access list names
// the role. As in PostgreSQL, what other grantors have given stays, and keeps the role from being dropped.
func (x revoker) revokeAll() (err error) {
	s := &sql.Grant{Revoke: true, Cascade: true, Grantees: []string{x.from.Name}}
	for _, d := range x.cat().Databases() {
		if err == nil && x.isListed(d.Access()) {
			err = x.grantDatabase(s, d.Name)
		}
	}
	for _, schema := range x.cat().Schemas() {
		if err == nil && x.isListed(schema.Access()) {
			err = x.grantSchema(s, schema.Name)
		}
	}
	for _, f := range x.cat().Functions() {
		if err == nil && x.isListed(f.Access()) {
			next := *f
			next.ACL, err = x.granted(s, grantOn{f.Access(), catalog.AllPrivileges(catalog.FunctionObject), f.Kind(), f.Name, ""})
			x.edit.PutFunction(&next)
		}
	}
	for _, r := range slices.Collect(x.cat().Relations()) {
		if err == nil && x.isListedIn(r) {
			err = x.grantRelation(s, "table", r)
		}
	}
	return err
}

// isListed reports whether the role is a grantee or a grantor of an object that it does not own.
func (x revoker) isListed(on catalog.Access) bool {
	names := func(g catalog.Grant) bool { return g.Grantee == x.from.OID || g.Grantor == x.from.OID }
	return on.Owner != x.from.OID && slices.ContainsFunc(on.ACL, names)
}

// isListedIn is isListed for a relation and its columns.
func (x revoker) isListedIn(r *catalog.Relation) bool {
	if r.Virtual || r.Hidden || r.Kind == catalog.KindIndex {
		return false
	}
	inColumn := func(c catalog.Column) bool { return x.isListed(catalog.Access{Owner: r.Owner, ACL: c.ACL}) }
	return x.isListed(x.cat().Access(r)) || slices.ContainsFunc(r.Columns, inColumn)
}
