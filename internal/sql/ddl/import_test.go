package ddl

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

// Sessions read the catalog between the stages of an import. The last stage parses the keys of its indexes in place, so it
// must not share them with that catalog.
func TestImportSharesNoKeys(t *testing.T) {
	s := newSession(t)
	s.define("heliosdb", "CREATE DATABASE restored")
	s.define("heliosdb", "CREATE TABLE t (n int); CREATE UNIQUE INDEX ON t ((n + 1))")
	from, _ := s.cat.FindDatabase("heliosdb")
	objects, err := catalogcopy.Export(s.cat, from.OID)
	if err != nil {
		t.Fatal(err)
	}
	request := catalogcopy.Request{Stage: catalogcopy.Begin, Database: "restored", Objects: objects}
	s.define("heliosdb", request.Statement())
	request.Stage = catalogcopy.Finish
	parsed, err := sql.Parse(request.Statement())
	if err != nil {
		t.Fatal(err)
	}
	change, err := Apply(s.cat.In(from.OID), parsed[0].Statement, Env{User: "helios"})
	if err != nil {
		t.Fatal(err)
	}
	to, _ := s.cat.FindDatabase("restored")
	loaded, _ := s.cat.In(to.OID).Relation("public", "t")
	finished, _ := change.Edit.Finish(s.cat.Version()+1).In(to.OID).Relation("public", "t")
	if &loaded.Indexes[0].Keys[0] == &finished.Indexes[0].Keys[0] {
		t.Error("both catalogs have the same keys")
	}
}
