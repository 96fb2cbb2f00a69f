package ddl

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// define applies statements in a database.
func (s *session) define(database, text string) {
	s.t.Helper()
	parsed, err := sql.Parse(text)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, p := range parsed {
		d, _ := s.cat.FindDatabase(database)
		change, err := Apply(s.cat.In(d.OID), p.Statement, Env{User: "helios", SearchPath: []string{"public"}})
		if err != nil {
			s.t.Fatalf("%s: %v", p.Text, err)
		}
		rows, err := change.Edit.Rows()
		if err != nil {
			s.t.Fatal(err)
		}
		s.keep(rows)
		s.reload()
	}
}

// wantDefault checks whether reader may read a new table of a database, and whether that is to be reviewed.
func (s *session) wantDefault(database string, reads, unreviewed bool) {
	s.t.Helper()
	d, _ := s.cat.FindDatabase(database)
	cat := s.cat.In(d.OID)
	owner, _ := cat.Role("helios")
	on := catalog.Access{Kind: catalog.TableObject, Owner: owner.OID, ACL: cat.NewACL(owner, catalog.TableObject, 0)}
	entries := cat.Defaults(owner)
	listed := len(entries) > 0 && (entries[0].Unreviewed || entries[0].Unscoped())
	if got := cat.May(cat.RoleOID("reader"), on, "r"); got != reads || listed != unreviewed {
		s.t.Errorf("%s: reads %t, unreviewed %t; want %t, %t", database, got, listed, reads, unreviewed)
	}
}

func TestUnscopedDefaultsMigrate(t *testing.T) {
	const grant = "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader"
	s := newSession(t)
	s.define("heliosdb", "CREATE ROLE reader; CREATE DATABASE meant; CREATE DATABASE other; CREATE DATABASE gone")
	gone, _ := s.cat.FindDatabase("gone")
	public, _ := s.cat.In(gone.OID).Schema("public")
	s.define("meant", grant+"; DROP DATABASE gone")
	// Release 0.1.0 has stored entries without their database, and has left those of dropped schemas.
	edit := catalog.NewEdit(s.cat)
	defaults{edit}.replace(func(_ *catalog.Role, d catalog.Default) []catalog.Default {
		return []catalog.Default{{Kind: d.Kind, ACL: d.ACL, Schema: public.OID}, {Kind: d.Kind, ACL: d.ACL}}
	})
	s.take(edit)
	s.wantDefault("other", true, true)
	meant, _ := s.cat.FindDatabase("meant")
	old, err := catalogcopy.Export(s.cat, meant.OID)
	if err != nil {
		t.Fatal(err)
	}

	s.define("heliosdb", "CREATE DATABASE later")
	s.wantDefault("later", false, false)
	s.wantDefault("meant", true, true)
	s.wantDefault("other", true, true)
	s.define("meant", grant)
	s.define("other", "ALTER DEFAULT PRIVILEGES REVOKE SELECT ON TABLES FROM reader")
	s.wantDefault("meant", true, false)
	s.wantDefault("other", false, false)
	s.wantDefault("heliosdb", true, true)

	now, err := catalogcopy.Export(s.cat, meant.OID)
	if err != nil {
		t.Fatal(err)
	}
	for name, objects := range map[string]*catalogcopy.Objects{"from_old": old, "from_new": now} {
		objects.KeepUsedRoles()
		for _, stage := range []catalogcopy.Stage{catalogcopy.Begin, catalogcopy.Finish} {
			s.define("heliosdb", catalogcopy.Request{Stage: stage, Database: name, Objects: objects, ID: name}.Statement())
		}
		s.wantDefault(name, true, objects == old)
		s.wantDefault("other", false, false)
	}

	s.define("template1", grant+"; CREATE DATABASE copied; DROP OWNED BY reader")
	s.wantDefault("copied", true, false)
	s.define("heliosdb", `DROP OWNED BY reader; DROP DATABASE meant; DROP DATABASE postgres; DROP DATABASE copied;
		DROP DATABASE from_old; DROP DATABASE from_new; DROP ROLE reader`)
}
