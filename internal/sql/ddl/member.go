package ddl

import (
	"slices"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

func (a *applier) grantRoles(s *sql.Grant) error {
	grantor, err := a.roleGrantor(s)
	if err != nil {
		return err
	}
	for _, group := range s.Roles {
		if err := a.mayJoin(group); err != nil {
			return err
		}
		for _, member := range s.Grantees {
			var err error
			if s.Revoke {
				err = a.leave(group, member, s.GrantOption)
			} else {
				err = a.join(group, member, grantor, s.GrantOption)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// roleGrantor returns the role that a membership records as its grantor. Only a superuser may
// name another role in GRANTED BY; REVOKE ignores the clause, as in PostgreSQL.
func (a *applier) roleGrantor(s *sql.Grant) (types.OID, error) {
	if s.Grantor == "" || s.Revoke {
		return a.user.OID, nil
	}
	grantor, err := a.role(s.Grantor)
	if err != nil {
		return 0, err
	}
	if grantor.OID != a.user.OID && !a.user.Superuser {
		return 0, types.Errorf("42501", "must be superuser to set grantor")
	}
	return grantor.OID, nil
}

// mayJoin holds that the user may change who is a member of a group.
func (a *applier) mayJoin(group string) error {
	g, err := a.role(group)
	switch {
	case err != nil || a.user.Superuser:
		return err
	case g.Superuser:
		return types.Errorf("42501", "must be superuser to alter superusers")
	case !a.user.CreateRole && !a.cat().Administers(a.user.OID, g.OID):
		return types.Errorf("42501", "must have admin option on role %q", g.Name)
	}
	return nil
}

// join makes a role a member of a group: 0LP01 if that closed a circle.
func (a *applier) join(group, member string, grantor types.OID, admin bool) error {
	g, err := a.role(group)
	if err != nil {
		return err
	}
	m, err := a.role(member)
	if err != nil {
		return err
	}
	switch {
	case g.OID == catalog.DatabaseOwnerOID:
		return types.Refusal("role %q cannot have explicit members", g.Name)
	case m.OID == catalog.DatabaseOwnerOID:
		return types.Refusal("role %q cannot be a member of any role", m.Name)
	case a.cat().InGroup(g.OID, m.OID):
		return types.Errorf("0LP01", "role %q is a member of role %q", g.Name, m.Name)
	}
	next := *m
	next.MemberOf = slices.Clone(m.MemberOf)
	i := slices.IndexFunc(m.MemberOf, func(x catalog.Membership) bool { return x.Role == g.OID })
	switch {
	case i < 0:
		next.MemberOf = append(next.MemberOf, catalog.Membership{Role: g.OID, Grantor: grantor, Admin: admin})
	case !admin || m.MemberOf[i].Admin:
		a.notice("00000", "role %q is already a member of role %q", m.Name, g.Name)
		return nil
	default:
		next.MemberOf[i].Admin = true
	}
	a.edit.PutRole(&next)
	return nil
}

// leave ends a membership, or only its admin option.
func (a *applier) leave(group, member string, adminOnly bool) error {
	g, err := a.role(group)
	if err != nil {
		return err
	}
	m, err := a.role(member)
	if err != nil {
		return err
	}
	if _, in := m.Membership(g.OID); !in {
		a.warning("01000", "role %q is not a member of role %q", m.Name, g.Name)
		return nil
	}
	if !adminOnly {
		a.edit.PutRole(withoutMembership(m, g.OID))
		return nil
	}
	next := *m
	next.MemberOf = slices.Clone(m.MemberOf)
	for i := range next.MemberOf {
		if next.MemberOf[i].Role == g.OID {
			next.MemberOf[i].Admin = false
		}
	}
	a.edit.PutRole(&next)
	return nil
}

func withoutMembership(r *catalog.Role, group types.OID) *catalog.Role {
	next := *r
	next.MemberOf = slices.DeleteFunc(slices.Clone(r.MemberOf), func(m catalog.Membership) bool { return m.Role == group })
	return &next
}
