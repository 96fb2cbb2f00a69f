package node

import "testing"

// TestBranchMergeEffects merges definitions whose effect in the parent could differ from that in the branch.
func TestBranchMergeEffects(t *testing.T) {
	aloneAndSharded(t, testMergeEffects)
}

func testMergeEffects(t *testing.T, p *pair, addr string) {
	conn := p.connect(addr)
	const prices = "CREATE TABLE t (id int PRIMARY KEY, n int, note text); INSERT INTO t VALUES (1, 10), (2, 20), (3, 30)"
	const doubling = prices + "; CREATE FUNCTION f(n bigint) RETURNS bigint IMMUTABLE RETURN 2 * n"
	const overload = "CREATE FUNCTION f(n int) RETURNS bigint IMMUTABLE RETURN -1"
	const payments = "CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, "
	for _, c := range []struct{ name, start, branch, parent, strategy, code, query, want string }{
		{
			"cascade reaches a table", "CREATE SCHEMA s", "DROP SCHEMA s CASCADE", "CREATE TABLE s.t AS SELECT 1 AS n", "branch_wins", "55000",
			"SELECT n FROM s.t", "1",
		},
		{
			"cascade reaches a sequence", "CREATE SCHEMA s", "DROP SCHEMA s CASCADE", "CREATE SEQUENCE s.q", "fail", "55000",
			"SELECT nextval('s.q')", "1",
		},
		{
			"cascade reaches a column", prices + "; CREATE DOMAIN d AS int", "DROP DOMAIN d CASCADE", "ALTER TABLE t ADD x d DEFAULT 4", "fail", "55000",
			"SELECT sum(x) FROM t", "12",
		},
		{
			"cascade reaches a foreign key", prices, "DROP TABLE t CASCADE", "CREATE TABLE child (id int REFERENCES t)", "fail", "55000",
			"SELECT count(*) FROM t", "3",
		},
		{
			"cascade does the same", prices + "; CREATE VIEW v AS TABLE t; CREATE TABLE child (id int REFERENCES t)", "DROP TABLE t CASCADE", "INSERT INTO child VALUES (1)", "fail", "",
			"SELECT count(*) FROM child", "1",
		},
		{
			"namesakes differ", "", payments + "payee text, payer text); INSERT INTO t VALUES (1, 'bob', 'ann')", payments + "payer text, payee text)", "fail", "55000",
			"SELECT count(*) FROM t", "0",
		},
		{
			"namesakes agree", "", payments + "payer text); INSERT INTO t VALUES (1, 'ann')", payments + "payer text); INSERT INTO t VALUES (2, 'bob')", "fail", "",
			allRows("t"), "(1,ann) (2,bob)",
		},
		{
			"index name is taken", prices, "CREATE UNIQUE INDEX IF NOT EXISTS x ON t (n)", "CREATE TABLE other (n int); CREATE INDEX x ON other (n)", "fail", "55000",
			"SELECT count(*) FROM t", "3",
		},
		{
			"overload in the parent", doubling, "CREATE VIEW v AS SELECT f(n) FROM t", overload, "fail", "55000",
			"SELECT count(*) FROM pg_views WHERE viewname = 'v'", "0",
		},
		{
			"overload in the branch", doubling + "; ALTER TABLE t ADD CHECK (f(n) > 0)", overload + "; INSERT INTO t VALUES (4, 40)", "CREATE VIEW v AS SELECT f(n) FROM t", "fail", "",
			"SELECT sum(f)::text FROM v", "200",
		},
		{
			"default privileges", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO pg_monitor", "CREATE TABLE t AS SELECT 1 AS n; CREATE TABLE seen AS SELECT has_table_privilege('pg_monitor', 't', 'SELECT') AS may", "", "fail", "",
			"SELECT (may, (SELECT count(*) FROM pg_default_acl))::text FROM seen", "(t,1)",
		},
		{
			"sequence is restarted in the parent", "CREATE TABLE t (id serial PRIMARY KEY)", "INSERT INTO t DEFAULT VALUES", "ALTER SEQUENCE t_id_seq RESTART 500; INSERT INTO t DEFAULT VALUES", "fail", "",
			"SELECT (count(*), min(id))::text FROM t", "(2,500)",
		},
		{
			"conversion", prices, "ALTER TABLE t ALTER n TYPE numeric(10, 2)", "UPDATE t SET n = 77 WHERE id = 1; DELETE FROM t WHERE id = 2", "fail", "",
			allRows("t"), "(1,77.00,) (3,30.00,)",
		},
		{
			"conversion beside a write", prices, "ALTER TABLE t ALTER n TYPE bigint USING n * 100; UPDATE t SET note = 'b' WHERE id = 1", "UPDATE t SET n = 77 WHERE id = 1", "merge", "",
			allRows("t"), "(1,7700,b) (2,2000,) (3,3000,)",
		},
		{
			"converted key", prices, "ALTER TABLE t ALTER id TYPE bigint USING id + 1", "UPDATE t SET n = 77 WHERE id = 2", "fail", "",
			allRows("t"), "(2,10,) (3,77,) (4,30,)",
		},
		{
			"deletion under another key", prices, "ALTER TABLE t DROP CONSTRAINT t_pkey; DELETE FROM t WHERE id = 2", "", "fail", "0A000",
			"SELECT count(*) FROM t", "3",
		},
		{
			"backfill", prices, "ALTER TABLE t ADD r float8 DEFAULT random(); CREATE TABLE seen AS SELECT id, r FROM t", "UPDATE t SET n = 77 WHERE id = 1; DELETE FROM t WHERE id = 2", "fail", "",
			"SELECT (count(*), sum(n), (SELECT count(*) FROM t NATURAL JOIN seen))::text FROM t", "(2,107,1)",
		},
		{
			"sequence is set", "", "CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 5); SELECT setval('t_id_seq', 6, false)", "", "fail", "",
			"SELECT nextval('t_id_seq')", "6",
		},
		{
			"sequence is restarted", "CREATE TABLE t (id serial PRIMARY KEY)", "ALTER SEQUENCE t_id_seq RESTART", "INSERT INTO t SELECT nextval('t_id_seq') FROM generate_series(1, 3)", "fail", "",
			"SELECT nextval('t_id_seq') > 3", "true",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			mustExec(t, conn, "CREATE DATABASE parent")
			parent := inDatabase(t, conn, "parent")
			mustExec(t, parent, c.start)
			dev := createBranch(t, parent, "dev")
			mustExec(t, parent, c.parent)
			mustExec(t, dev, c.branch)
			wantCode(t, parent, "CALL helios.merge_branch('dev', '"+c.strategy+"')", c.code)
			wantText(t, parent, c.query, c.want)
		})
		mustExec(t, conn, "DROP DATABASE IF EXISTS dev WITH (FORCE)")
		mustExec(t, conn, "DROP DATABASE parent WITH (FORCE)")
	}
}
