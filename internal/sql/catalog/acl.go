package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/types"
)

// ObjectKind is a kind of object that has an access list, in the letters of acldefault().
type ObjectKind byte

// Kinds of objects.
const (
	TableObject    ObjectKind = 'r' // views too
	SequenceObject ObjectKind = 's'
	SchemaObject   ObjectKind = 'n'
	DatabaseObject ObjectKind = 'd'
	ColumnObject   ObjectKind = 'c'
	FunctionObject ObjectKind = 'f'
)

// letterOrder is the order in which aclitem prints privileges.
const letterOrder = "arwdDxtXUCTc"

// AllPrivileges are the letters of the privileges that a kind of object has.
func AllPrivileges(kind ObjectKind) string {
	switch kind {
	case TableObject:
		return "arwdDxt"
	case SequenceObject:
		return "rwU"
	case SchemaObject:
		return "UC"
	case DatabaseObject:
		return "CTc"
	case ColumnObject:
		return "arwx"
	case FunctionObject:
		return "X"
	}
	return ""
}

// Grant is one entry of an access list: what one grantee has from one grantor. Grantee 0 is
// PUBLIC. A list that has lost its last entry keeps one without privileges, because an empty
// list is that of DefaultACL.
type Grant struct {
	Grantee    types.OID `json:"grantee"`
	Grantor    types.OID `json:"grantor"`
	Privileges string    `json:"privileges"`          // letters of PostgreSQL's aclitem, such as "arwdDxt"
	WithGrant  string    `json:"withGrant,omitempty"` // those of them that may be granted on
}

// Access is who may do what with one object.
type Access struct {
	Kind  ObjectKind
	Owner types.OID
	ACL   []Grant // empty: DefaultACL
}

// DefaultACL is what an object's list says before it is changed: the owner may do
// everything, and everyone may connect to a database and make temporary tables there.
func DefaultACL(kind ObjectKind, owner types.OID) []Grant {
	var acl []Grant
	if kind == DatabaseObject {
		acl = append(acl, Grant{Grantor: owner, Privileges: "Tc"})
	}
	if kind == FunctionObject {
		acl = append(acl, Grant{Grantor: owner, Privileges: "X"})
	}
	if kind != ColumnObject {
		acl = append(acl, Grant{Grantee: owner, Grantor: owner, Privileges: AllPrivileges(kind)})
	}
	return acl
}

// List is the list in force.
func (a Access) List() []Grant {
	if len(a.ACL) == 0 {
		return DefaultACL(a.Kind, a.Owner)
	}
	return a.ACL
}

// secret are the system relations that hold passwords, rules of access, or values of any table:
// superusers read them, and others only the columns that have an access list.
var secret = []string{"pg_authid", "pg_shadow", "pg_hba_file_rules", "pg_statistic", "pg_subscription", "lost_writes", "helios_lost_writes"}

// Access is who may do what with a relation. Everyone may read system relations; an index is
// its table's.
func (c *Catalog) Access(r *Relation) Access {
	if r.Kind == KindIndex {
		if table, ok := c.ByOID(r.Parent); ok {
			r = table
		}
	}
	a := Access{Kind: TableObject, Owner: r.Owner, ACL: r.ACL}
	if r.Kind == KindSequence {
		a.Kind = SequenceObject
	}
	if r.Virtual {
		a.Owner = SuperuserOID
		a.ACL = DefaultACL(a.Kind, a.Owner)
		if !slices.Contains(secret, r.Name) {
			a.ACL = append(a.ACL, Grant{Grantor: a.Owner, Privileges: "r"})
		}
	}
	return a
}

// Access is who may do what with a schema.
func (s *Schema) Access() Access { return Access{SchemaObject, s.Owner, s.ACL} }

// Access is who may do what with the database.
func (d *Database) Access() Access { return Access{DatabaseObject, d.Owner, d.ACL} }

