package router_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/shard"
	"github.com/heliosdb/helios/types"
)

// open begins a session on an engine. The client holds the notices of the connection.
func (w *world) open(engine session.Engine, conn *pgwire.ConnInfo) *client {
	w.t.Helper()
	c := &client{t: w.t, pid: w.pids.Add(1)}
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return engine, nil }, Work: w.work})
	conn.PID, conn.Database = c.pid, cmp.Or(conn.Database, "heliosdb")
	var err error
	if c.s, err = host.Open(context.Background(), conn, c); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(c.s.Close)
	return c
}

func (w *world) partialEngine(shards int) *shard.Engine {
	return shard.NewEngine(w.node(1).now().shard, shard.EngineOptions{Shards: func() int { return shards }})
}

func TestOneShardOfSeveralWarns(t *testing.T) {
	w := newWorld(t, 2)
	w.connect(w.newRouter(1)).must("CREATE ROLE app LOGIN")
	script := []pgwire.Parameter{{Name: "application_name", Value: "psql"}}
	for _, c := range []struct {
		shards   int
		user     string
		settings []pgwire.Parameter
		want     bool
	}{
		{2, "helios", nil, true},
		{2, "app", script, true},
		{2, "helios", append(script, pgwire.Parameter{Name: "client_encoding", Value: "UTF8"}), true},
		{2, "helios", script, false},
		{2, "app", []pgwire.Parameter{{Name: "client_min_messages", Value: "error"}}, false},
		{2, shard.RouterRole, nil, false},
		{1, "app", nil, false},
	} {
		said := w.open(w.partialEngine(c.shards), &pgwire.ConnInfo{User: c.user, Settings: c.settings}).String()
		if got := strings.HasPrefix(said, "WARNING: this node holds one shard of several"); got != c.want {
			t.Errorf("%+v: the client is told %q", c, said)
		}
	}
}

// TestOneShardOfSeveralFailsClosed refuses a part of a table, unless the client asks for that. Even then it refuses what
// would decide on a role's access from that part.
func TestOneShardOfSeveralFailsClosed(t *testing.T) {
	w := newWorld(t, 2)
	w.connect(w.newRouter(1)).must(`CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app;
		ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO app;
		CREATE TABLE withdrawn (id int PRIMARY KEY, doc int);
		CREATE TABLE listed (doc int PRIMARY KEY) WITH (helios.strategy = 'reference');
		CREATE FUNCTION gone(int) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN EXISTS (SELECT FROM withdrawn WHERE doc = $1); END';
		CREATE FUNCTION all_gone() RETURNS SETOF int LANGUAGE sql STABLE AS 'SELECT doc FROM withdrawn';
		CREATE FUNCTION definer() RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM withdrawn';
		CREATE VIEW barrier WITH (security_barrier) AS SELECT doc FROM listed WHERE doc NOT IN (SELECT doc FROM withdrawn);
		CREATE VIEW inlined AS SELECT doc FROM listed WHERE doc NOT IN (SELECT * FROM all_gone());
		CREATE VIEW whole AS SELECT doc FROM listed`)
	admin := w.connect(w.newRouter(2))
	for name, policy := range map[string]string{
		"by_query": "id NOT IN (SELECT doc FROM withdrawn)", "by_function": "NOT gone(id)", "by_inlined": "id NOT IN (SELECT * FROM all_gone())",
		"by_reference": "id NOT IN (SELECT doc FROM listed)", "by_row": "id > 0",
	} {
		admin.must(fmt.Sprintf(`CREATE TABLE %[1]s (id int PRIMARY KEY); INSERT INTO %[1]s SELECT generate_series(1, 20);
			ALTER TABLE %[1]s ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON %[1]s USING (%s)`, name, policy))
	}
	admin.must(`SET ROLE app; CREATE VIEW own AS SELECT * FROM withdrawn;
		CREATE FUNCTION own() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM withdrawn'`)
	app, super := w.open(w.partialEngine(2), &pgwire.ConnInfo{User: "app"}), w.open(w.partialEngine(2), &pgwire.ConnInfo{User: "helios"})
	for _, c := range []*client{app, super} {
		for _, text := range []string{
			"SELECT count(*) FROM withdrawn", "COPY withdrawn TO STDOUT", "DELETE FROM withdrawn", "TABLE own", "SELECT own()",
			"DO 'BEGIN PERFORM FROM withdrawn; END'", "BEGIN; DECLARE c CURSOR FOR TABLE withdrawn; FETCH c",
		} {
			c.expectCode(text, "0A000")
			c.run("ROLLBACK")
		}
		c.must("TABLE listed; TABLE pg_tables; SET helios.shard_local = on")
	}
	for text, code := range map[string]string{
		"TABLE by_query": "0A000", "TABLE by_function": "0A000", "TABLE by_inlined": "0A000", "COPY by_query TO STDOUT": "0A000",
		"UPDATE by_query SET id = id WHERE false": "0A000", "DELETE FROM by_query WHERE false": "0A000",
		"TABLE barrier": "0A000", "TABLE inlined": "0A000", "SELECT definer()": "0A000",
		"TABLE by_reference": "", "TABLE by_row": "", "TABLE whole": "", "TABLE withdrawn": "", "TABLE own": "", "SELECT own()": "",
		"SELECT FROM by_row, withdrawn, pg_tables": "",
	} {
		super.expectCode(text, "")
		app.expectCode(text, code)
	}
}

