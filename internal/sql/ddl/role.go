package ddl

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// role finds a role by its name or by a word for the current one.
func (a *applier) role(name string) (*catalog.Role, error) {
	switch name {
	case "current_user", "current_role", "session_user":
		return a.user, nil
	}
	if r, ok := a.cat().Role(name); ok {
		return r, nil
	}
	return nil, types.Errorf("42704", "role %q does not exist", name)
}

// mayManage holds that the user may create and change roles; only superusers make or
// change superusers.
func (a *applier) mayManage(verb string, superuser bool) error {
	switch {
	case a.user.Superuser:
		return nil
	case superuser:
		return types.Errorf("42501", "must be superuser to %s superusers", verb)
	case !a.user.CreateRole:
		return types.Errorf("42501", "permission denied to %s role", verb)
	}
	return nil
}

// mayMake holds that the user may create a role with these attributes.
func (a *applier) mayMake(r *catalog.Role) error {
	switch {
	case a.user.Superuser:
		return nil
	case r.Superuser:
		return types.Errorf("42501", "must be superuser to create superusers")
	case r.Replication:
		return types.Errorf("42501", "must be superuser to create replication users")
	case r.BypassRLS:
		return types.Errorf("42501", "must be superuser to create bypassrls users")
	}
	return a.mayManage("create", false)
}

// mayAlter holds that the user may make one role of another.
func (a *applier) mayAlter(old, next *catalog.Role) error {
	switch {
	case a.user.Superuser:
		return nil
	case old.Superuser || next.Superuser:
		return types.Errorf("42501", "must be superuser to alter superuser roles or change superuser attribute")
	case old.Replication || next.Replication:
		return types.Errorf("42501", "must be superuser to alter replication roles or change replication attribute")
	case old.BypassRLS != next.BypassRLS:
		return types.Errorf("42501", "must be superuser to change bypassrls attribute")
	case !a.user.CreateRole:
		return types.Errorf("42501", "permission denied")
	}
	return nil
}

// reservedRole tells whether a role is one that the system itself needs as it is: all that
// are in the first catalog but the superuser.
func reservedRole(r *catalog.Role) bool {
	return r.OID < types.FirstUserOID && r.OID != catalog.SuperuserOID
}

func checkRoleName(name string) error {
	switch {
	case slices.Contains([]string{"public", "none", "current_user", "current_role", "session_user"}, name):
		return types.Errorf("42939", "role name %q is reserved", name)
	case strings.HasPrefix(name, "pg_"):
		return types.Errorf("42939", "role name %q is reserved", name).
			WithDetail("Role names starting with \"pg_\" are reserved.")
	}
	return nil
}