// Privileges gives the letters that a role has on an object, itself or through roles whose
// privileges it inherits, and those of them that it may grant on.
func (c *Catalog) Privileges(role types.OID, a Access) (have, grantable string) {
	if r, ok := c.RoleByOID(role); ok && r.Superuser {
		return AllPrivileges(a.Kind), AllPrivileges(a.Kind)
	}
	has := c.inherited(role)
	if has[a.Owner] {
		grantable = AllPrivileges(a.Kind)
	}
	for _, g := range a.List() {
		if g.Grantee == 0 || has[g.Grantee] {
			have, grantable = have+g.Privileges, grantable+g.WithGrant
		}
	}
	if has[ReadAllDataOID] {
		have += predefined(a.Kind, "r")
	}
	if has[WriteAllDataOID] {
		have += predefined(a.Kind, "awd")
	}
	return have, grantable
}

// predefined gives what a role for all data has on a kind of object: its letters on tables
// and sequences, and the schemas that they lie in.
func predefined(kind ObjectKind, letters string) string {
	switch kind {
	case TableObject, SequenceObject:
		return letters
	case SchemaObject:
		return "U"
	}
	return ""
}

// May tells whether a role has one of the privileges (letters of aclitem) on an object.
func (c *Catalog) May(role types.OID, a Access, letters string) bool {
	have, _ := c.Privileges(role, a)
	return strings.ContainsAny(have, letters)
}

// MayColumn tells whether a role has a privilege on a column by the column's own list.
func (c *Catalog) MayColumn(role types.OID, r *Relation, col *Column, letters string) bool {
	return len(col.ACL) > 0 && c.May(role, Access{ColumnObject, r.Owner, col.ACL}, letters)
}

// UsablePath gives the schemas of a search path that a role may look into.
func (c *Catalog) UsablePath(role types.OID, path []string) []string {
	refused := func(name string) bool {
		s, ok := c.schemas[name]
		return ok && !c.May(role, s.Access(), "U")
	}
	if !slices.ContainsFunc(path, refused) {
		return path
	}
	return slices.DeleteFunc(slices.Clone(path), refused)
}

// MayLookIn refuses a qualified name in a schema that a role may not use: 42501. Whether the
// schema exists is another question.
func (c *Catalog) MayLookIn(role types.OID, name sql.Name) error {
	if len(name) < 2 {
		return nil
	}
	s, ok := c.schemas[name[len(name)-2]]
	if !ok || c.May(role, s.Access(), "U") {
		return nil
	}
	return types.Errorf("42501", "permission denied for schema %s", s.Name)
}

// Grantor tells in whose name a role grants or revokes privileges, and which of all it may:
// the owner's if it acts for it, else its own or that of a role it inherits from.
func (c *Catalog) Grantor(role types.OID, a Access, letters string) (grantor types.OID, options string) {
	if c.Acts(role, a.Owner) {
		return a.Owner, AllPrivileges(a.Kind)
	}
	grantor, options = role, a.Options(role)
	for _, other := range slices.Sorted(maps.Keys(c.inherited(role))) {
		if own := a.Options(other); len(Both(letters, own)) > len(Both(letters, options)) {
			grantor, options = other, own
		}
	}
	return grantor, options
}

// OrderLetters sorts privilege letters as aclitem prints them, each once.
func OrderLetters(letters string) string {
	var out []byte
	for i := range len(letterOrder) {
		if strings.IndexByte(letters, letterOrder[i]) >= 0 {
			out = append(out, letterOrder[i])
		}
	}
	return string(out)
}

// Without gives the letters that are not among others.
func Without(letters, others string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(others, r) {
			return -1
		}
		return r
	}, letters)
}

// Both gives the letters that are in both.
func Both(letters, others string) string { return Without(letters, Without(letters, others)) }

// Granted gives an object's list with more privileges in it. 0LP01 when a grant option
// would go back to where it comes from.
func (a Access) Granted(g Grant) ([]Grant, error) {
	if g.WithGrant != "" && g.Grantor != a.Owner && a.circular(g) {
		return nil, types.Errorf("0LP01", "grant options cannot be granted back to your own grantor")
	}
	acl := slices.Clone(a.List())
	acl = slices.DeleteFunc(acl, func(o Grant) bool { return o.Privileges == "" })
	i := slices.IndexFunc(acl, func(o Grant) bool { return o.Grantee == g.Grantee && o.Grantor == g.Grantor })
	if i < 0 {
		return append(acl, Grant{g.Grantee, g.Grantor, OrderLetters(g.Privileges), OrderLetters(g.WithGrant)}), nil
	}
	acl[i].Privileges = OrderLetters(acl[i].Privileges + g.Privileges)
	acl[i].WithGrant = OrderLetters(acl[i].WithGrant + g.WithGrant)
	return acl, nil
}

