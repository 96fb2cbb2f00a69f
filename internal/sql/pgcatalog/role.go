package pgcatalog

import (
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func (v *View) authIDs(emit func(fields)) {
	for _, r := range v.cat.Roles() {
		f := roleFields(r)
		if r.Password != "" {
			f["rolpassword"] = r.Password
		}
		emit(f)
	}
}

func (v *View) roles(emit func(fields)) {
	for _, r := range v.cat.Roles() {
		f := roleFields(r)
		f["rolpassword"] = "********"
		var config []string
		for _, s := range r.Settings {
			if s.Database == 0 {
				config = append(config, s.Name+"="+s.Value)
			}
		}
		if config != nil {
			f["rolconfig"] = config
		}
		emit(f)
	}
}

func roleFields(r *catalog.Role) fields {
	f := fields{
		"oid": r.OID, "rolname": r.Name, "rolsuper": r.Superuser, "rolinherit": r.Inherit,
		"rolcreaterole": r.CreateRole, "rolcreatedb": r.CreateDB, "rolcanlogin": r.Login,
		"rolreplication": r.Replication, "rolbypassrls": r.BypassRLS, "rolconnlimit": r.ConnLimit,
	}
	if until, ok := r.PasswordUntil(); ok {
		f["rolvaliduntil"] = until
	}
	return f
}

func (v *View) users(emit func(fields)) {
	for _, r := range v.cat.Roles() {
		if r.Login {
			emit(userFields(r, "********"))
		}
	}
}

func (v *View) shadow(emit func(fields)) {
	for _, r := range v.cat.Roles() {
		if r.Login {
			emit(userFields(r, r.Password))
		}
	}
}

func userFields(r *catalog.Role, password string) fields {
	f := fields{
		"usename": r.Name, "usesysid": r.OID, "usecreatedb": r.CreateDB, "usesuper": r.Superuser,
		"userepl": r.Replication, "usebypassrls": r.BypassRLS,
	}
	if password != "" {
		f["passwd"] = password
	}
	if until, ok := r.PasswordUntil(); ok {
		f["valuntil"] = until
	}
	return f
}

func (v *View) groups(emit func(fields)) {
	for _, r := range v.cat.Roles() {
		if r.Login {
			continue
		}
		var members []types.OID
		for _, m := range v.cat.Roles() {
			if _, in := m.Membership(r.OID); in {
				members = append(members, m.OID)
			}
		}
		emit(fields{"groname": r.Name, "grosysid": r.OID, "grolist": members})
	}
}

func (v *View) memberships(emit func(fields)) {
	for _, m := range v.cat.Roles() {
		for _, group := range m.MemberOf {
			emit(fields{"roleid": group.Role, "member": m.OID, "grantor": group.Grantor, "admin_option": group.Admin})
		}
	}
}

func (v *View) databases(emit func(fields)) {
	for _, d := range v.cat.Databases() {
		f := fields{
			"oid": d.OID, "datname": d.Name, "datdba": d.Owner, "encoding": utf8Encoding, "datlocprovider": byte('c'),
			"datistemplate": d.Template, "datallowconn": !d.Closed, "datconnlimit": d.ConnLimit - 1, "datfrozenxid": 0,
			"dattablespace": 1663, "datacl": v.aclItems(d.ACL),
		}
		if f["datcollate"], f["datctype"] = d.Locale.Names(); d.Locale.ICU != "" {
			f["datlocprovider"], f["daticulocale"] = byte('i'), d.Locale.ICU
		}
		if stored, _ := d.Locale.Versions(); stored != "" {
			f["datcollversion"] = stored
		}
		emit(f)
	}
}

// databaseByOID finds a database; without one the zero value.
func (v *View) databaseByOID(oid types.OID) (catalog.Database, bool) {
	if d, ok := v.cat.DatabaseByOID(oid); ok {
		return *d, true
	}
	return catalog.Database{}, false
}

// startSettings are the rows of pg_db_role_setting.
func (v *View) startSettings(emit func(fields)) {
	rows := func(role types.OID, list []catalog.Setting) {
		var databases []types.OID
		config := map[types.OID][]string{}
		for _, s := range list {
			if config[s.Database] == nil {
				databases = append(databases, s.Database)
			}
			config[s.Database] = append(config[s.Database], s.Name+"="+s.Value)
		}
		for _, d := range databases {
			emit(fields{"setdatabase": d, "setrole": role, "setconfig": config[d]})
		}
	}
	for _, d := range v.cat.Databases() {
		rows(0, d.Settings)
	}
	for _, r := range v.cat.Roles() {
		rows(r.OID, r.Settings)
	}
}

// utf8Encoding is PostgreSQL's number for UTF8, the only encoding.
const utf8Encoding = 6

func (v *View) namespaces(emit func(fields)) {
	for _, s := range v.cat.Schemas() {
		emit(fields{"oid": s.OID, "nspname": s.Name, "nspowner": s.Owner, "nspacl": v.aclItems(s.ACL)})
	}
}

func (v *View) roleName(oid types.OID) string {
	if r, ok := v.cat.RoleByOID(oid); ok {
		return r.Name
	}
	return "unknown (OID=" + types.OID.Name(oid) + ")"
}

// aclItems prints an access list as aclitem[] does; nil for none.
func (v *View) aclItems(acl []catalog.Grant) any {
	if len(acl) == 0 {
		return nil
	}
	out := []string{}
	for _, g := range acl {
		if g.Privileges != "" {
			out = append(out, v.aclItem(g))
		}
	}
	return out
}

func (v *View) aclItem(g catalog.Grant) string {
	var b strings.Builder
	if g.Grantee != 0 {
		b.WriteString(sql.QuoteIdent(v.roleName(g.Grantee)))
	}
	b.WriteByte('=')
	for i := range len(g.Privileges) {
		b.WriteByte(g.Privileges[i])
		if strings.IndexByte(g.WithGrant, g.Privileges[i]) >= 0 {
			b.WriteByte('*')
		}
	}
	b.WriteByte('/')
	b.WriteString(sql.QuoteIdent(v.roleName(g.Grantor)))
	return b.String()
}

// defaultACLs are the rows of pg_default_acl.
func (v *View) defaultACLs(emit func(fields)) {
	for _, r := range v.cat.Roles() {
		for _, d := range v.cat.Defaults(r) {
			kind := byte(d.Kind)
			if d.Kind == catalog.SequenceObject {
				kind = 'S'
			}
			emit(fields{"oid": d.OID, "defaclrole": r.OID, "defaclnamespace": d.Schema, "defaclobjtype": kind, "defaclacl": v.aclItems(d.ACL)})
		}
	}
}
