package ddl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// privilegeLetters are the letters of aclitem.
var privilegeLetters = map[string]string{
	"select": "r", "insert": "a", "update": "w", "delete": "d", "truncate": "D", "references": "x", "trigger": "t",
	"usage": "U", "create": "C", "connect": "c", "temporary": "T", "temp": "T",
	"execute": "X", "set": "s", "alter system": "A",
}

// grantKinds are the kinds of objects that GRANT knows.
var grantKinds = map[string]catalog.ObjectKind{
	"function": catalog.FunctionObject, "procedure": catalog.FunctionObject, "routine": catalog.FunctionObject,
	"table": catalog.TableObject, "sequence": catalog.SequenceObject,
	"schema": catalog.SchemaObject, "database": catalog.DatabaseObject,
}

// kindWords are kinds of objects in messages.
var kindWords = map[catalog.ObjectKind]string{
	catalog.TableObject: "relation", catalog.SequenceObject: "sequence", catalog.SchemaObject: "schema",
	catalog.DatabaseObject: "database", catalog.ColumnObject: "column", catalog.FunctionObject: "function",
}

func (a *applier) grant(s *sql.Grant) error {
	a.change.Tag = "GRANT"
	if s.Revoke {
		a.change.Tag = "REVOKE"
	}
	if s.Kind == "role" {
		a.change.Tag += " ROLE"
		return a.grantRoles(s)
	}
	kind, schemas := strings.CutPrefix(s.Kind, "all ")
	if schemas {
		kind = strings.TrimSuffix(kind, "s in schema")
	}
	if grantKinds[kind] == catalog.FunctionObject {
		return a.grantRoutines(s, kind, schemas)
	}
	if grantKinds[kind] == 0 {
		return notYet("GRANT ON "+strings.ToUpper(s.Kind), "Grant on tables, sequences, schemas and the database.")
	}
	for _, name := range s.Objects {
		var err error
		switch {
		case schemas:
			err = a.grantInSchema(s, kind, name[0])
		case kind == "schema":
			err = a.grantSchema(s, name[0])
		case kind == "database":
			err = a.grantDatabase(s, name[0])
		default:
			var r *catalog.Relation
			if r, err = a.resolve(name); err == nil {
				err = a.grantRelation(s, kind, r)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) grantInSchema(s *sql.Grant, kind, schema string) error {
	if _, ok := a.cat().Schema(schema); !ok {
		return types.Errorf("3F000", "schema %q does not exist", schema)
	}
	if err := a.cat().MayLookIn(a.user.OID, sql.Name{schema, ""}); err != nil {
		return err
	}
	var all []*catalog.Relation
	for r := range a.cat().Relations() {
		isTable := r.Kind == catalog.KindTable || r.Kind == catalog.KindView
		if r.Schema == schema && !r.Virtual && !r.Hidden && (kind == "table" && isTable || kind == "sequence" && r.Kind == catalog.KindSequence) {
			all = append(all, r)
		}
	}
	for _, r := range all {
		if err := a.grantRelation(s, kind, r); err != nil {
			return err
		}
	}
	return nil
}

// grantRelation grants on a table, view or sequence; GRANT … ON TABLE takes sequences, too.
func (a *applier) grantRelation(s *sql.Grant, kind string, r *catalog.Relation) error {
	switch {
	case r.Kind == catalog.KindIndex:
		return types.Errorf("42809", "%q is an index", r.Name)
	case kind == "sequence" && r.Kind != catalog.KindSequence:
		return types.Errorf("42809", "%q is not a sequence", r.Name)
	case r.Virtual || r.Hidden:
		return types.Errorf("42501", "permission denied: %q is a system catalog", r.Name)
	}
	on := a.cat().Access(r)
	letters, err := grantLetters(s, grantKinds[kind])
	if err != nil {
		return err
	}
	switch extra := catalog.Without(letters, catalog.AllPrivileges(on.Kind)); {
	case extra == "":
	case r.Kind != catalog.KindSequence:
		return types.Errorf("0LP01", "invalid privilege type USAGE for table")
	case len(s.Privileges) == 0:
		letters = catalog.AllPrivileges(on.Kind)
	default:
		a.warning("0LP01", "sequence %q only supports USAGE, SELECT, and UPDATE privileges", r.Name)
		letters = catalog.Without(letters, extra)
	}
	next := r.Clone()
	to := grantOn{on, letters, words[r.Kind], r.Name, ""}
	if letters != "" {
		if next.ACL, err = a.granted(s, to); err != nil {
			return err
		}
	}
	if err := a.grantColumns(s, to, next); err != nil {
		return err
	}
	return a.edit.ReplaceRelation(next)
}

// grantColumns grants on the columns that are named; what is revoked from a table goes from
// all its columns as well.
func (a *applier) grantColumns(s *sql.Grant, table grantOn, r *catalog.Relation) error {
	letters := make(map[*catalog.Column]string)
	if own := catalog.Both(table.letters, catalog.AllPrivileges(catalog.ColumnObject)); s.Revoke && own != "" {
		for i := range r.Columns {
			if len(r.Columns[i].ACL) > 0 {
				letters[&r.Columns[i]] += own
			}
		}
	}
	for _, p := range s.Privileges {
		for _, name := range p.Columns {
			c, ok := r.Column(name)
			if !ok || c.Hidden {
				return types.Errorf("42703", "column %q of relation %q does not exist", name, r.Name)
			}
			own, err := privilegeOf(p.Name, catalog.ColumnObject)
			if err != nil {
				return err
			}
			letters[c] += own
		}
	}
	for i := range r.Columns {
		c := &r.Columns[i]
		if letters[c] == "" {
			continue
		}
		on := catalog.Access{Kind: catalog.ColumnObject, Owner: r.Owner, ACL: c.ACL}
		acl, err := a.granted(s, grantOn{on, letters[c], words[r.Kind], r.Name, c.Name}, table.Access)
		if err != nil {
			return err
		}
		c.ACL = acl
	}
	return nil
}

func (a *applier) grantSchema(s *sql.Grant, name string) error {
	schema, ok := a.cat().Schema(name)
	if !ok {
		return types.Errorf("3F000", "schema %q does not exist", name)
	}
	letters, err := grantLetters(s, catalog.SchemaObject)
	if err != nil {
		return err
	}
	next := *schema
	if next.ACL, err = a.granted(s, grantOn{schema.Access(), letters, "schema", name, ""}); err != nil {
		return err
	}
	a.edit.PutSchema(&next)
	return nil
}

func (a *applier) grantDatabase(s *sql.Grant, name string) error {
	d, err := a.database(name)
	if err != nil {
		return err
	}
	letters, err := grantLetters(s, catalog.DatabaseObject)
	if err != nil {
		return err
	}
	if d.ACL, err = a.granted(s, grantOn{d.Access(), letters, "database", name, ""}); err != nil {
		return err
	}
	a.edit.PutDatabase(d)
	return nil
}

// grantOn is an object, what is granted on it, and its kind and name in messages.
type grantOn struct {
	catalog.Access
	letters    string
	kind, name string
	column     string // of the relation, "" for all of it
}

// granted gives an access list after GRANT or REVOKE. Around it, a column's table lends its
// grant options.
func (a *applier) granted(s *sql.Grant, on grantOn, around ...catalog.Access) ([]catalog.Grant, error) {
	grantor, options := a.cat().Grantor(a.user.OID, on.Access, on.letters)
	have, _ := a.cat().Privileges(a.user.OID, on.Access)
	for _, table := range around {
		more, _ := a.cat().Privileges(a.user.OID, table)
		have += more
		if by, more := a.cat().Grantor(a.user.OID, table, on.letters); len(catalog.Both(on.letters, more)) > len(catalog.Both(on.letters, options)) {
			grantor, options = by, more
		}
	}
	if options == "" && have == "" {
		return nil, types.Errorf("42501", "permission denied for %s %s", on.kind, on.name)
	}
	letters := catalog.Both(on.letters, options)
	a.tellPartial(s, on, letters)
	return a.changeList(s, on.Access, grantor, letters)
}

// tellPartial warns when less was granted or revoked than was asked for.
func (a *applier) tellPartial(s *sql.Grant, on grantOn, letters string) {
	code, done := "01007", "were granted"
	if s.Revoke {
		code, done = "01006", "could be revoked"
	}
	what := fmt.Sprintf("%q", on.name)
	if on.column != "" {
		what = fmt.Sprintf("column %q of relation %q", on.column, on.name)
	}
	switch {
	case letters == "":
		a.warning(code, "no privileges %s for %s", done, what)
	case len(s.Privileges) > 0 && len(letters) < len(catalog.OrderLetters(on.letters)):
		a.warning(code, "not all privileges %s for %s", done, what)
	}
}

// changeList gives an access list after letters went to, or from, all grantees.
func (a *applier) changeList(s *sql.Grant, on catalog.Access, grantor types.OID, letters string) ([]catalog.Grant, error) {
	for _, name := range s.Grantees {
		g := catalog.Grant{Grantor: grantor, Privileges: letters}
		if name != "public" {
			r, err := a.role(name)
			if err != nil {
				return nil, err
			}
			g.Grantee = r.OID
		} else if s.GrantOption && !s.Revoke {
			return nil, types.Errorf("0LP01", "grant options can only be granted to roles")
		}
		if s.GrantOption {
			g.WithGrant = letters
		}
		var err error
		if s.Revoke {
			if s.GrantOption {
				g.Privileges = ""
			}
			on.ACL, err = on.Revoked(g, s.Cascade)
		} else if letters != "" {
			on.ACL, err = on.Granted(g)
		}
		if err != nil {
			return nil, err
		}
	}
	return on.ACL, nil
}

// grantLetters gives the letters of the privileges that are granted on whole objects; none
// means all.
func grantLetters(s *sql.Grant, kind catalog.ObjectKind) (string, error) {
	if len(s.Privileges) == 0 {
		return catalog.AllPrivileges(kind), nil
	}
	letters := ""
	for _, p := range s.Privileges {
		if len(p.Columns) > 0 && kind == catalog.TableObject {
			continue
		}
		if len(p.Columns) > 0 {
			return "", types.Errorf("0LP01", "column privileges are only valid for relations")
		}
		own, err := privilegeOf(p.Name, kind)
		if err != nil {
			return "", err
		}
		letters += own
	}
	return catalog.OrderLetters(letters), nil
}

// privilegeOf gives a privilege's letter, or all letters of the kind for ALL.
func privilegeOf(name string, kind catalog.ObjectKind) (string, error) {
	if name == "" {
		return catalog.AllPrivileges(kind), nil
	}
	letter, ok := privilegeLetters[name]
	switch {
	case !ok:
		return "", types.Errorf("42601", "unrecognized privilege type %q", name)
	case kind == catalog.TableObject && letter == "U": // of a sequence that is named as a table
		return letter, nil
	case !strings.Contains(catalog.AllPrivileges(kind), letter):
		return "", types.Errorf("0LP01", "invalid privilege type %s for %s", strings.ToUpper(name), kindWords[kind])
	}
	return letter, nil
}

// defaultPrivileges is ALTER DEFAULT PRIVILEGES.
func (a *applier) defaultPrivileges(s *sql.DefaultPrivileges) error {
	kind, known := grantKinds[s.Grant.Kind]
	if !known || kind == catalog.DatabaseObject {
		return notYet("ALTER DEFAULT PRIVILEGES … ON "+strings.ToUpper(s.Grant.Kind)+"S", "Tables, sequences and schemas have default privileges.")
	}
	if kind == catalog.SchemaObject && len(s.Schemas) > 0 {
		return types.Errorf("0LP01", "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS")
	}
	letters, err := grantLetters(s.Grant, kind)
	if err != nil {
		return err
	}
	roles := s.Roles
	if len(roles) == 0 {
		roles = []string{"current_user"}
	}
	schemas := []types.OID{0}
	if len(s.Schemas) > 0 {
		schemas = nil
	}
	for _, name := range s.Schemas {
		schema, ok := a.cat().Schema(name)
		if !ok {
			return types.Errorf("3F000", "schema %q does not exist", name)
		}
		schemas = append(schemas, schema.OID)
	}
	for _, name := range roles {
		r, err := a.role(name)
		if err != nil {
			return err
		}
		if !a.cat().MemberOf(a.user.OID, r.OID) {
			return types.Errorf("42501", "must be member of role %q", r.Name)
		}
		next := *r
		next.Defaults = slices.Clone(r.Defaults)
		for _, schema := range schemas {
			if err := a.changeDefault(s.Grant, &next, schema, kind, letters); err != nil {
				return err
			}
		}
		a.edit.PutRole(&next)
	}
	return nil
}

// changeDefault changes one list of defaults; one that says nothing special is dropped. It counts as
// reviewed afterwards.
func (a *applier) changeDefault(s *sql.Grant, r *catalog.Role, schema types.OID, kind catalog.ObjectKind, letters string) error {
	d := catalog.Default{Database: defaults{a.edit}.database(schema), Schema: schema, Kind: kind}
	d.ACL = noDefault(d, r.OID)
	at := findDefault(r.Defaults, d)
	if at >= 0 {
		d.OID, d.ACL = r.Defaults[at].OID, r.Defaults[at].ACL
	}
	on := catalog.Access{Kind: kind, Owner: r.OID, ACL: d.ACL}
	if schema != 0 {
		on.Kind = catalog.ColumnObject // whose lists begin empty, as one of additions does
	}
	acl, err := a.changeList(s, on, r.OID, letters)
	if err != nil {
		return err
	}
	d.ACL = catalog.SortACL(acl)
	same := slices.Equal(d.ACL, noDefault(d, r.OID))
	switch {
	case same && at >= 0:
		r.Defaults = slices.Delete(r.Defaults, at, at+1)
	case same:
	case at >= 0:
		r.Defaults[at] = d
	default:
		d.OID = a.edit.NextOID()
		r.Defaults = append(r.Defaults, d)
	}
	return nil
}
