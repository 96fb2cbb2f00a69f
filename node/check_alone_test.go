package node

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/catalogcopy"
	"github.com/heliosdb/helios/internal/test/plantest"
)

// TestCheckAlone: a server that is a database of its own compares its indexes with their rows, too.
func TestCheckAlone(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	s.expect("", "CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE); INSERT INTO t VALUES (1, 2), (3, 4); SELECT count(*) FROM t", "2\n")
	s.expect("", "SELECT index_name, result, rows_compared FROM helios.check()", "t_n_key|equal|2\n")
}

// TestCheckNamesInvalidDefinitions imports a table whose index and check name a missing type, as a DROP of an
// earlier release left them.
func TestCheckNamesInvalidDefinitions(t *testing.T) {
	t.Setenv("HELIOS_PASSWORD", "tested")
	s := serveAlone(t, ServerOptions{})
	cat := plantest.Env(t, `CREATE TYPE extent AS (width int); CREATE TABLE t (id int PRIMARY KEY CHECK ((ROW(id)::extent).width > 0));
		CREATE INDEX wide ON t (((ROW(id)::extent).width))`).Catalog
	objects, err := catalogcopy.Export(cat, catalog.DatabaseOID)
	if err != nil {
		t.Fatal(err)
	}
	objects.Relations = objects.Relations[1:] // the type is the first
	for _, stage := range []catalogcopy.Stage{catalogcopy.Begin, catalogcopy.Finish} {
		s.expect("", catalogcopy.Request{Stage: stage, Database: "heliosdb", Objects: objects}.Statement()+"; SELECT count(*) FROM t", "0\n")
	}
	const check = "SELECT table_name, index_name, result FROM helios.check()"
	s.expect("", check, "public.t|constraint t_id_check on table public.t|different\npublic.t|index public.wide|different\n")
	s.expect("", "DROP INDEX wide; ALTER TABLE t DROP CONSTRAINT t_id_check; INSERT INTO t VALUES (1); SELECT count(*) FROM t", "1\n")
	s.expect("", check, "")
}
