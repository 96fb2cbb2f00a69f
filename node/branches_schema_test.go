package node

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestBranchSchemaConflicts merges changes of the schema that meet the other side's rows or definitions.
func TestBranchSchemaConflicts(t *testing.T) {
	const (
		rename  = "ALTER TYPE e RENAME VALUE 'a' TO 'z'"
		reuse   = rename + "; ALTER TYPE e RENAME VALUE 'b' TO 'a'"
		add     = "ALTER TYPE e ADD VALUE 'c'"
		replace = "CREATE OR REPLACE FUNCTION f(e) RETURNS int RETURN "
		view    = "CREATE OR REPLACE VIEW v AS SELECT "
		same    = "(1,1,{a})"
	)
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := inDatabase(t, p.connect(addr), "heliosdb")
		for _, c := range []struct{ definition, write, parent, strategy, code, want string }{
			{"", "DELETE FROM t", "ALTER TABLE t ADD c int; UPDATE t SET c = 4", "fail", "23000", "(1,1,{a},4)"},
			{"", "DELETE FROM t", "ALTER TABLE t ADD c int; UPDATE t SET c = 4", "parent_wins", "", "(1,1,{a},4)"},
			{"", "DELETE FROM t", "ALTER TABLE t ADD c int DEFAULT 4, ADD g int GENERATED ALWAYS AS (n) STORED", "fail", "", ""},
			{"ALTER TABLE t DROP n", "", "UPDATE t SET n = 2", "fail", "23000", "(1,2,{a})"},
			{"ALTER TABLE t DROP n", "", "UPDATE t SET n = 2", "branch_wins", "", "(1,{a})"},
			{"ALTER TABLE t DROP n", "", "UPDATE t SET l = '{b}'", "fail", "", "(1,{b})"},
			{"", "UPDATE t SET n = 2", "ALTER TABLE t DROP n", "fail", "23000", "(1,{a})"},
			{rename, "", "", "fail", "", "(1,1,{z})"},
			{reuse, "UPDATE t SET l = '{a}'", "", "fail", "0A000", same},
			{reuse, "CREATE TABLE u AS SELECT 'a'::e", "", "fail", "0A000", same},
			{"", "UPDATE t SET n = 2", reuse, "branch_wins", "0A000", "(1,1,{z})"},
			{reuse, "UPDATE t SET l = l || '{a}'", reuse, "fail", "", `(1,1,"{z,a}")`},
			{add, "UPDATE t SET l = '{c}'", "", "fail", "0A000", same},
			{add, "UPDATE t SET l = '{c}'", "ALTER TYPE e ADD VALUE 'd'; " + add, "fail", "", "(1,1,{c})"},
			{add, "UPDATE t SET n = 2", "", "fail", "", "(1,2,{a})"},
			{replace + "2", "", replace + "3", "fail", "55000", same},
			{replace + "2", "", replace + "3", "branch_wins", "", same},
			{replace + "2", "", replace + "2; " + view + "2 AS n", "fail", "", same},
			{"DROP VIEW v", "", view + "2 AS n", "fail", "55000", same},
		} {
			// The last label keeps the types of this process's clusters apart: see types.EnumOID.
			mustExec(t, conn, `DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TYPE e AS ENUM ('a', 'b', '`+addr+`');
				CREATE TABLE t (id int PRIMARY KEY, n int, l e[]); INSERT INTO t VALUES (1, 1, '{a}');`+replace+"1; "+view+"1 AS n")
			dev := createBranch(t, conn, "dev")
			mustExec(t, dev, c.definition)
			mustExec(t, dev, c.write)
			mustExec(t, conn, c.parent)
			_, err := conn.Exec(t.Context(), "CALL helios.merge_branch('dev', on_conflict => '"+c.strategy+"')")
			if got := textOf(t, conn, allRows("t")); codeOf(err) != c.code || got != c.want {
				t.Errorf("%+v: %v, %s", c, err, got)
			}
			mustExec(t, conn, "DROP DATABASE dev WITH (FORCE)")
		}
	})
}

// TestBranchTypesOfTwoServers runs two servers in one process, whose types share a registry. Their branches
// and types have equal names. With equal OIDs, one server's merge would compare the other's labels.
func TestBranchTypesOfTwoServers(t *testing.T) {
	t.Parallel()
	branches := map[string]*pgx.Conn{}
	for _, label := range []string{"first", "second"} {
		p := newPair(t)
		conn := inDatabase(t, p.connect(p.alone()), "heliosdb")
		mustExec(t, conn, "CREATE TYPE server AS ENUM ('"+label+"'); CREATE TABLE t AS SELECT '"+label+"'::server")
		branches[label] = createBranch(t, conn, "dev")
	}
	const oid = "SELECT 'server'::regtype::oid::text"
	if first := textOf(t, branches["first"], oid); first == textOf(t, branches["second"], oid) {
		t.Errorf("types with different labels share OID %s", first)
	}
}
