package ddl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/depend"
	"github.com/heliosdb/helios/internal/sql/tsearch"
	"github.com/heliosdb/helios/types"
)

// usesOfRole tells what a role owns and has privileges for.
func (a *applier) usesOfRole(oid types.OID) []string {
	var out []string
	mentions := func(g catalog.Grant) bool { return g.Grantee == oid || g.Grantor == oid }
	add := func(on catalog.Access, what string) {
		if on.Owner == oid {
			out = append(out, "owner of "+what)
		} else if slices.ContainsFunc(on.ACL, mentions) {
			out = append(out, "privileges for "+what)
		}
	}
	here := a.cat().Database().OID
	for _, d := range a.cat().Databases() {
		add(d.Access(), "database "+d.Name)
		out = append(out, ownedInDatabaseRow(d, oid)...)
		if n := objectsOf(a.cat(), oid, d.OID); n > 0 && d.OID != here {
			what := "objects"
			if n == 1 {
				what = "object"
			}
			out = append(out, fmt.Sprintf("%d %s in database %s", n, what, d.Name))
		}
	}
	for _, f := range a.cat().Functions() {
		add(f.Access(), depend.Describe(a.cat(), a.env.SearchPath, depend.Of(depend.Routine, f.OID)))
	}
	for _, s := range a.cat().Schemas() {
		add(s.Access(), "schema "+s.Name)
	}
	for _, o := range typesOf(a.cat(), func(owner types.OID) bool { return owner == oid }) {
		out = append(out, "owner of "+depend.Describe(a.cat(), a.env.SearchPath, o))
	}
	for _, r := range a.cat().Roles() {
		for _, each := range r.Defaults {
			what := fmt.Sprintf("default privileges on new %ss belonging to role %s", kindWords[each.Kind], r.Name)
			if s, ok := schemaByOID(a.cat(), each.Schema); ok {
				what += " in schema " + s.Name
			}
			for _, d := range a.cat().Databases() {
				if !a.cat().HasDefault(each) && a.cat().In(d.OID).HasDefault(each) {
					what += " in database " + d.Name
				}
			}
			add(catalog.Access{Kind: each.Kind, Owner: r.OID, ACL: each.ACL}, what)
		}
	}
	for r := range a.cat().Relations() {
		if r.Virtual || r.Hidden || r.Kind == catalog.KindIndex {
			continue
		}
		what := a.described(r)
		add(a.cat().Access(r), what)
		for _, name := range policiesNaming(r, oid) {
			out = append(out, "target of policy "+name+" on "+what)
		}
		for _, c := range r.Visible() {
			if r.Owner != oid && slices.ContainsFunc(c.ACL, mentions) {
				out = append(out, fmt.Sprintf("privileges for column %s of %s", c.Name, what))
			}
		}
	}
	return out
}

// ownedInDatabaseRow describes what a role owns of the objects that are stored with their database.
func ownedInDatabaseRow(d *catalog.Database, oid types.OID) (out []string) {
	for _, name := range publicationsOf(*d, func(owner types.OID) bool { return owner == oid }) {
		out = append(out, "owner of publication "+name)
	}
	for _, c := range d.Collations {
		if c.Owner == oid {
			out = append(out, "owner of collation "+c.Name)
		}
	}
	for _, x := range d.TextSearch.All() {
		if x.Owner == oid {
			out = append(out, "owner of "+tsearch.Kind(x.RegType())+" "+x.Name)
		}
	}
	for _, name := range subscriptionsOf(*d, func(owner types.OID) bool { return owner == oid }) {
		out = append(out, "owner of subscription "+name)
	}
	return out
}

func schemaByOID(cat *catalog.Catalog, oid types.OID) (*catalog.Schema, bool) {
	for _, s := range cat.Schemas() {
		if s.OID == oid {
			return s, true
		}
	}
	return nil, false
}

// ownedRoles finds the roles of DROP OWNED and REASSIGN OWNED, whose privileges the user must have.
func (a *applier) ownedRoles(names []string, verb string) ([]*catalog.Role, error) {
	var out []*catalog.Role
	for _, name := range names {
		r, err := a.role(name)
		if err != nil {
			return nil, err
		}
		if !a.cat().Acts(a.user.OID, r.OID) {
			return nil, types.Errorf("42501", "permission denied to %s objects", verb)
		}
		out = append(out, r)
	}
	for _, r := range out {
		if r.OID != catalog.SuperuserOID {
			continue
		}
		if verb == "drop" {
			return nil, types.Errorf("2BP01", "cannot drop objects owned by role %s because they are required by the database system", r.Name)
		}
		return nil, types.Errorf("2BP01", "cannot reassign ownership of objects owned by role %s because they are required by the database system", r.Name)
	}
	return out, nil
}

// dropOwned is DROP OWNED BY: the objects of some roles go, and the privileges that the user can revoke from them.
func (a *applier) dropOwned(s *sql.DropOwned) error {
	roles, err := a.ownedRoles(s.Roles, "drop")
	if err != nil {
		return err
	}
	for _, r := range roles {
		if err := cmp.Or(revoker{a, r}.revokeAll(), policies{a}.forgetRole(r.OID)); err != nil {
			return err
		}
		defaults{a.edit}.disown(r.OID)
	}
	owned := func(oid types.OID) bool {
		return slices.ContainsFunc(roles, func(r *catalog.Role) bool { return r.OID == oid })
	}
	for _, name := range publicationsOf(a.cat().Database(), owned) {
		if err := a.dropPublication(name, false); err != nil {
			return err
		}
	}
	return a.dropObjects(s.Cascade, objectsOwned(a.cat(), owned)...)
}

