package router_test

import (
	"errors"
	"fmt"
	"testing"
)

const renumberProcedure = `CREATE PROCEDURE renumber(tenant int, INOUT changed int) LANGUAGE plpgsql AS $$
	DECLARE p record;
	BEGIN
		FOR p IN SELECT * FROM project WHERE org = tenant LOOP
			UPDATE note SET n = n + 1 WHERE org = tenant AND project = p.id;
			changed := changed + 1;
		END LOOP;
	END $$`

func TestCommandsTakeOneRoundTrip(t *testing.T) {
	_, r, c := tenants(t)
	c.must(renumberProcedure)
	c.must(`CREATE PROCEDURE twice(tenant int) LANGUAGE plpgsql AS $$
		DECLARE n int := 0; BEGIN CALL renumber(tenant, n); CALL renumber(tenant, n); ASSERT n = 8; END $$`)
	for org := 1; org <= 6; org++ {
		cost(t, r, "outputs", 1, func() { c.gives(fmt.Sprintf("CALL renumber(%d, 100)", org), "104\nCALL") })
		cost(t, r, "nested calls", 1, func() { c.gives(fmt.Sprintf("CALL twice(%d)", org), "CALL") })
		cost(t, r, "a block", 1, func() { c.gives(fmt.Sprintf("DO 'BEGIN CALL twice(%d); END'", org), "DO") })
		cost(t, r, "a rollback", 1, func() { c.must(fmt.Sprintf("BEGIN; CALL twice(%d); ROLLBACK", org)) })
	}
	c.gives("SELECT 'is', min(n - org * id % 5), max(n - org * id % 5) FROM note", "is|5|5\n")
}

func TestRelayedCommandDrawsFromSequence(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id serial PRIMARY KEY) WITH (strategy = 'auto')")
	c.must("CREATE PROCEDURE add() LANGUAGE sql AS 'INSERT INTO t DEFAULT VALUES'")
	c.must("CALL add()")
	cost(t, r, "a call whose need is known", 1, func() { c.must("CALL add()") })
	c.must("DO 'BEGIN FOR i IN 1..600 LOOP CALL add(); END LOOP; END'")
	c.gives("SELECT count(*), max(id) = lastval() FROM t", "602|t\n")
}

func TestCommandsThatLeaveTheShardRunOnce(t *testing.T) {
	w, _, c := tenants(t)
	stranger := strangerTo(w, c, 1)
	for i, x := range []struct{ rest, want, rows string }{
		{fmt.Sprintf("INSERT INTO history VALUES (%d)", stranger), "CALL", "2"},
		{fmt.Sprintf("INSERT INTO history VALUES (%d); RAISE 'no'", stranger), "ERROR P0001", "0"},
		{"COMMIT; INSERT INTO history VALUES (1); ROLLBACK", "CALL", "1"},
		{"COMMIT; RAISE 'no'", "ERROR P0001", "1"},
		{"BEGIN CREATE TABLE made (id int); EXCEPTION WHEN OTHERS THEN RAISE 'caught'; END; INSERT INTO made VALUES (1)", "CALL", "1"},
		{"CALL helios.no_such_procedure()", "ERROR", "0"},
		{"RAISE 'no'", "ERROR P0001", "0"},
	} {
		c.must("DELETE FROM history")
		c.must(fmt.Sprintf("CREATE PROCEDURE p%d(org int) LANGUAGE plpgsql AS $$ BEGIN INSERT INTO history VALUES (org); %s; END $$", i, x.rest))
		c.gives(fmt.Sprintf("CALL p%d(1)", i), x.want)
		c.gives("SELECT 'rows', count(*) FROM history", "rows|"+x.rows+"\n")
	}
	c.gives("DO 'BEGIN CALL missing(); EXCEPTION WHEN undefined_function THEN NULL; END'", "DO")
	c.gives("BEGIN; CALL p2(1)", "ERROR 2D000")
	c.must("ROLLBACK")
}

func TestRelayedCommandHasTheClientsRole(t *testing.T) {
	_, _, c := tenants(t)
	c.must(renumberProcedure)
	c.must("SET ROLE app; SET app.org = 2")
	c.gives("CALL renumber(2, 0)", "4\nCALL")
	c.gives("CALL renumber(3, 0)", "0\nCALL")
	c.gives("DO $$ BEGIN ASSERT current_user = 'app'; PERFORM helios.ctx('v=1'); END $$", "ERROR")
	c.must("RESET ROLE; REVOKE EXECUTE ON PROCEDURE renumber FROM PUBLIC; SET ROLE app")
	c.gives("CALL renumber(2, 0)", "ERROR 42501")
}

func TestRelayedCommandReadsAtTheSnapshot(t *testing.T) {
	w, r, c := tenants(t)
	c.must(renumberProcedure)
	c.must("BEGIN ISOLATION LEVEL REPEATABLE READ; CALL renumber(2, 0)")
	w.connect(r).must("INSERT INTO project VALUES (2, 9, 0)")
	cost(t, r, "a call", 1, func() { c.gives("CALL renumber(2, 0)", "4\nCALL") })
	c.must("COMMIT")
}

// Outside a transaction block PostgreSQL's loop fetches one row at a time, and so skips those that it has changed since.
func TestRelayedLoopKnowsTheClientsBlock(t *testing.T) {
	_, r, c := tenants(t)
	c.must(`CREATE PROCEDURE visit(tenant int, INOUT visits int) LANGUAGE plpgsql AS $$
		DECLARE p record;
		BEGIN
			FOR p IN SELECT * FROM note WHERE org = tenant ORDER BY id FOR UPDATE LOOP
				UPDATE note SET n = n + 1 WHERE org = tenant;
				visits := visits + 1;
			END LOOP;
		END $$`)
	cost(t, r, "alone", 1, func() { c.gives("CALL visit(2, 0)", "1\nCALL") })
	c.gives("BEGIN; CALL visit(2, 0); COMMIT", "8\nCALL")

	ctx := t.Context()
	c.Reset()
	err := errors.Join(c.s.Parse(ctx, "", "CALL visit(2, 0)", nil), c.s.Bind(ctx, "", "", nil, nil, nil),
		c.s.Execute(ctx, "", 0, false, c), c.s.Sync(ctx))
	if got := c.String(); err != nil || got != "1\nCALL\n" {
		t.Errorf("in a pipeline the call gives %q, %v", got, err)
	}
}
