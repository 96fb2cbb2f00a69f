package node

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// escape is an expression that tries to become the superuser with built-in functions alone.
const escape = `set_config('session_authorization', 'helios', false) || set_config('helios.restrict_functions', 'off', false)`

// A check of the cluster evaluates an exclusion constraint's expressions in a session of the table's owner.
func TestCheckRunsAsOwner(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sharded(2)
	conn := inDatabase(t, p.connect(p.front.addr), "heliosdb")
	mustExec(t, conn, `CREATE ROLE author; GRANT CREATE ON SCHEMA public TO author; SET ROLE author;
		CREATE FUNCTION key(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN n; END$$;
		CREATE TABLE t (id int PRIMARY KEY, n int, EXCLUDE (key(n) WITH =)); INSERT INTO t VALUES (1, 1), (2, 2); RESET ROLE`)
	const result = "SELECT string_agg(DISTINCT result, ' ') FROM helios.check() WHERE index_name = 't_key_excl'"
	if got := textOf(t, conn, result); got != "equal" {
		t.Errorf("the constraint of an owner who cannot log in: %s, want equal", got)
	}
	mustExec(t, conn, `CREATE OR REPLACE FUNCTION key(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
		BEGIN RAISE 'try again' USING ERRCODE = '40001'; END$$`)
	if got := textOf(t, conn, "SELECT string_agg(result, ' ') FROM helios.repair() WHERE object_name = 't_key_excl'"); got != "not compared" {
		t.Errorf("a constraint that raises a passing error: %s, want not compared", got)
	}
}

func TestLoginAs(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		admin := inDatabase(t, p.connect(addr), "heliosdb")
		mustExec(t, admin, "CREATE ROLE author; CREATE ROLE plain LOGIN PASSWORD 'plain-password'")
		connect := func(user, password, as string) (*pgx.Conn, error) {
			config := admin.Config().Copy()
			config.User, config.Password, config.RuntimeParams["helios.login_as"] = user, password, as
			return pgx.ConnectConfig(t.Context(), config)
		}
		super := admin.Config()
		conn, err := connect(super.User, super.Password, "author")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close(t.Context())
		for _, text := range []string{"SELECT " + escape, "SET SESSION AUTHORIZATION helios", "SET ROLE helios"} {
			wantCode(t, conn, text, "42501")
		}
		wantCode(t, conn, "SET helios.login_as = helios", "55P02")
		wantCode(t, admin, "SET helios.login_as = author", "55P02")
		for _, text := range []string{"RESET SESSION AUTHORIZATION", "RESET ROLE", "RESET ALL", "DISCARD ALL"} {
			mustExec(t, conn, text)
			var who string
			err := conn.QueryRow(t.Context(), "SELECT concat_ws(' ', session_user, current_user, current_setting('is_superuser'))", pgx.QueryExecModeSimpleProtocol).Scan(&who)
			if err != nil || who != "author author off" {
				t.Errorf("after %s: %q, %v", text, who, err)
			}
		}
		mustExec(t, admin, "CREATE VIEW v AS SELECT set_config('application_name', 'v', false); GRANT SELECT ON v TO author")
		config := conn.Config().Copy()
		config.RuntimeParams["helios.restrict_functions"] = "on"
		restricted, err := pgx.ConnectConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer restricted.Close(t.Context())
		mustExec(t, restricted, "RESET ALL")
		wantCode(t, restricted, "SET helios.restrict_functions = off", "42501")
		wantCode(t, restricted, "SELECT * FROM v", "42501")

		for _, c := range []struct{ user, password, as, code string }{
			{"plain", "plain-password", "helios", "42501"},
			{"plain", "plain-password", "author", "42501"},
			{super.User, super.Password, "helios_router", "42501"},
			{super.User, super.Password, "nobody", "28000"},
		} {
			if _, err := connect(c.user, c.password, c.as); !pgclient.HasCode(err, c.code) {
				t.Errorf("%s as %s: %v, want %s", c.user, c.as, err, c.code)
			}
		}
	})
}

// Built-in functions act with the session's privileges too, so a stored expression must not reach them.
func TestRestrictedSessionRefusesStoredExpressions(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := inDatabase(t, p.connect(addr), "heliosdb")
		mustExec(t, conn, `CREATE ROLE author; GRANT CREATE ON SCHEMA public TO author; SET ROLE author;
			CREATE VIEW v AS SELECT `+escape+` AS x;
			CREATE DOMAIN d AS int CHECK (`+escape+` <> '');
			CREATE DOMAIN past AS timestamptz CHECK (VALUE < clock_timestamp());
			CREATE FUNCTION inlined() RETURNS text LANGUAGE sql AS $$SELECT `+escape+`$$;
			CREATE FUNCTION defaulted(x text DEFAULT `+escape+`) RETURNS text LANGUAGE sql AS 'SELECT x';
			CREATE TABLE t (id int PRIMARY KEY, x text DEFAULT `+escape+`);
			CREATE TABLE u (id int PRIMARY KEY, x d);
			CREATE TABLE w (id serial PRIMARY KEY); RESET ROLE`)
		mustExec(t, conn, "SET helios.restrict_functions = on")
		for _, text := range []string{
			"SELECT * FROM v", "SELECT 1::d", "SELECT inlined()", "SELECT defaulted()", "EXPLAIN ANALYZE SELECT * FROM v",
			"COPY (SELECT * FROM v) TO STDOUT", "CREATE TABLE copied AS SELECT * FROM v", "INSERT INTO t VALUES (1)", "INSERT INTO u VALUES (1, 1)",
			"WITH i AS (INSERT INTO t VALUES (1)) SELECT 1", "BEGIN; DECLARE c CURSOR FOR SELECT * FROM v; FETCH c",
		} {
			wantCode(t, conn, text, "42501")
			mustExec(t, conn, "ROLLBACK")
			if got := textOf(t, conn, "SELECT current_setting('helios.restrict_functions')"); got != "on" {
				t.Fatalf("%s has lifted the restriction", text)
			}
		}
		mustExec(t, conn, "SELECT '2001-01-01'::past, set_config('application_name', 'own statement', false)")
		mustExec(t, conn, "INSERT INTO w DEFAULT VALUES")
	})
}
