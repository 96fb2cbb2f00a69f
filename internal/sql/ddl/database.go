package ddl

import (
	"slices"
	"strconv"
	"strings"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/types"
)

// Whether others are connected to a database, which nobody may then rename, drop or copy, is
// for the session to know: the catalog does not.

// database finds a database by name.
func (a *applier) database(name string) (catalog.Database, error) {
	for _, d := range a.cat().Databases() {
		if d.Name == name {
			return *d, nil
		}
	}
	return catalog.Database{}, types.Errorf("3D000", "database %q does not exist", name)
}

func (a *applier) ownDatabase(name string) (catalog.Database, error) {
	d, err := a.database(name)
	if err != nil {
		return d, err
	}
	return d, a.owns(d.Owner, "database", name)
}

// createDatabase copies the template's schemas, extensions and default privileges. It leaves a template with other
// objects to the session: see catalogcopy.TemplateCopy.
func (a *applier) createDatabase(s *sql.CreateDatabase) error {
	d := catalog.Database{Name: types.TruncateName(s.Name), Owner: a.user.OID}
	template := "template1"
	for _, o := range s.Options {
		var err error
		switch {
		case o.Value == nil: // DEFAULT
		case o.Name == "template":
			template = *o.Value
		case o.Name == "owner":
			d.Owner, err = a.newOwner(*o.Value)
		default:
			err = a.databaseOption(&d, o)
		}
		if err != nil {
			return err
		}
	}
	if !a.user.Superuser && !a.user.CreateDB {
		return types.Errorf("42501", "permission denied to create database")
	}
	from, err := a.database(template)
	if err != nil {
		return types.Errorf("3D000", "template database %q does not exist", template)
	}
	if !from.Template && !a.cat().Acts(a.user.OID, from.Owner) {
		return types.Errorf("42501", "permission denied to copy database %q", template)
	}
	if err := a.freeDatabase(d.Name); err != nil {
		return err
	}
	if d.Locale, err = (collationDefiner{a}).localeOf(from.Locale, s.Options); err != nil {
		return err
	}
	if catalogcopy.HasObjects(a.before.In(from.OID)) {
		refusal := types.Errorf("0A000", "copying database %q is not supported here", template).
			WithHint("Dump it with pg_dump and restore it into a new one.")
		if from.Region == nil && from.Importing == "" {
			refusal.Cause = &catalogcopy.TemplateCopy{Template: from.OID, Database: d}
		}
		return refusal
	}
	d.OID = a.edit.NextOID()
	a.edit.PutDatabase(d)
	return a.copyTemplate(a.before.In(from.OID), d.OID)
}

func (a *applier) freeDatabase(name string) error {
	if _, err := a.database(name); err == nil {
		return types.Errorf("42P04", "database %q already exists", name)
	}
	return nil
}

func (a *applier) copyTemplate(from *catalog.Catalog, to types.OID) error {
	schemas := map[types.OID]types.OID{}
	a.edit.Within(to, func() {
		for _, s := range from.Schemas() {
			if !s.System {
				next := *s
				next.OID = a.edit.NextOID()
				a.edit.PutSchema(&next)
				schemas[s.OID] = next.OID
			}
		}
		for _, x := range from.Extensions() {
			if x.Builtin() {
				continue
			}
			next := *x
			next.OID = a.edit.NextOID()
			a.edit.PutExtension(&next)
		}
	})
	defaults{a.edit}.copy(from, to, schemas)
	return nil
}

// databaseOption reads an option of CREATE or ALTER DATABASE.
func (a *applier) databaseOption(d *catalog.Database, o sql.Option) error {
	value := *o.Value
	switch o.Name {
	case "connection_limit":
		n, err := strconv.Atoi(value)
		if err != nil || n < -1 {
			return types.Errorf("22023", "invalid connection limit: %s", value)
		}
		d.ConnLimit = n + 1
	case "is_template":
		return setOption(&d.Template, o.Name, value)
	case "allow_connections":
		open := !d.Closed
		err := setOption(&open, o.Name, value)
		if d.Closed = !open; open {
			d.Importing = ""
		}
		return err
	case "encoding":
		if name := strings.ReplaceAll(strings.ToLower(value), "-", ""); name != "utf8" && name != "unicode" && name != "6" {
			return types.Errorf("0A000", "encoding %s is not supported", value).WithHint("Helios stores text in UTF8.")
		}
	case "locale", "lc_collate", "lc_ctype", "icu_locale", "builtin_locale", "locale_provider": // see localeOf
	case "collation_version", "strategy":
	case "oid":
		return notYet("choosing the OID of a database", "Leave OID out.")
	case "tablespace":
		if value != "pg_default" {
			return types.Errorf("42704", "tablespace %q does not exist", value)
		}
	default:
		return types.Errorf("42601", "option %q not recognized", o.Name)
	}
	return nil
}

func setOption(to *bool, name, value string) error {
	switch strings.ToLower(value) {
	case "true", "on", "1":
		*to = true
	case "false", "off", "0":
		*to = false
	default:
		return types.Errorf("42601", "%s requires a Boolean value", name)
	}
	return nil
}

// alterDatabase is ALTER DATABASE … WITH.
func (a *applier) alterDatabase(s *sql.AlterDatabase) error {
	d, err := a.ownDatabase(s.Name)
	if err != nil {
		return err
	}
	for _, o := range s.Options {
		if o.Value == nil || !slices.Contains([]string{"connection_limit", "is_template", "allow_connections", "tablespace"}, o.Name) {
			return types.Errorf("0A000", "option %q cannot be altered", o.Name)
		}
		if err := a.databaseOption(&d, o); err != nil {
			return err
		}
	}
	if d.Closed && d.OID == a.cat().Database().OID {
		return types.Errorf("55000", "cannot disallow connections for current database")
	}
	a.edit.PutDatabase(d)
	return nil
}

