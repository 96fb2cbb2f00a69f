package node

import (
	"strings"
	"testing"
)

// triggerBody defines the trigger function of the table @.
func triggerBody(body string) string {
	return "CREATE OR REPLACE FUNCTION f_@() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + body + "; END $$;"
}

const (
	beforeUpdate = "CREATE TRIGGER x BEFORE UPDATE ON @ FOR EACH ROW EXECUTE FUNCTION f_@();"
	plainUpdate  = "UPDATE @ SET n = n + 1"
	joinedUpdate = "UPDATE @ t SET n = other FROM step WHERE step.id = t.id"
)

var touchingTrigger = triggerBody("NEW.note := OLD.n; RETURN NEW") + beforeUpdate

// indirectVectorUses has definitions and updates that reach the column e of the table @ without assigning it.
var indirectVectorUses = [][2]string{
	{triggerBody("NEW.n := NEW.id + (($1).e::real[])[1]; RETURN NEW") + beforeUpdate, plainUpdate},
	{triggerBody("NEW.n := NEW.id + (($2).e::real[])[1]; RETURN NEW") + beforeUpdate, plainUpdate},
	{triggerBody("NEW.n := (f_@.new.e::real[])[1]; RETURN NEW") + beforeUpdate, plainUpdate},
	{triggerBody("NEW.n := (new /* x */ . e::real[])[1]; RETURN NEW") + beforeUpdate, plainUpdate},
	{triggerBody("NEW.n := ((new).e::real[])[1]; RETURN NEW") + beforeUpdate, plainUpdate},
	{triggerBody("OLD.n := 77; RETURN OLD") + beforeUpdate, plainUpdate},
	{triggerBody("OLD.n := 77; RETURN OLD") + beforeUpdate, "UPDATE @ SET e = array_fill(5, '{256}')"},
	{touchingTrigger + "UPDATE @ SET n = n + 1;" + triggerBody("NEW.n := (NEW.e::real[])[1]; RETURN NEW"), plainUpdate},
	{touchingTrigger, "BEGIN; " + plainUpdate + ";" + triggerBody("NEW.n := (NEW.e::real[])[1]; RETURN NEW") + plainUpdate + "; " +
		"COMMIT"},
	{
		triggerBody("RETURN NULL") + "CREATE CONSTRAINT TRIGGER x AFTER UPDATE ON @ INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f_@()",
		"BEGIN; " + plainUpdate + ";" + triggerBody("INSERT INTO log_@ VALUES (coalesce((NEW.e::real[])[1], -1)); RETURN NULL") + " COMMIT",
	},
	{touchingTrigger + "CREATE TRIGGER y BEFORE UPDATE ON @ FOR EACH ROW EXECUTE " +
		"FUNCTION suppress_redundant_updates_trigger()", plainUpdate},
	{touchingTrigger + "ALTER TABLE @ ADD g real GENERATED ALWAYS AS ((e::real[])[1] + n) STORED", plainUpdate},
	{"ALTER TABLE @ ADD g real GENERATED ALWAYS AS ((e::real[])[1] + n) STORED", joinedUpdate},
	{"ALTER TABLE @ ADD g real GENERATED ALWAYS AS ((e::real[])[1]) STORED", joinedUpdate},
	{touchingTrigger + "ALTER TABLE @ ADD CHECK ((e::real[])[1] + n < 20.5)", plainUpdate},
	{"ALTER TABLE @ ADD CHECK ((e::real[])[1] + n < 20.5)", joinedUpdate},
	{touchingTrigger + "ALTER TABLE @ ALTER e TYPE d_@", plainUpdate},
	{"ALTER TABLE @ ALTER e TYPE d_@", joinedUpdate},
	{touchingTrigger + "ALTER TABLE @ ALTER e TYPE dd_@", "UPDATE @ SET n = (e::real[])[1]"},
	{touchingTrigger + "CREATE INDEX ON @ (((e::real[])[1] + n))", plainUpdate},
	{touchingTrigger + "CREATE UNIQUE INDEX ON @ (((e::real[])[1] + n))", "UPDATE @ SET n = -id"},
	{touchingTrigger + "ALTER TABLE @ ENABLE ROW LEVEL SECURITY; GRANT ALL ON @ TO bob; CREATE POLICY p ON @ USING " +
		"((e::real[])[1] < 5)", "SET LOCAL ROLE bob;" + plainUpdate},
	{"ALTER TABLE @ ENABLE ROW LEVEL SECURITY; GRANT ALL ON @ TO bob; CREATE POLICY p ON @ USING (true) WITH CHECK (e IS NOT " +
		"NULL)", "SET LOCAL ROLE bob;" + joinedUpdate},
	{touchingTrigger + "CREATE VIEW w_@ AS SELECT * FROM @ WHERE e IS NOT NULL WITH CHECK OPTION", "UPDATE w_@ SET n = 3"},
	{touchingTrigger + "CREATE VIEW w_@ WITH (security_barrier) AS SELECT * FROM @ WHERE id < 9", "UPDATE w_@ SET n = (e::real[])[1]"},
	{triggerBody("INSERT INTO log_@ SELECT (e::real[])[1] FROM nt; RETURN NULL") + "CREATE TRIGGER x AFTER UPDATE ON @ " +
		"REFERENCING NEW TABLE nt EXECUTE FUNCTION f_@()", joinedUpdate},
	{triggerBody("INSERT INTO log_@ SELECT (e::real[])[1] FROM @ WHERE id = NEW.id; RETURN NULL") + "CREATE TRIGGER x AFTER " +
		"UPDATE ON @ FOR EACH ROW EXECUTE FUNCTION f_@()", joinedUpdate},
	{"", "UPDATE @ t SET n = (o.e::real[])[1] FROM @ o WHERE o.id = 21 - t.id"},
	{"", "UPDATE @ t SET e = o.e FROM @ o WHERE o.id = 21 - t.id"},
	{"ALTER TABLE @ ADD e2 dd_@", "UPDATE @ t SET e2 = o.e FROM @ o WHERE o.id = 21 - t.id; UPDATE @ SET n = " +
		"(e2::real[])[1], e2 = NULL"},
	{"", "UPDATE @ t SET n = 9 FROM @ o WHERE o.e = t.e AND o.id < 4"},
	{"", "UPDATE @ t SET n = 9 FROM @ o JOIN @ q USING (e) WHERE q.id = t.id"},
	{"", "UPDATE @ t SET n = 9 WHERE e IN (SELECT e FROM @ WHERE id < 5)"},
	{"", "UPDATE @ t SET n = 9 WHERE e NOT IN (SELECT e FROM @ WHERE id < 5)"},
	{"", "UPDATE @ t SET n = 9 WHERE EXISTS (SELECT FROM @ o WHERE o.e = t.e AND o.id < 5)"},
	{"", "UPDATE @ t SET n = u.x FROM @ o, LATERAL (SELECT max(x) x FROM unnest(o.e::real[]) x) u WHERE o.id = t.id"},
	{"", "UPDATE @ t SET n = x FROM @ o, unnest(o.e::real[]) x WHERE o.id = t.id"},
	{"", "UPDATE @ t SET n = length(o::text) FROM @ o WHERE o.id = t.id"},
	{"", "UPDATE @ t SET n = c FROM (SELECT id, count(*) OVER (PARTITION BY e) c FROM @) o WHERE o.id = t.id"},
	{"", "UPDATE @ t SET n = c FROM (SELECT count(DISTINCT e) c FROM @) o"},
	{"", "UPDATE @ t SET n = other FROM step WHERE step.id = t.id AND t.id IN (SELECT id FROM step WHERE other > (SELECT avg(id) " +
		"FROM step)) AND (other > 30 OR NOT EXISTS (SELECT FROM step s WHERE s.id = t.n + 100))"},
	{"", "WITH s AS MATERIALIZED (SELECT * FROM step), u AS (UPDATE @ t SET n = other FROM s WHERE s.id = t.id RETURNING t.*) " +
		"INSERT INTO log_@ SELECT (e::real[])[1] FROM u"},
	{"", "WITH s AS (DELETE FROM log_@ RETURNING x) UPDATE @ t SET n = 5 FROM s WHERE s.x = t.id"},
	{touchingTrigger, "MERGE INTO @ t USING step ON step.id = t.id WHEN MATCHED AND (e::real[])[1] > 5 THEN UPDATE SET n = other"},
	{touchingTrigger, "INSERT INTO @ (id, e) VALUES (1, array_fill(5, '{256}')) ON CONFLICT (id) DO UPDATE SET n = 4"},
	{triggerBody("NEW.id := NEW.id + 100; RETURN NEW") + beforeUpdate, plainUpdate},
	{touchingTrigger + "CREATE TABLE c_@ (id int REFERENCES @ ON UPDATE CASCADE); INSERT INTO c_@ VALUES (1)", plainUpdate},
	{touchingTrigger + "ALTER TABLE @ ADD FOREIGN KEY (n) REFERENCES step NOT VALID", plainUpdate},
	{touchingTrigger + "ALTER TABLE @ DROP note; ALTER TABLE @ ADD note text", "UPDATE @ SET n = 1 WHERE id = 3"},
	{touchingTrigger, "BEGIN; DECLARE c CURSOR FOR SELECT id FROM @ WHERE id = 3 FOR UPDATE; FETCH c; UPDATE @ SET n = 5 WHERE " +
		"CURRENT OF c; COMMIT"},
}

