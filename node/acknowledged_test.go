package node

import (
	"fmt"
	"testing"
)

// TestDefinitionsHoldOnEveryRouter asks a second router at once, in ways that no shard checks.
func TestDefinitionsHoldOnEveryRouter(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	first, second, app := c.connect(c.a.addr), c.connect(c.b.addr), c.connectApp(c.b)
	mustExec(t, first, `GRANT CREATE ON SCHEMA public TO app; CREATE VIEW rows AS TABLE t; CREATE VIEW one AS SELECT 1 AS n;
		CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT -1'; CREATE FUNCTION g() RETURNS int LANGUAGE sql AS 'SELECT -1'`)
	for i := range 5 {
		for _, step := range [][3]string{
			{"CREATE TABLE a%d (id int)", "SELECT table_name FROM information_schema.tables WHERE table_name = 'a%d'", "a%d"},
			{"CREATE TABLE b%d (id int)", "SELECT to_regclass('b%d')", "b%d"},
			{"CREATE OR REPLACE VIEW one AS SELECT %d AS n", "SELECT n FROM one WHERE n = %d", "%d"},
			{"CREATE OR REPLACE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT %d'", "SELECT f() -- %d", "%d"},
			{"CREATE OR REPLACE FUNCTION g() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN %d; END'", "SELECT g() -- %d", "%d"},
		} {
			mustExec(t, first, fmt.Sprintf(step[0], i))
			if got, want := selected(second, fmt.Sprintf(step[1], i)), fmt.Sprintf(step[2], i); got != want {
				t.Errorf("after %q: got %q, want %q", step[0], got, want)
			}
		}
		mustExec(t, first, "GRANT SELECT ON rows TO app")
		mustExec(t, app, "BEGIN; CREATE TABLE scratch (id int); TABLE rows")
		mustExec(t, first, "REVOKE SELECT ON rows FROM app")
		wantCode(t, app, "TABLE rows", "42501")
		mustExec(t, app, "ROLLBACK")
	}
}

func TestSetvalReachesEveryRouter(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	first, second := c.connect(c.a.addr), c.connect(c.b.addr)
	mustExec(t, first, "BEGIN; CREATE SEQUENCE s; SELECT nextval('s'); COMMIT")
	wantText(t, first, "SELECT nextval('s')", "2")
	wantText(t, second, "SELECT nextval('s')", "33")
	mustExec(t, first, "SELECT setval('s', 500)")
	wantText(t, second, "SELECT nextval('s')", "501")
	wantText(t, first, "SELECT nextval('s')", "533")
	mustExec(t, second, "SELECT setval('s', 10, false)")
	wantText(t, first, "SELECT nextval('s')", "10")
	wantText(t, first, "SELECT nextval('s') FROM pg_sleep(1.1)", "11") // a renewal keeps the block
}

func TestDropDatabaseSeesEveryRouter(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	first := c.connect(c.a.addr)
	mustExec(t, first, "CREATE DATABASE shop")
	user, err := connectURL(t.Context(), fmt.Sprintf("postgres://app:app-secret@%s/shop", c.b.addr))
	if err != nil {
		t.Fatal(err)
	}
	defer user.Close(t.Context()) //nolint:errcheck // it has been terminated
	for _, text := range []string{"DROP DATABASE shop", "ALTER DATABASE shop RENAME TO store", "CREATE DATABASE copy TEMPLATE shop"} {
		wantCode(t, first, text, "55006")
	}
	mustExec(t, first, "DROP DATABASE shop WITH (FORCE)")
	if err := user.Ping(t.Context()); err == nil {
		t.Error("the session outlives its database")
	}
	mustExec(t, first, "CREATE DATABASE shop")
	c.frozen.Store(true)
	wantCode(t, first, "DROP DATABASE shop", "55006")
	mustExec(t, first, "DROP DATABASE shop WITH (FORCE)")
}

// TestRoutineKeepsItsCallersSnapshot has a routine of a transaction's first statement learn of DDL through another router.
func TestRoutineKeepsItsCallersSnapshot(t *testing.T) {
	t.Parallel()
	c := startTwoRouters(t)
	first, second := c.connect(c.a.addr), c.connect(c.b.addr)
	mustExec(t, second, `CREATE FUNCTION later(i int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
		PERFORM pg_advisory_xact_lock(1); PERFORM FROM pg_namespace; RETURN (SELECT v FROM t WHERE id = i); END $$`)
	mustExec(t, first, "SELECT pg_advisory_lock(1)")
	got := make(chan string, 1)
	go func() {
		got <- selected(second, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT sum(later(id) - v) FROM t WHERE id < 9")
	}()
	awaitText(t, first, "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted", "1")
	mustExec(t, first, "UPDATE t SET v = 1; CREATE TABLE unrelated (id int)")
	mustExec(t, first, "SELECT pg_advisory_unlock(1)")
	if sum := <-got; sum != "0" {
		t.Errorf("the routine's rows differ from its caller's by %q", sum)
	}
}
