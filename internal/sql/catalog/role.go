package catalog

import (
	"github.com/heliosdb/helios/types"
)

// Role is a user or group.
type Role struct {
	OID         types.OID    `json:"oid"`
	Name        string       `json:"name"`
	Superuser   bool         `json:"superuser,omitempty"`
	Login       bool         `json:"login,omitempty"`
	Inherit     bool         `json:"inherit,omitempty"`
	CreateDB    bool         `json:"createDB,omitempty"`
	CreateRole  bool         `json:"createRole,omitempty"`
	Replication bool         `json:"replication,omitempty"`
	BypassRLS   bool         `json:"bypassRLS,omitempty"`
	ConnLimit   int          `json:"connLimit"`          // -1 means none
	Password    string       `json:"password,omitempty"` // SCRAM-SHA-256 verifier, never clear text
	ValidUntil  string       `json:"validUntil,omitempty"`
	MemberOf    []Membership `json:"memberOf,omitempty"`
	Defaults    []Default    `json:"defaults,omitempty"` // of ALTER DEFAULT PRIVILEGES
	Settings    []Setting    `json:"settings,omitempty"` // of ALTER ROLE … SET
	Comment     string       `json:"comment,omitempty"`
}

// PasswordUntil is until when the role's password is good, a timestamptz; ok is false if that was
// never said.
func (r *Role) PasswordUntil() (until types.Value, ok bool) {
	if r.ValidUntil == "" {
		return types.Null, false
	}
	until, err := types.ParseText(types.T(types.TimestampTZOID), r.ValidUntil, nil)
	return until, err == nil
}

// Membership is a role's membership in another one.
type Membership struct {
	Role    types.OID `json:"role"`
	Grantor types.OID `json:"grantor"`
	Admin   bool      `json:"admin,omitempty"` // may make others members
}

// Numbers of the predefined roles, PostgreSQL's own.
const (
	MonitorOID         types.OID = 3373
	ReadAllSettingsOID types.OID = 3374
	ReadAllStatsOID    types.OID = 3375
	StatScanTablesOID  types.OID = 3377
	SignalBackendOID   types.OID = 4200
	CheckpointOID      types.OID = 4544
	DatabaseOwnerOID   types.OID = 6171
	ReadAllDataOID     types.OID = 6181
	WriteAllDataOID    types.OID = 6182
)

// predefinedRoles are in every first catalog. Nobody logs in as one; roles are made members.
func predefinedRoles() []*Role {
	var out []*Role
	for _, r := range []Role{
		{OID: DatabaseOwnerOID, Name: "pg_database_owner"},
		{OID: ReadAllDataOID, Name: "pg_read_all_data"},
		{OID: WriteAllDataOID, Name: "pg_write_all_data"},
		{OID: MonitorOID, Name: "pg_monitor", MemberOf: []Membership{
			{Role: ReadAllSettingsOID, Grantor: SuperuserOID}, {Role: ReadAllStatsOID, Grantor: SuperuserOID}, {Role: StatScanTablesOID, Grantor: SuperuserOID},
		}},
		{OID: ReadAllSettingsOID, Name: "pg_read_all_settings"},
		{OID: ReadAllStatsOID, Name: "pg_read_all_stats"},
		{OID: StatScanTablesOID, Name: "pg_stat_scan_tables"},
		{OID: SignalBackendOID, Name: "pg_signal_backend"},
		{OID: CheckpointOID, Name: "pg_checkpoint"},
	} {
		r.Inherit, r.ConnLimit = true, -1
		out = append(out, &r)
	}
	return out
}

// Membership finds a role's direct membership in another one.
func (r *Role) Membership(of types.OID) (Membership, bool) {
	for _, m := range r.MemberOf {
		if m.Role == of {
			return m, true
		}
	}
	return Membership{}, false
}

// members gives a role and all roles that it is a member of, directly or through others that
// step lets through. Whoever owns the database is a member of pg_database_owner.
func (c *Catalog) members(role types.OID, step func(*Role) bool) map[types.OID]bool {
	seen := map[types.OID]bool{}
	var visit func(oid types.OID)
	visit = func(oid types.OID) {
		r, ok := c.RoleByOID(oid)
		if seen[oid] || !ok {
			return
		}
		seen[oid] = true
		if !step(r) {
			return
		}
		for _, m := range r.MemberOf {
			visit(m.Role)
		}
		if oid == c.database.Owner {
			visit(DatabaseOwnerOID)
		}
	}
	visit(role)
	return seen
}

// inherited gives the roles whose privileges a role has without SET ROLE: NOINHERIT stops
// the way.
func (c *Catalog) inherited(role types.OID) map[types.OID]bool {
	return c.members(role, func(r *Role) bool { return r.Inherit })
}

// MemberOf tells whether a role is another one or a member of it, directly or through
// others: whether it may SET ROLE. Superusers are members of all.
func (c *Catalog) MemberOf(role, of types.OID) bool {
	if r, ok := c.RoleByOID(role); ok && r.Superuser {
		return true
	}
	return c.InGroup(role, of)
}

// InGroup is MemberOf for all alike: of superusers, too, the grants count.
func (c *Catalog) InGroup(role, of types.OID) bool {
	return role == of || c.members(role, func(*Role) bool { return true })[of]
}

// Acts tells whether a role has the privileges of another one, because it is that one, is a
// member and inherits, or is a superuser: whether it may do what only an owner may.
func (c *Catalog) Acts(role, as types.OID) bool {
	if r, ok := c.RoleByOID(role); ok && r.Superuser || role == as {
		return true
	}
	return c.inherited(role)[as]
}

// Administers tells whether a role may make others members of another one.
func (c *Catalog) Administers(role, of types.OID) bool {
	if r, ok := c.RoleByOID(role); ok && r.Superuser {
		return true
	}
	for oid := range c.members(role, func(*Role) bool { return true }) {
		if r, ok := c.RoleByOID(oid); ok {
			if m, ok := r.Membership(of); ok && m.Admin {
				return true
			}
		}
	}
	return false
}
