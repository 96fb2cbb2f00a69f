package admin

import (
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

var defaultKinds = map[catalog.ObjectKind]string{
	catalog.TableObject: "tables", catalog.SequenceObject: "sequences", catalog.FunctionObject: "functions", catalog.SchemaObject: "schemas",
}

// unreviewedDefaultRows returns helios.unreviewed_default_privileges: the default privileges that a
// database has because an earlier release applied them to all.
func unreviewedDefaultRows(cat *catalog.Catalog) (rows []types.Row) {
	if cat == nil {
		return nil
	}
	for _, db := range cat.Databases() {
		if db.OID == catalog.Template0OID || db.OID == catalog.Template1OID {
			continue
		}
		for _, r := range cat.Roles() {
			for _, d := range cat.In(db.OID).Defaults(r) {
				if d.Unreviewed || d.Unscoped() {
					rows = append(rows, types.Row{types.Text(db.Name), types.Text(r.Name), types.Text(defaultKinds[d.Kind]), grantees(cat, r, d)})
				}
			}
		}
	}
	return rows
}

// grantees lists the roles other than its owner to which a default grants something.
func grantees(cat *catalog.Catalog, owner *catalog.Role, d catalog.Default) types.Value {
	var names []types.Value
	for _, g := range d.ACL {
		if g.Grantee == owner.OID || g.Privileges == "" {
			continue
		}
		name := "public"
		if r, ok := cat.RoleByOID(g.Grantee); ok {
			name = r.Name
		}
		names = append(names, types.Text(name))
	}
	return types.NewArray(types.TextOID, names)
}