func (a *applier) createRole(s *sql.CreateRole) error {
	name := types.TruncateName(s.Name)
	if err := checkRoleName(name); err != nil {
		return err
	}
	r := &catalog.Role{OID: a.edit.NextOID(), Name: name, Login: s.Login, Inherit: true, ConnLimit: -1}
	joins, err := a.roleOptions(r, s.Options)
	if err != nil {
		return err
	}
	if err := a.mayMake(r); err != nil {
		return err
	}
	if _, ok := a.cat().Role(name); ok {
		return types.Errorf("42710", "role %q already exists", name)
	}
	a.edit.PutRole(r)
	for _, j := range joins {
		if err := a.mayJoin(j.group); err != nil {
			return err
		}
		if err := a.join(j.group, j.member, a.user.OID, j.admin); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) alterRole(s *sql.AlterRole) error {
	old, err := a.role(s.Name)
	if err != nil {
		return err
	}
	if reservedRole(old) {
		return types.Errorf("42939", "role name %q is reserved", old.Name).WithDetail("Cannot alter reserved roles.")
	}
	next := *old
	own := old.OID == a.user.OID && !slices.ContainsFunc(s.Options, func(o sql.Option) bool { return o.Name != "password" })
	if _, err := a.roleOptions(&next, s.Options); err != nil {
		return err
	}
	if !own {
		if err := a.mayAlter(old, &next); err != nil {
			return err
		}
	}
	if old.OID == catalog.SuperuserOID && !next.Superuser {
		return types.Errorf("42501", "permission denied to alter role").
			WithDetail("The bootstrap user must have the SUPERUSER attribute.")
	}
	a.edit.PutRole(&next)
	return nil
}

// joining is a membership to be made.
type joining struct {
	group, member string
	admin         bool
}

// roleOptions sets what options say, and gives the memberships to be made.
func (a *applier) roleOptions(r *catalog.Role, options []sql.Option) (joins []joining, err error) {
	flags := map[string]*bool{
		"superuser": &r.Superuser, "inherit": &r.Inherit, "createrole": &r.CreateRole, "createdb": &r.CreateDB,
		"canlogin": &r.Login, "isreplication": &r.Replication, "bypassrls": &r.BypassRLS,
	}
	said := make(map[string]bool)
	for _, o := range options {
		if said[o.Name] {
			return nil, types.Errorf("42601", "conflicting or redundant options")
		}
		said[o.Name] = true
		if flag, ok := flags[o.Name]; ok {
			*flag = *o.Value == "true"
			continue
		}
		switch o.Name {
		case "password":
			r.Password, err = a.password(o.Value)
		case "connectionlimit":
			r.ConnLimit, err = strconv.Atoi(*o.Value)
			if err != nil || r.ConnLimit < -1 {
				err = types.Errorf("22023", "invalid connection limit: %s", *o.Value)
			}
		case "validUntil":
			var v types.Value
			t := types.T(types.TimestampTZOID)
			if v, err = types.ParseText(t, *o.Value, a.io()); err == nil {
				r.ValidUntil = types.ToText(t, v)
			}
		case "addroleto":
			for _, group := range o.List {
				joins = append(joins, joining{group: group, member: r.Name})
			}
		case "rolemembers", "adminmembers":
			for _, member := range o.List {
				joins = append(joins, joining{r.Name, member, o.Name == "adminmembers"})
			}
		case "sysid":
			a.notice("00000", "SYSID can no longer be specified")
		default:
			err = notYet("role option "+strings.ToUpper(o.Name), "Leave it out.")
		}
		if err != nil {
			return nil, err
		}
	}
	return joins, nil
}

// password gives what to store of a password, "" for none.
func (a *applier) password(text *string) (string, error) {
	if text == nil {
		return "", nil
	}
	if *text == "" {
		a.notice("00000", "empty string is not a valid password, clearing password")
	}
	return StoredPassword(*text, a.env.Password)
}

// StoredPassword gives what is stored of a password: what Env.Password makes of it, "" if it is
// empty. An MD5 hash is refused: it would be taken for a password.
func StoredPassword(text string, verifier func(string) (string, error)) (string, error) {
	hash, md5 := strings.CutPrefix(text, "md5")
	switch {
	case text == "":
		return "", nil
	case md5 && len(hash) == 32 && strings.Trim(hash, "0123456789abcdef") == "":
		return "", types.Errorf("0A000", "MD5 passwords are not supported").WithHint("Give the password in plain text or as a SCRAM-SHA-256 verifier.")
	case verifier == nil:
		return "", types.Errorf("0A000", "passwords cannot be stored here")
	}
	return verifier(text)
}

func (a *applier) renameRole(from, to string) error {
	r, err := a.role(from)
	if err != nil {
		return err
	}
	if reservedRole(r) {
		return types.Errorf("42939", "role name %q is reserved", r.Name).WithDetail("Cannot alter reserved roles.")
	}
	if err := checkRoleName(to); err != nil {
		return err
	}
	if err := a.mayManage("rename", r.Superuser); err != nil {
		return err
	}
	if r.OID == a.user.OID {
		return types.Errorf("0A000", "current user cannot be renamed")
	}
	if _, ok := a.cat().Role(to); ok {
		return types.Errorf("42710", "role %q already exists", to)
	}
	next := *r
	next.Name = to
	a.edit.PutRole(&next)
	return nil
}

func (a *applier) dropRole(name string, ifExists bool) error {
	r, err := a.role(name)
	if err != nil {
		return a.missing("role", name, ifExists, "42704")
	}
	if err := a.mayManage("drop", r.Superuser); err != nil {
		return err
	}
	switch {
	case r.OID == a.user.OID:
		return types.Errorf("55006", "current user cannot be dropped")
	case r.OID < types.FirstUserOID:
		return types.Errorf("2BP01", "cannot drop role %s because it is required by the database system", name)
	}
	if uses := a.usesOfRole(r.OID); len(uses) > 0 {
		return types.Errorf("2BP01", "role %q cannot be dropped because some objects depend on it", name).
			WithDetail("%s", strings.Join(uses, "\n"))
	}
	for _, other := range a.cat().Roles() {
		if _, in := other.Membership(r.OID); in {
			a.edit.PutRole(withoutMembership(other, r.OID))
		}
	}
	a.edit.DropRole(name)
	return nil
}