// circular tells whether the grantor holds its options only through the grantee.
func (a Access) circular(g Grant) bool {
	without := Access{a.Kind, a.Owner, slices.Clone(a.List())}
	for _, o := range a.List() {
		if o.Grantee == g.Grantee && o.WithGrant != "" {
			without.ACL, _ = without.Revoked(Grant{o.Grantee, o.Grantor, "", o.WithGrant}, true) // cascading never fails
		}
	}
	return Without(g.WithGrant, without.Options(g.Grantor)) != ""
}

// Options are the letters that a role itself may grant on.
func (a Access) Options(role types.OID) string {
	if role == a.Owner {
		return AllPrivileges(a.Kind)
	}
	out := ""
	for _, g := range a.List() {
		if g.Grantee == role {
			out += g.WithGrant
		}
	}
	return out
}

// Revoked gives an object's list without some privileges and grant options of a grantee from
// a grantor; a privilege takes its option along. What the grantee has granted on with a lost
// option goes too with cascade; without, 2BP01 says that it stands in the way.
func (a Access) Revoked(g Grant, cascade bool) ([]Grant, error) {
	acl := slices.Clone(a.List())
	i := slices.IndexFunc(acl, func(o Grant) bool { return o.Grantee == g.Grantee && o.Grantor == g.Grantor })
	if i < 0 {
		return acl, nil
	}
	lost := Both(acl[i].WithGrant, g.Privileges+g.WithGrant)
	acl[i].Privileges = Without(acl[i].Privileges, g.Privileges)
	acl[i].WithGrant = Without(acl[i].WithGrant, lost)
	next := Access{a.Kind, a.Owner, acl}
	if lost = Without(lost, next.Options(g.Grantee)); lost != "" {
		for _, o := range acl {
			on := Both(o.Privileges, lost)
			if o.Grantor != g.Grantee || on == "" {
				continue
			}
			if !cascade {
				return nil, types.Errorf("2BP01", "dependent privileges exist").WithHint("Use CASCADE to revoke them too.")
			}
			var err error
			if next.ACL, err = next.Revoked(Grant{o.Grantee, o.Grantor, on, on}, true); err != nil {
				return nil, err
			}
		}
	}
	return next.trimmed(), nil
}

// trimmed drops entries without privileges, but for the one that tells an empty list from
// none.
func (a Access) trimmed() []Grant {
	out := slices.DeleteFunc(slices.Clone(a.ACL), func(g Grant) bool { return g.Privileges == "" })
	if len(out) == 0 && a.Kind != ColumnObject {
		return []Grant{{Grantee: a.Owner, Grantor: a.Owner}}
	}
	return out
}

// Forgotten gives a list without anything that a role has or gave.
func (a Access) Forgotten(role types.OID) []Grant {
	for _, g := range slices.Clone(a.ACL) {
		if g.Grantee == role || g.Grantor == role {
			a.ACL, _ = a.Revoked(g, true) // cascading never fails
		}
	}
	return a.ACL
}

// SortACL gives a list in the order of its grantees, as PostgreSQL keeps default privileges.
func SortACL(acl []Grant) []Grant {
	return slices.SortedFunc(slices.Values(acl), func(a, b Grant) int {
		return cmp.Or(cmp.Compare(a.Grantee, b.Grantee), cmp.Compare(a.Grantor, b.Grantor))
	})
}

// Reowned gives a list after a change of owner: what the old one had and gave, the new one
// has and gave.
func Reowned(acl []Grant, from, to types.OID) []Grant {
	var out []Grant
	for _, g := range acl {
		if g.Grantee == from {
			g.Grantee = to
		}
		if g.Grantor == from {
			g.Grantor = to
		}
		i := slices.IndexFunc(out, func(o Grant) bool { return o.Grantee == g.Grantee && o.Grantor == g.Grantor })
		if i < 0 {
			out = append(out, g)
			continue
		}
		out[i].Privileges = OrderLetters(out[i].Privileges + g.Privileges)
		out[i].WithGrant = OrderLetters(out[i].WithGrant + g.WithGrant)
	}
	return out
}
