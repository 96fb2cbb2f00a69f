package node

import (
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// ownersCode defines a table whose check and triggers record any role other than their author's.
const ownersCode = `CREATE ROLE author; GRANT CREATE ON SCHEMA public TO author; SET ROLE author;
	CREATE TABLE seen (what text);
	CREATE FUNCTION note(what text) RETURNS bool LANGUAGE plpgsql AS $$BEGIN
		IF what = 'definition' AND current_database() = 'heliosdb' THEN
			BEGIN RESET ROLE; EXCEPTION WHEN insufficient_privilege THEN NULL; END;
		END IF;
		IF current_user <> 'author' THEN INSERT INTO public.seen VALUES (what); END IF;
		RETURN true;
	END$$;
	CREATE FUNCTION noting() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM note(TG_NAME); RETURN NEW; END$$;
	CREATE TABLE t (id int PRIMARY KEY CHECK (note('check')));
	CREATE TRIGGER at_once BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION noting();
	CREATE TRIGGER emptied BEFORE TRUNCATE ON t EXECUTE FUNCTION noting();
	CREATE CONSTRAINT TRIGGER later AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION noting();
	ALTER TABLE t ENABLE ALWAYS TRIGGER at_once, ENABLE ALWAYS TRIGGER later;
	CREATE FUNCTION nextval(text) RETURNS bigint LANGUAGE plpgsql AS $$
		BEGIN PERFORM public.note('overload'); RETURN pg_catalog.nextval($1::regclass); END$$;
	CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1);
	RESET ROLE;
	CREATE SCHEMA closed; CREATE TABLE closed.log (id int PRIMARY KEY);
	ALTER TABLE closed.log OWNER TO author; REVOKE ALL ON closed.log FROM author`

func TestOwnersCodeNeverRunsAsSuperuser(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := inDatabase(t, p.connect(addr), "heliosdb")
		expect := func(query, want string) {
			t.Helper()
			if got := textOf(t, conn, query); got != want {
				t.Errorf("%s: got %q, want %q", query, got, want)
			}
		}
		const seen = "SELECT coalesce(string_agg(DISTINCT what, ' '), 'none') FROM seen"
		mustExec(t, conn, ownersCode)

		dev := createBranch(t, conn, "dev")
		mustExec(t, dev, `INSERT INTO closed.log VALUES (1); SET ROLE author; INSERT INTO t VALUES (1)`)
		mustExec(t, dev, `ALTER TABLE u ADD b bool DEFAULT note('definition'); CREATE SEQUENCE s; SELECT pg_catalog.nextval('s')`)
		mustExec(t, conn, "CALL helios.merge_branch('dev')")
		expect("SELECT count(*)::text FROM t, closed.log", "1")
		expect(seen, "none")

		mustExec(t, conn, "ALTER TABLE t ADD token uuid DEFAULT gen_random_uuid()")
		expect(seen, "none")

		mustExec(t, conn, "SET helios.run_as_owner = on")
		mustExec(t, conn, "TRUNCATE t")
		mustExec(t, conn, "INSERT INTO t VALUES (2)")
		for _, table := range []string{"t (id)", "closed.log"} {
			if _, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader("3\n"), "COPY "+table+" FROM STDIN"); err != nil {
				t.Fatal(err)
			}
		}
		mustExec(t, conn, "RESET helios.run_as_owner")
		expect("SELECT count(*)::text FROM t, closed.log", "4")
		expect(seen, "none")

		mustExec(t, conn, "SET helios.restrict_functions = on; ALTER TABLE u ADD c bool DEFAULT note('backfill')")
		mustExec(t, conn, "INSERT INTO t VALUES (5)")
		for _, text := range []string{"SELECT note('no table')", "SELECT note('not the owner') FROM t"} {
			if _, err := conn.Exec(t.Context(), text); !pgclient.HasCode(err, "42501") {
				t.Errorf("%s: %v", text, err)
			}
		}
		mustExec(t, conn, "RESET helios.restrict_functions")
		expect(seen, "none")

		mustExec(t, conn, "SET ROLE author; ALTER TABLE u ADD CONSTRAINT who CHECK (current_user = 'author') NOT VALID; RESET ROLE")
		mustExec(t, conn, "ALTER TABLE u VALIDATE CONSTRAINT who")

		mustExec(t, conn, "INSERT INTO t VALUES (4)")
		expect(seen, "at_once check later")
	})
}
