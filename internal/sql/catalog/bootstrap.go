package catalog

import "github.com/heliosdb/helios/types"

// Numbers of the objects every database starts with; PostgreSQL's own where it has one.
const (
	SuperuserOID         types.OID = 10
	PgCatalogOID         types.OID = 11
	PublicOID            types.OID = 2200
	InformationSchemaOID types.OID = 13000
	HeliosSchemaOID      types.OID = 16384
	DatabaseOID          types.OID = 16388 // the first database
	Template1OID         types.OID = 1
	Template0OID         types.OID = 4
	PostgresOID          types.OID = 5
)

// Bootstrap is the first catalog of a database and its rows: schemas pg_catalog,
// information_schema, public and helios, the predefined roles, and one superuser. password
// is its SCRAM-SHA-256 verifier, or "" for none.
func Bootstrap(database, superuser, password string) (*Catalog, []Change, error) {
	e := NewEdit(empty())
	e.draft.nextOID = types.FirstUserOID
	e.changed[counterKey] = true
	e.PutDatabase(Database{OID: DatabaseOID, Name: database, Owner: SuperuserOID})
	e.PutRole(&Role{
		OID: SuperuserOID, Name: superuser, Superuser: true, Login: true, Inherit: true, CreateDB: true,
		CreateRole: true, Replication: true, BypassRLS: true, ConnLimit: -1, Password: password,
	})
	for _, r := range predefinedRoles() {
		e.PutRole(r)
	}
	for _, s := range []Schema{
		{OID: PgCatalogOID, Name: "pg_catalog", System: true, Comment: "system catalog schema"},
		{OID: InformationSchemaOID, Name: "information_schema", System: true},
		{OID: PublicOID, Name: "public", Comment: "standard public schema"},
		{OID: HeliosSchemaOID, Name: "helios", System: true, Comment: "cluster views and functions"},
	} {
		s.Owner = SuperuserOID
		if !s.System {
			s.Owner = DatabaseOwnerOID
		}
		s.ACL = append(DefaultACL(SchemaObject, s.Owner), Grant{0, s.Owner, "U", ""})
		e.PutSchema(&s)
	}
	public, _ := e.draft.Schema("public")
	for _, d := range []Database{
		{OID: Template1OID, Name: "template1", Template: true, Comment: "default template for new databases"},
		{OID: Template0OID, Name: "template0", Template: true, Closed: true, Comment: "unmodifiable empty database"},
		{OID: PostgresOID, Name: "postgres", Comment: "default administrative connection database"},
	} {
		if d.Name == database {
			continue
		}
		d.Owner = SuperuserOID
		d.ACL = InitialDatabaseACL(d.OID)
		e.PutDatabase(d)
		e.Within(d.OID, func() {
			e.PutSchema(&Schema{OID: 16391 + d.OID, Name: public.Name, Comment: public.Comment, Owner: public.Owner, ACL: public.ACL})
		})
	}
	rows, err := e.Rows()
	if err != nil {
		return nil, nil, err
	}
	return e.Finish(0), rows, nil
}

// InitialDatabaseACL returns the privileges with which a database begins. Only the two templates have others than the default.
func InitialDatabaseACL(database types.OID) []Grant {
	if database != Template0OID && database != Template1OID {
		return nil
	}
	return []Grant{{0, SuperuserOID, "c", ""}, {SuperuserOID, SuperuserOID, "CTc", ""}}
}