func TestHiddenRelationsAreRefused(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(`CREATE TABLE account (id int PRIMARY KEY, email text UNIQUE, EXCLUDE USING btree (id WITH =));
		INSERT INTO account VALUES (1, 'a'); SET search_path = public, helios`)
	keys := "key_" + strings.Fields(c.must("SELECT 'account_email_key'::regclass::oid"))[0]
	for _, name := range []string{keys, "helios." + keys, "helios.exclusion_locks"} {
		for _, text := range []string{
			"TABLE #", "DELETE FROM #", "INSERT INTO # DEFAULT VALUES", "MERGE INTO # USING account ON true WHEN MATCHED THEN DELETE",
			"COPY # TO STDOUT", "COPY # FROM STDIN", "EXPLAIN TABLE #", "TRUNCATE #", "ANALYZE #", "BEGIN; LOCK #",
			"CREATE VIEW v AS TABLE #", "CREATE TEMP VIEW v AS TABLE #", "CREATE TABLE c AS TABLE #", "CREATE TABLE c (LIKE #)",
			"CREATE POLICY p ON account USING (EXISTS (TABLE #))", "DO 'BEGIN PERFORM FROM #; END'", "DROP TABLE #",
		} {
			c.expectCode(strings.ReplaceAll(text, "#", name), "42501")
			c.run("ROLLBACK")
		}
	}
	c.expectCode("INSERT INTO account VALUES (2, 'a')", "23505")
	c.must("INSERT INTO account VALUES (2, 'b')")
}

