package ddl

import (
	"testing"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/types"
)

// try returns the catalog that one statement of a user would leave under a protocol version.
func (s *session) try(user string, version protocol.Version, text string) (*catalog.Catalog, error) {
	s.t.Helper()
	parsed, err := sql.Parse(text)
	if err != nil {
		s.t.Fatal(err)
	}
	change, err := Apply(s.cat, parsed[0].Statement, Env{User: user, SearchPath: []string{"public"}, Protocol: version})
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
		version     protocol.Version
		refused     bool
	}{
		{table + extension, protocol.Newest, true},
		{view + extension, protocol.Newest, true},
		{extension + table + view, protocol.Newest, false},
		{extension + table, protocol.Oldest, true},
		{extension + "CREATE TABLE ext.t (e vector(2))", protocol.Oldest, false},
	} {
		s := newSession(t)
		s.define("heliosdb", c.definitions)
		_, err := s.try("helios", c.version, "DROP SCHEMA ext CASCADE")
		if (err != nil) != c.refused || err != nil && types.CodeOf(err) != "0A000" {
			t.Errorf("%s under version %d: got %v, want refused %t", c.definitions, c.version, err, c.refused)
		}
	}
}

// Shards of the previous release apply these statements too, so their effect changes only with the protocol.
func TestOwnedDuringUpgrade(t *testing.T) {
	s := newSession(t)
	s.define("heliosdb", `CREATE ROLE giver; CREATE ROLE taker; CREATE TABLE t (id int); GRANT SELECT ON t TO giver WITH GRANT OPTION;
		CREATE TYPE mood AS ENUM ('calm'); ALTER TYPE mood OWNER TO giver`)
	s.run("giver", "GRANT SELECT ON t TO taker")
	for version, exact := range map[protocol.Version]bool{protocol.Oldest: false, protocol.Newest: true} {
		cat, err := s.try("helios", version, "DROP OWNED BY taker")
		if err != nil {
			t.Fatal(err)
		}
		table, _ := cat.Relation("public", "t")
		if got := cat.May(cat.RoleOID("taker"), cat.Access(table), "r"); got != exact {
			t.Errorf("version %d: the third role's grant stays: got %t, want %t", version, got, exact)
		}
		if cat, err = s.try("helios", version, "REASSIGN OWNED BY giver TO taker"); err != nil {
			t.Fatal(err)
		}
		if got := cat.Enums()[0].Owner == cat.RoleOID("taker"); got != exact {
			t.Errorf("version %d: the type is reassigned: got %t, want %t", version, got, exact)
		}
	}
}
