package node

import "testing"

// TestBranchDiffIsExact compares branches whose inherited rows have lost their keys or types. A diff is right, or refused.
func TestBranchDiffIsExact(t *testing.T) {
	aloneAndSharded(t, testDiffIsExact)
}

func testDiffIsExact(t *testing.T, p *pair, addr string) {
	const (
		start = `CREATE TYPE k AS ENUM ('a', 'b'); CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2);
			ALTER TABLE t ADD z k DEFAULT 'a'`
		dropType   = "ALTER TABLE t ALTER z DROP DEFAULT, ALTER z TYPE text; DROP TYPE k;"
		convertKey = "ALTER TABLE t ALTER id TYPE text;"
		update     = "UPDATE t SET n = 10 WHERE n = 1;"
		remove     = "DELETE FROM t WHERE n = 2;"
		diff       = `SELECT string_agg(concat_ws(' ', operation, key ->> 'id', old ->> 'z'), ', ' ORDER BY key)
			FROM helios.diff('dev') WHERE operation <> 'ddl'`
	)
	conn := p.connect(addr)
	for _, c := range []struct{ name, branch, parent, code, want, merged string }{
		{"dropped type", dropType + update + remove, "", "", "update 1 a, delete 2 a", "(1,10,a)"},
		{
			"dropped type, converted in the parent", dropType + update + remove,
			"ALTER TABLE t ALTER z TYPE k USING CASE WHEN id = 3 THEN 'b'::k ELSE z END", "", "update 1 a, delete 2 a", "(1,10,a)",
		},
		{"dropped type, indexed in the parent", dropType + update + remove, "CREATE INDEX ON t (n)", "", "update 1 a, delete 2 a", ""},
		{"converted key", convertKey, "", "", "", "(1,1,a) (2,2,a)"},
		{"update under a converted key", convertKey + update, "", "0A000", "", ""},
		{"deletion under a converted key", convertKey + remove, "", "0A000", "", ""},
		{"update under exchanged keys", "ALTER TABLE t ALTER id TYPE int USING 3 - id;" + update, "", "0A000", "", ""},
		{"update under another key", "ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (n, id);" + update, "", "0A000", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			mustExec(t, conn, "CREATE DATABASE parent")
			parent := inDatabase(t, conn, "parent")
			mustExec(t, parent, start)
			mustExec(t, createBranch(t, parent, "dev"), c.branch)
			mustExec(t, parent, c.parent)
			if wantCode(t, parent, diff, c.code); c.code == "" {
				wantText(t, parent, diff, c.want)
			}
			if c.merged != "" {
				mustExec(t, parent, "CALL helios.merge_branch('dev', 'parent_wins')")
				wantText(t, parent, allRows("t"), c.merged)
			}
		})
		mustExec(t, conn, "DROP DATABASE IF EXISTS dev WITH (FORCE)")
		mustExec(t, conn, "DROP DATABASE parent WITH (FORCE)")
	}
}
