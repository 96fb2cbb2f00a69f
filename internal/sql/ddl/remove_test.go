package ddl

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// try returns the catalog that one statement of a user would leave.
func (s *session) try(user, text string) (*catalog.Catalog, error) {
	s.t.Helper()
	parsed, err := sql.Parse(text)
	if err != nil {
		s.t.Fatal(err)
	}
	change, err := Apply(s.cat, parsed[0].Statement, Env{User: user, SearchPath: []string{"public"}})
	if err != nil {
		return nil, err
	}
	return change.Edit.Catalog(), nil
}

func TestDropSchemaOfExtension(t *testing.T) {
	const (
		table     = "CREATE TABLE t (id int PRIMARY KEY, e vector(2));"
		view      = "CREATE VIEW v AS SELECT uuid_nil();"
		extension = `CREATE SCHEMA ext; CREATE EXTENSION vector SCHEMA ext; CREATE EXTENSION "uuid-ossp" SCHEMA ext;`
	)
	for _, c := range []struct {
		definitions string
		refused     bool
	}{
		{table + extension, true},
		{view + extension, true},
		{extension + table + view, false},
		{extension + table, false},
		{extension + "CREATE TABLE ext.t (e vector(2))", false},
	} {
		s := newSession(t)
		s.define("heliosdb", c.definitions)
		_, err := s.try("helios", "DROP SCHEMA ext CASCADE")
		if (err != nil) != c.refused || err != nil && types.CodeOf(err) != "0A000" {
			t.Errorf("%s: got %v, want refused %t", c.definitions, err, c.refused)
		}
	}
}

func TestOwnedGrantsAndTypes(t *testing.T) {
	s := newSession(t)
	s.define("heliosdb", `CREATE ROLE giver; CREATE ROLE taker; CREATE TABLE t (id int); GRANT SELECT ON t TO giver WITH GRANT OPTION;
		CREATE TYPE mood AS ENUM ('calm'); ALTER TYPE mood OWNER TO giver`)
	s.run("giver", "GRANT SELECT ON t TO taker")
	cat, err := s.try("helios", "DROP OWNED BY taker")
	if err != nil {
		t.Fatal(err)
	}
	if table, _ := cat.Relation("public", "t"); !cat.May(cat.RoleOID("taker"), cat.Access(table), "r") {
		t.Error("DROP OWNED has revoked the grant of a third role")
	}
	if cat, err = s.try("helios", "REASSIGN OWNED BY giver TO taker"); err != nil {
		t.Fatal(err)
	}
	if got, want := cat.Enums()[0].Owner, cat.RoleOID("taker"); got != want {
		t.Errorf("after REASSIGN OWNED the type belongs to role %d, want %d", got, want)
	}
}
