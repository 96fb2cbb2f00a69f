package ddl

import (
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalogcopy"
)

const (
	wideFunction   = "CREATE FUNCTION f(bigint) RETURNS int IMMUTABLE RETURN 1;"
	narrowFunction = "CREATE FUNCTION f(int) RETURNS int IMMUTABLE RETURN 2;"
	indexedTable   = "CREATE TABLE t (n int); CREATE INDEX ON t (f(n));"
)

func (s *session) wantKey(database, table, want string) {
	s.t.Helper()
	d, _ := s.cat.FindDatabase(database)
	rel, _ := s.cat.In(d.OID).Relation("public", table)
	if got := rel.Indexes[0].Keys[0].Expr; got != want {
		s.t.Errorf("the key of %s in %s is %s, want %s", table, database, got, want)
	}
}

// TestRestoredTableKeepsItsOverload restores a table beside a closer overload, and beside a table that
// the restored overload would take over.
func TestRestoredTableKeepsItsOverload(t *testing.T) {
	s := newSession(t)
	s.define("heliosdb", "CREATE DATABASE narrow; CREATE DATABASE narrow_copy; CREATE DATABASE wide")
	s.define("heliosdb", wideFunction+indexedTable)
	s.define("narrow", narrowFunction+indexedTable)
	s.define("narrow_copy", narrowFunction)
	s.define("wide", wideFunction+indexedTable+"ALTER TABLE t RENAME TO u; ALTER INDEX t_f_idx RENAME TO u_f_idx")
	for from, to := range map[string]string{"heliosdb": "narrow_copy", "narrow": "wide"} {
		d, _ := s.cat.FindDatabase(from)
		table, _ := s.cat.In(d.OID).Relation("public", "t")
		objects, err := catalogcopy.Export(s.cat, d.OID)
		if err != nil {
			t.Fatal(err)
		}
		objects.KeepTable(table.OID)
		for _, stage := range []catalogcopy.Stage{catalogcopy.Begin, catalogcopy.Finish} {
			s.define("heliosdb", catalogcopy.Request{Stage: stage, Database: to, Objects: objects}.Statement())
		}
	}
	s.wantKey("narrow_copy", "t", "public.f(n::bigint)")
	s.wantKey("wide", "u", "public.f(n::bigint)")
	s.wantKey("wide", "t", "public.f(n)")
}
