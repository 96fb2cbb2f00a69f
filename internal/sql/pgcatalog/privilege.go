package pgcatalog

import (
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql/builtin"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// letters are aclitem's letters of privileges.
var letters = map[string]string{
	"SELECT": "r", "INSERT": "a", "UPDATE": "w", "DELETE": "d", "TRUNCATE": "D", "REFERENCES": "x", "TRIGGER": "t",
	"RULE": "", "USAGE": "U", "CREATE": "C", "CONNECT": "c", "TEMPORARY": "T", "TEMP": "T", "EXECUTE": "X", "SET": "s",
	"ALTER SYSTEM": "A",
}

// HasPrivilege answers has_table_privilege and its like: true if the role has any of the
// privileges listed.
func (l *lookup) HasPrivilege(class, role string, object types.Value, sub int, privilege string) (has, ok bool, err error) {
	if role == "" {
		role = l.session.User()
	}
	r, found := l.view.cat.Role(role)
	if n, err := strconv.ParseUint(role, 10, 32); err == nil && !found {
		r, found = l.view.cat.RoleByOID(types.OID(n)) // builtin gives numbers as text
	}
	if !found {
		return false, false, types.Errorf("42704", "role \"%s\" does not exist", role)
	}
	if class, object, sub, err = l.column(class, object, sub); err != nil {
		return false, false, err
	}
	for word := range strings.SplitSeq(privilege, ",") {
		word, grant := strings.CutSuffix(strings.ToUpper(strings.TrimSpace(word)), " WITH GRANT OPTION")
		letter, known := letters[word]
		if class == builtin.ClassRole {
			of, ok, err := l.roleArg(object)
			if err != nil || !ok {
				return false, ok, err
			}
			has, known := l.view.mayRole(r.OID, of, strings.TrimSuffix(word, " WITH ADMIN OPTION"), grant || strings.HasSuffix(word, " WITH ADMIN OPTION"))
			if !known {
				return false, false, types.Errorf("22023", "unrecognized privilege type: \"%s\"", privilege)
			}
			if has {
				return true, true, nil
			}
			continue
		}
		if !known {
			return false, false, types.Errorf("22023", "unrecognized privilege type: \"%s\"", privilege)
		}
		this, ok, err := l.may(class, r.OID, object, sub, letter, grant)
		if err != nil || !ok || this {
			return this, ok, err
		}
	}
	return false, true, nil
}

// column turns what has_sequence_privilege and has_column_privilege ask about into a
// relation and a column of it: 0 for none, -1 for any.
func (l *lookup) column(class string, object types.Value, sub int) (string, types.Value, int, error) {
	switch class {
	case "pg_sequence":
		if r, ok := l.relationArg(object); ok && r.Kind != catalog.KindSequence {
			return "", types.Null, 0, types.Errorf("42809", "\"%s\" is not a sequence", r.Name)
		}
		return builtin.ClassRelation, object, 0, nil
	case "pg_attribute":
	default:
		return class, object, sub, nil
	}
	if object.Kind() != types.KindRecord {
		if sub == 0 {
			sub = anyColumn
		}
		return builtin.ClassRelation, object, sub, nil
	}
	pair := object.AsRecord()
	r, ok := l.relationArg(pair[0])
	if !ok {
		return builtin.ClassRelation, pair[0], 0, nil
	}
	c, ok := r.Column(pair[1].AsText())
	if !ok {
		return "", types.Null, 0, types.Errorf("42703", "column \"%s\" of relation \"%s\" does not exist", pair[1].AsText(), r.Name)
	}
	return builtin.ClassRelation, pair[0], int(r.AttNum(c.Num)), nil
}

// anyColumn asks about all columns of a relation together.
const anyColumn = -1

func (l *lookup) may(class string, role types.OID, object types.Value, sub int, letter string, grant bool) (has, ok bool, err error) {
	v := l.view
	switch class {
	case builtin.ClassRelation, builtin.ClassNamespace, builtin.ClassDatabase, builtin.ClassFunction, builtin.ClassType:
	default: // languages, tablespaces …: everyone may use them, a superuser alone may grant
		return !grant && letter == "U" || v.isSuper(role), true, nil
	}
	oid := types.OID(object.AsInt())
	if object.Kind() == types.KindText {
		if oid, ok = l.Lookup(class, object.AsText()); !ok {
			return false, false, l.missing(class, object.AsText())
		}
	}
	switch class {
	case builtin.ClassRelation:
		r, ok := v.cat.ByOID(oid)
		if ok {
			sub = r.StoredNum(sub)
		}
		if !ok || sub > len(r.Columns) {
			return false, false, nil
		}
		return v.mayRelation(role, r, letter, grant) || sub != 0 && v.mayColumn(role, r, sub, letter, grant), true, nil
	case builtin.ClassNamespace:
		for _, s := range v.cat.Schemas() {
			if s.OID == oid {
				return v.allowed(role, s.Access(), letter, grant), true, nil
			}
		}
		return false, false, nil
	case builtin.ClassDatabase:
		d, ok := v.databaseByOID(oid)
		return v.allowed(role, d.Access(), letter, grant), ok, nil
	}
	if f, ok := v.cat.FunctionByOID(oid); ok {
		return v.allowed(role, f.Access(), letter, grant), true, nil
	}
	// Functions and types: everyone may use them, a superuser alone may grant.
	return !grant && (letter == "X" || letter == "U") || v.isSuper(role), true, nil
}

// roleArg reads a role given by number or by name.
func (l *lookup) roleArg(v types.Value) (oid types.OID, ok bool, err error) {
	if v.Kind() != types.KindText {
		r, ok := l.view.cat.RoleByOID(types.OID(v.AsInt()))
		if !ok {
			return 0, false, nil
		}
		return r.OID, true, nil
	}
	r, ok := l.view.cat.Role(v.AsText())
	if !ok {
		return 0, false, types.Errorf("42704", "role \"%s\" does not exist", v.AsText())
	}
	return r.OID, true, nil
}

// mayRole answers pg_has_role for one of its words.
func (v *View) mayRole(role, of types.OID, word string, admin bool) (has, known bool) {
	switch {
	case admin && (word == "USAGE" || word == "MEMBER"):
		return v.cat.Administers(role, of), true
	case word == "USAGE":
		return v.cat.Acts(role, of), true
	case word == "MEMBER":
		return v.cat.MemberOf(role, of), true
	}
	return false, false
}

func (l *lookup) missing(class, name string) error {
	switch class {
	case builtin.ClassRelation:
		return types.Errorf("42P01", "relation \"%s\" does not exist", name)
	case builtin.ClassNamespace:
		return types.Errorf("3F000", "schema \"%s\" does not exist", name)
	case builtin.ClassDatabase:
		return types.Errorf("3D000", "database \"%s\" does not exist", name)
	case builtin.ClassFunction:
		return types.Errorf("42883", "function \"%s\" does not exist", name)
	}
	return types.Errorf("42704", "\"%s\" does not exist", name)
}

// allowed tells whether a role has a privilege (a letter of aclitem) on an object; grant
// asks for the right to hand it on.
func (v *View) allowed(role types.OID, on catalog.Access, letter string, grant bool) bool {
	have, grantable := v.cat.Privileges(role, on)
	if grant {
		have = grantable
	}
	return letter != "" && strings.Contains(have, letter)
}

// mayRelation tells whether a role has a privilege on a whole relation.
func (v *View) mayRelation(role types.OID, r *catalog.Relation, letter string, grant bool) bool {
	return v.allowed(role, v.cat.Access(r), letter, grant)
}

// mayColumn tells whether a role has a privilege on a column, or on any, by their own lists.
func (v *View) mayColumn(role types.OID, r *catalog.Relation, sub int, letter string, grant bool) bool {
	for i := range r.Columns {
		c := &r.Columns[i]
		if (sub == anyColumn || int(c.Num) == sub) && len(c.ACL) > 0 &&
			v.allowed(role, catalog.Access{Kind: catalog.ColumnObject, Owner: r.Owner, ACL: c.ACL}, letter, grant) {
			return true
		}
	}
	return false
}

func (v *View) isSuper(role types.OID) bool {
	r, ok := v.cat.RoleByOID(role)
	return ok && r.Superuser
}

func (v *View) roleOID(name string) types.OID {
	if r, ok := v.cat.Role(name); ok {
		return r.OID
	}
	return 0
}