// TestExplainStatementThatRunsOthers explains the client's statement, not those of its functions and triggers.
func TestExplainStatementThatRunsOthers(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, i FROM generate_series(1, 20) i;
		CREATE FUNCTION reads() RETURNS bigint LANGUAGE sql STABLE SECURITY DEFINER AS 'SELECT count(*) FROM t WHERE id = 1';
		CREATE FUNCTION explains() RETURNS int LANGUAGE plpgsql AS $$BEGIN EXECUTE 'EXPLAIN ANALYZE TABLE t'; RETURN 1; END$$;
		CREATE FUNCTION fires() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM reads(); RETURN NEW; END';
		CREATE TRIGGER fires BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION fires()`)
	for _, text := range []string{"SELECT * FROM t WHERE n = reads()", "SELECT explains() FROM t", "UPDATE t SET n = n + 1"} {
		if got := c.must("EXPLAIN ANALYZE " + text); !strings.Contains(got, "shards=2/2") {
			t.Errorf("%s:\n%s", text, got)
		}
	}
}

// TestPlansTakeFromTheMemoryBudget refuses short statements whose plans are large, and returns the memory.
func TestPlansTakeFromTheMemoryBudget(t *testing.T) {
	w := newWorld(t, 1)
	w.work = exec.NewWorkspace(exec.WorkspaceOptions{Memory: 8 << 20})
	c := w.connect(w.newRouter(1))
	schema := "CREATE TABLE p (a int, b int) PARTITION BY HASH (b); CREATE TABLE wide (c int"
	for i := range 500 {
		schema += fmt.Sprintf(", c%d int", i)
	}
	schema += "); CREATE VIEW long AS SELECT ARRAY[random()" + strings.Repeat(", random()", 2000) + "];"
	for i := range 30 {
		schema += fmt.Sprintf("CREATE TABLE p%d PARTITION OF p FOR VALUES WITH (MODULUS 30, REMAINDER %[1]d);", i)
	}
	c.must(schema)
	for _, table := range []string{"p", "wide", "long"} {
		subquery := ", (SELECT count(*) FROM " + table + ")"
		c.must("SELECT 1" + strings.Repeat(subquery, 10))
		c.expectCode("SELECT 1"+strings.Repeat(subquery, 100), "53200")
		if held, _, _ := w.work.Usage(); held != 0 {
			t.Errorf("%s: %d bytes are still held", table, held)
		}
	}
}

// TestErrorsHideRestrictedRows also reads the detail in an exception handler.
func TestErrorsHideRestrictedRows(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE ROLE owner; GRANT CREATE ON SCHEMA public TO owner; SET ROLE owner;
		CREATE TABLE s (id int PRIMARY KEY, secret text, n int CHECK (n > 0)); CREATE TABLE one (LIKE s) WITH (helios.strategy = 'single');
		CREATE TABLE p (LIKE s) PARTITION BY LIST (secret); CREATE TABLE p1 PARTITION OF p DEFAULT;
		INSERT INTO s VALUES (1, 'hidden', 1), (2, 'hidden', 1); INSERT INTO one TABLE s; INSERT INTO p TABLE s;
		CREATE FUNCTION detail(command text) RETURNS text LANGUAGE plpgsql AS $$DECLARE detail text; BEGIN EXECUTE command;
		EXCEPTION WHEN integrity_constraint_violation THEN GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL; RETURN 'caught ' || detail; END$$`)
	commands := []string{
		"CREATE UNIQUE INDEX ON s (secret)", "CREATE UNIQUE INDEX ON one (lower(secret))", "ALTER TABLE s ADD UNIQUE (secret) DEFERRABLE",
		"ALTER TABLE s ADD EXCLUDE USING btree (secret WITH =)", "ALTER TABLE one ADD PRIMARY KEY (secret)", "UPDATE s SET n = 0",
		"CREATE UNIQUE INDEX ON p1 (secret)",
	}
	for _, forced := range []bool{false, true} {
		for _, command := range commands {
			for _, got := range []string{c.run(command), c.must("SELECT detail('" + command + "')")} {
				if !strings.Contains(got, "ERROR 23") && !strings.Contains(got, "caught") || strings.Contains(got, "hidden") == forced {
					t.Errorf("%s, forced %v: %s", command, forced, got)
				}
			}
		}
		for _, table := range []string{"s", "one", "p1"} {
			c.run("ALTER TABLE " + table + " ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON " + table + " FOR UPDATE USING (true)")
		}
	}
}

// TestFunctionsNeedARole runs a table owner's code in the sessions of background work.
func TestFunctionsNeedARole(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(`CREATE ROLE author; GRANT CREATE ON SCHEMA public TO author; CREATE SEQUENCE private; SET ROLE author;
		CREATE FUNCTION who() RETURNS text LANGUAGE plpgsql AS 'BEGIN PERFORM FROM pg_class LIMIT 1; RETURN current_user; END';
		CREATE TABLE t (id int PRIMARY KEY, a text DEFAULT who()); CREATE VIEW v AS SELECT who();
		CREATE MATERIALIZED VIEW m AS SELECT who();
		CREATE FUNCTION draws(int) RETURNS bigint LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN nextval('public.private'); END$$;
		CREATE FUNCTION sets(int) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RETURN set_config('search_path', 'public', false); END$$;
		RESET ROLE`)
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return r, nil }})
	local, err := host.OpenLocal(t.Context(), catalog.DatabaseOID, "", "test")
	if err != nil {
		t.Fatal(err)
	}
	defer local.Close()
	for _, text := range []string{"TABLE public.v", "SELECT public.who()", "DO 'BEGIN PERFORM public.who(); END'"} {
		if err := local.Exec(t.Context(), text); types.CodeOf(err) != "42501" {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, text := range []string{"INSERT INTO public.t VALUES (1)", "ALTER TABLE public.t ADD b text DEFAULT public.who()", "REFRESH MATERIALIZED VIEW public.m"} {
		if err := local.Exec(t.Context(), text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
	if got := c.must("SELECT a, b, who FROM t, m"); !strings.HasPrefix(got, "author | author | author") {
		t.Errorf("the code ran as %s", got)
	}
	for _, function := range []string{"draws", "sets"} {
		c.expectCode("ALTER TABLE t ADD CHECK ("+function+"(id) IS NOT NULL)", "0A000")
	}
}
