package catalog

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// PolicyCommand is the kind of statement that a policy restricts, as in pg_policy.polcmd.
type PolicyCommand byte

// The commands of policies. All but PolicyAll are the letters of the matching privileges.
const (
	PolicyAll    PolicyCommand = '*'
	PolicySelect PolicyCommand = 'r'
	PolicyInsert PolicyCommand = 'a'
	PolicyUpdate PolicyCommand = 'w'
	PolicyDelete PolicyCommand = 'd'
)

// PolicyCommands maps the keywords of CREATE POLICY … FOR to their commands.
var PolicyCommands = map[string]PolicyCommand{
	"all": PolicyAll, "select": PolicySelect, "insert": PolicyInsert, "update": PolicyUpdate, "delete": PolicyDelete,
}

// PolicyRow is the name by which the texts of a policy refer to its table. It is not the table's
// own, so the texts stay valid when the table is renamed or restored under another name.
const PolicyRow = "*policy*"

// Policy is a row-level security policy of a table.
type Policy struct {
	OID         types.OID     `json:"oid"`
	Name        string        `json:"name"`
	Command     PolicyCommand `json:"command"`
	Restrictive bool          `json:"restrictive,omitempty"`
	Roles       []types.OID   `json:"roles,omitempty"` // none stands for PUBLIC
	Using       string        `json:"using,omitempty"` // SQL text
	Check       string        `json:"check,omitempty"` // SQL text
	Comment     string        `json:"comment,omitempty"`

	using, check sql.Expr
}

// UsingExpr is the parsed Using, or nil.
func (p *Policy) UsingExpr() sql.Expr { return p.using }

// CheckExpr is the parsed Check, or nil.
func (p *Policy) CheckExpr() sql.Expr { return p.check }

// Policy finds one of the table's policies by name.
func (r *Relation) Policy(name string) (*Policy, bool) {
	i := slices.IndexFunc(r.Policies, func(p Policy) bool { return p.Name == name })
	if i < 0 {
		return nil, false
	}
	return &r.Policies[i], true
}

// RowSecurityApplies reports whether row-level security restricts a role on a table.
func (c *Catalog) RowSecurityApplies(role types.OID, r *Relation) bool {
	if !r.RowSecurity || !r.ForceRowSecurity && c.Acts(role, r.Owner) {
		return false
	}
	who, ok := c.RoleByOID(role)
	return !ok || !who.Superuser && !who.BypassRLS
}

// PoliciesFor returns the policies of a table that apply to a role's command, in order of name.
func (c *Catalog) PoliciesFor(role types.OID, r *Relation, command PolicyCommand) (out []*Policy) {
	for i := range r.Policies {
		p := &r.Policies[i]
		if p.Command != command && p.Command != PolicyAll {
			continue
		}
		if len(p.Roles) == 0 || slices.ContainsFunc(p.Roles, func(named types.OID) bool { return c.Acts(role, named) }) {
			out = append(out, p)
		}
	}
	return out
}