func (a *applier) renameDatabase(from, to string) error {
	d, err := a.ownDatabase(from)
	if err != nil {
		return err
	}
	if !a.user.Superuser && !a.user.CreateDB {
		return types.Errorf("42501", "permission denied to rename database")
	}
	if err := a.freeDatabase(to); err != nil {
		return err
	}
	if d.OID == a.cat().Database().OID {
		return types.Errorf("0A000", "current database cannot be renamed")
	}
	d.Name = to
	a.edit.PutDatabase(d)
	return nil
}

// dropDatabase drops a database with all that is in it.
func (a *applier) dropDatabase(name string, ifExists bool) error {
	d, err := a.database(name)
	if err != nil {
		return a.missing("database", name, ifExists, "3D000")
	}
	if err := a.owns(d.Owner, "database", name); err != nil {
		return err
	}
	switch {
	case d.Template:
		return types.Errorf("42809", "cannot drop a template database")
	case d.OID == a.cat().Database().OID:
		return types.Errorf("55006", "cannot drop the currently open database")
	case len(d.Subscriptions) > 0:
		return types.Errorf("55006", "database %q is being used by logical replication subscription", name)
	case d.OID == catalog.DatabaseOID:
		return types.Errorf("2BP01", "cannot drop database %s because it is required by the database system", name).
			WithHint("It is the cluster's first database. It can be renamed.")
	}
	if err := withoutBranches(a.cat(), d); err != nil {
		return err
	}
	a.dropRelationsOf(d.OID)
	defaults{a.edit}.clear(d.OID)
	a.edit.DropDatabase(d.OID)
	for _, r := range a.cat().Roles() {
		if kept := without(r.Settings, func(s catalog.Setting) bool { return s.Database == d.OID }); len(kept) < len(r.Settings) {
			next := *r
			next.Settings = kept
			a.edit.PutRole(&next)
		}
	}
	return nil
}

func (a *applier) dropRelationsOf(database types.OID) {
	for r := range a.before.In(database).Relations() {
		if r.Virtual || r.Kind == catalog.KindIndex {
			continue
		}
		a.edit.DropRelation(r.OID)
		switch r.Kind {
		case catalog.KindTable:
			a.fill(Fill{Kind: DropTable, Table: r.OID})
		case catalog.KindSequence:
			a.fill(Fill{Kind: DropSequence, Table: r.OID})
		}
	}
}

// objectsOf counts what a role owns or has privileges for in a database.
func objectsOf(cat *catalog.Catalog, role, database types.OID) (n int) {
	mentions := func(on catalog.Access) bool {
		return on.Owner == role || slices.ContainsFunc(on.ACL, func(g catalog.Grant) bool { return g.Grantee == role || g.Grantor == role })
	}
	cat = cat.In(database)
	for _, s := range cat.Schemas() {
		if !s.System && mentions(s.Access()) {
			n++
		}
	}
	for r := range cat.Relations() {
		if !r.Virtual && !r.Hidden && r.Kind != catalog.KindIndex && mentions(cat.Access(r)) {
			n++
		}
		for _, c := range r.Visible() {
			if !r.Hidden && r.Owner != role && mentions(catalog.Access{ACL: c.ACL}) {
				n++
			}
		}
		n += len(policiesNaming(r, role))
	}
	for _, f := range cat.Functions() {
		if mentions(f.Access()) {
			n++
		}
	}
	for _, e := range cat.Enums() {
		if e.Owner == role {
			n++
		}
	}
	for _, d := range cat.Domains() {
		if d.Owner == role {
			n++
		}
	}
	return n
}

// alterSettings is ALTER ROLE or DATABASE … SET, whose value the session has checked.
func (a *applier) alterSettings(s *sql.AlterSettings) error {
	a.change.Tag = "ALTER ROLE"
	var d catalog.Database
	var err error
	if s.Database != "" {
		if d, err = a.database(s.Database); err != nil {
			return err
		}
	}
	switch {
	case s.Role != "":
		r, err := a.role(s.Role)
		if err != nil {
			return err
		}
		if r.OID != a.user.OID {
			if err := a.mayManage("alter", r.Superuser); err != nil {
				return err
			}
		}
		next := *r
		next.Settings = changed(r.Settings, d.OID, s.Set)
		a.edit.PutRole(&next)
		return nil
	case s.Database == "":
		return notYet("ALTER ROLE ALL SET", "Set it for each database.")
	}
	a.change.Tag = "ALTER DATABASE"
	if err := a.owns(d.Owner, "database", d.Name); err != nil {
		return err
	}
	d.Settings = changed(d.Settings, d.OID, s.Set)
	a.edit.PutDatabase(d)
	return nil
}

// changed gives a list of settings after SET or RESET.
func changed(list []catalog.Setting, database types.OID, set *sql.Set) []catalog.Setting {
	if set.Reset && set.Name == "all" {
		return without(list, func(s catalog.Setting) bool { return s.Database == database })
	}
	out := without(list, func(s catalog.Setting) bool {
		return s.Database == database && strings.EqualFold(s.Name, set.Name)
	})
	if set.Reset || len(set.Values) == 0 {
		return out
	}
	return append(out, catalog.Setting{Database: database, Name: set.Name, Value: set.Values[0].(*sql.Literal).Text})
}

func without(list []catalog.Setting, drop func(catalog.Setting) bool) []catalog.Setting {
	return slices.DeleteFunc(slices.Clone(list), drop)
}