// objectsOwned returns what DROP OWNED drops.
func objectsOwned(cat *catalog.Catalog, owned func(types.OID) bool) (found []depend.Object) {
	add := func(kind depend.Kind, oid, owner types.OID) {
		if owned(owner) {
			found = append(found, depend.Of(kind, oid))
		}
	}
	for _, r := range relationsOf(cat, owned) {
		add(depend.Relation, r.OID, r.Owner)
	}
	for _, f := range cat.Functions() {
		add(depend.Routine, f.OID, f.Owner)
	}
	for _, c := range cat.Database().Collations {
		add(depend.Collation, c.OID, c.Owner)
	}
	for _, d := range cat.TextSearch().All() {
		add(depend.TextSearch, d.OID, d.Owner)
	}
	for _, s := range cat.Schemas() {
		if !s.System {
			add(depend.Schema, s.OID, s.Owner)
		}
	}
	return append(found, typesOf(cat, owned)...)
}

// typesOf returns the enumerated types, range types and domains whose owner is one of some, except those of extensions.
func typesOf(cat *catalog.Catalog, owned func(types.OID) bool) (found []depend.Object) {
	for _, e := range cat.Enums() {
		if owned(e.Owner) {
			found = append(found, depend.Of(depend.Enum, e.OID))
		}
	}
	for _, d := range cat.Domains() {
		if owned(d.Owner) && d.Extension == "" {
			found = append(found, depend.Of(depend.Domain, d.OID))
		}
	}
	return found
}

// giveTypes gives to a role the enumerated types, range types and domains whose owner is one of some.
func giveTypes(edit *catalog.Edit, owned func(types.OID) bool, to types.OID) {
	for _, e := range edit.Catalog().Enums() {
		if next := *e; owned(e.Owner) {
			next.Owner = to
			edit.PutEnum(&next)
		}
	}
	for _, d := range edit.Catalog().Domains() {
		if next := *d; owned(d.Owner) {
			next.Owner = to
			edit.PutDomain(&next)
		}
	}
}

// relationsOf lists the relations whose owner is one of some; sequences of tables come with them.
func relationsOf(cat *catalog.Catalog, owned func(types.OID) bool) []*catalog.Relation {
	var out []*catalog.Relation
	for r := range cat.Relations() {
		if r.Virtual || r.Hidden || r.Kind == catalog.KindIndex || !owned(r.Owner) || r.Sequence != nil && r.Sequence.OwnerTable != 0 {
			continue
		}
		out = append(out, r)
	}
	return out
}

// reassignOwned is REASSIGN OWNED BY: another role owns all that some roles own.
func (a *applier) reassignOwned(s *sql.ReassignOwned) error {
	roles, err := a.ownedRoles(s.Roles, "reassign")
	if err != nil {
		return err
	}
	to, err := a.role(s.To)
	if err != nil {
		return err
	}
	if !a.cat().Acts(a.user.OID, to.OID) {
		return types.Errorf("42501", "permission denied to reassign objects")
	}
	owned := func(oid types.OID) bool {
		return slices.ContainsFunc(roles, func(r *catalog.Role) bool { return r.OID == oid })
	}
	for _, name := range subscriptionsOf(a.cat().Database(), owned) {
		if err := a.giveSubscription(name, to.Name); err != nil {
			return err
		}
	}
	searchDefiner{a}.reassign(owned, to.OID)
	collationDefiner{a}.reassign(owned, to.OID)
	giveTypes(a.edit, owned, to.OID)
	for _, name := range publicationsOf(a.cat().Database(), owned) {
		if err := a.givePublication(name, to.Name); err != nil {
			return err
		}
	}
	for _, r := range relationsOf(a.cat(), owned) {
		if err := a.giveTo(r, to.OID); err != nil {
			return err
		}
	}
	changeRoutines(a.edit, catalog.Mention{}, func(f *catalog.Function) bool {
		was := f.Owner
		f.ACL, f.Owner = catalog.Reowned(f.ACL, was, to.OID), to.OID
		return owned(was)
	})
	for _, schema := range a.cat().Schemas() {
		if owned(schema.Owner) {
			giveSchema(a.edit, schema, to.OID)
		}
	}
	for _, d := range a.cat().Databases() {
		if next := *d; owned(next.Owner) {
			next.ACL = catalog.Reowned(next.ACL, next.Owner, to.OID)
			next.Owner = to.OID
			a.edit.PutDatabase(next)
		}
	}
	return nil
}

func giveSchema(edit *catalog.Edit, s *catalog.Schema, to types.OID) {
	next := *s
	next.ACL = catalog.Reowned(s.ACL, s.Owner, to)
	next.Owner = to
	edit.PutSchema(&next)
}

// giveTo gives a relation to another owner; its sequences and hidden tables follow.
func (a *applier) giveTo(r *catalog.Relation, to types.OID) error {
	all := append(ownedSequences(a.cat(), r.OID, 0), r)
	for _, x := range r.AllIndexes() {
		if keys, ok := a.cat().ByOID(x.Global); ok {
			all = append(all, keys)
		}
	}
	for _, each := range all {
		next := each.Clone()
		next.ACL = catalog.Reowned(next.ACL, next.Owner, to)
		for i := range next.Columns {
			next.Columns[i].ACL = catalog.Reowned(next.Columns[i].ACL, next.Owner, to)
		}
		next.Owner = to
		if err := a.edit.ReplaceRelation(next); err != nil {
			return err
		}
	}
	return nil
}