// TestUpdatesSeeTheirVectors runs each of indirectVectorUses on a table of large vectors, which an update reads only if it
// must, and on a twin with arrays. Both must end alike.
func TestUpdatesSeeTheirVectors(t *testing.T) {
	aloneAndSharded(t, func(t *testing.T, p *pair, addr string) {
		conn := p.connect(addr)
		mustExec(t, conn, `CREATE TABLE step (id int PRIMARY KEY, other int); INSERT INTO step SELECT i, 21-i FROM generate_series(1, 20) i;
			CREATE DOMAIN d_v AS vector(256) CHECK (VALUE IS NOT NULL AND (VALUE::real[])[1] > 0);
			CREATE DOMAIN d_twin AS real[] CHECK (VALUE IS NOT NULL AND VALUE[1] > 0);
			CREATE DOMAIN dd_v AS vector(256); CREATE DOMAIN dd_twin AS real[]; CREATE ROLE bob; GRANT ALL ON step TO bob`)
		outcome := func(table, columnType string, use [2]string) string {
			named := strings.NewReplacer("@", table).Replace
			mustExec(t, conn, named(`DROP TABLE IF EXISTS @, log_@, c_@ CASCADE; CREATE TABLE log_@ (x real); INSERT INTO log_@ VALUES (2);
				CREATE TABLE @ (id int PRIMARY KEY, n int DEFAULT 0, note text, e `+columnType+`)`))
			mustExec(t, conn, named(`INSERT INTO @ (id, e) SELECT i, array_fill(i, '{256}') FROM generate_series(1, 20) i`))
			mustExec(t, conn, named("SELECT;"+use[0]))
			_, err := conn.Exec(t.Context(), named(use[1]))
			mustExec(t, conn, "ROLLBACK")
			return codeOf(err) + " " +
				textOf(t, conn, named(`SELECT string_agg(concat(to_jsonb(t) - 'e', (e::real[])[256]), ' ' ORDER BY id) FROM @ t`)) +
				textOf(t, conn, named(`SELECT string_agg(coalesce(x::text, 'null'), ' ' ORDER BY x) FROM log_@`))
		}
		for _, use := range indirectVectorUses {
			if got, want := outcome("v", "vector(256)", use), outcome("twin", "real[]", use); got != want {
				t.Errorf("%v:\n got %s\nwant %s", use, got, want)
			}
		}
	})
}
