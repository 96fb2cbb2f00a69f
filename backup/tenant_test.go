package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/heliosdb/helios/internal/changes/pgclient"
)

// firms has tenants whose names need quotes, and most things that a table can have.
const firms = `CREATE ROLE keeper; GRANT CREATE ON SCHEMA public TO keeper; SET ROLE keeper; CREATE TYPE mood AS ENUM ('sad', 'ok');
	CREATE TABLE firm (name text PRIMARY KEY, plan int) WITH (helios.strategy = 'hash');
	CREATE TABLE tag (label text PRIMARY KEY) WITH (helios.strategy = 'hash');
	CREATE TABLE plan (id int PRIMARY KEY) WITH (helios.strategy = 'reference');
	ALTER TABLE firm ADD FOREIGN KEY (plan) REFERENCES plan;
	CREATE TABLE person (firm text REFERENCES firm ON DELETE CASCADE, id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email text UNIQUE,
		twice int GENERATED ALWAYS AS (id * 2) STORED, m mood, e vector(2)) WITH (helios.shard_key = 'firm');
	CREATE INDEX ON person USING hnsw (e vector_l2_ops);
	CREATE TABLE note (firm text, day int, body text) PARTITION BY RANGE (day) WITH (helios.shard_key = 'firm');
	CREATE TABLE note_old PARTITION OF note FOR VALUES FROM (0) TO (10);
	CREATE TABLE note_new PARTITION OF note DEFAULT WITH (helios.shard_key = 'body');
	CREATE TABLE badge (id int PRIMARY KEY, person int REFERENCES person ON DELETE CASCADE) WITH (helios.strategy = 'single');
	INSERT INTO plan VALUES (1), (2); INSERT INTO firm VALUES (e'o''neil\\', 1), ('other', 2); INSERT INTO tag SELECT name FROM firm;
	INSERT INTO person (firm, email, m, e) SELECT name, name || i, 'ok', ARRAY[i, 1]::vector FROM firm, generate_series(1, 20) i;
	INSERT INTO note SELECT name, i, 'n' || i FROM firm, generate_series(1, 20) i; INSERT INTO badge SELECT id, id FROM person;
	CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'a trigger has fired'; END$$;
	ALTER TABLE person ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY nobody ON person USING (false)`

const (
	oneil      = `o'neil\`
	oneilFirst = `e'o''neil\\'`
)

// rowsOf returns all rows of a firm as text.
func (w *world) rowsOf(literal string) string {
	w.Helper()
	return w.exec("heliosdb", fmt.Sprintf(`SELECT string_agg(r, ' ' ORDER BY r) FROM (SELECT f::text r FROM firm f WHERE name = %s
		UNION ALL SELECT p::text FROM person p WHERE firm = %[1]s UNION ALL SELECT n::text FROM note n WHERE firm = %[1]s) x`, literal))
}

func (w *world) restoreTenant(o Tenant, until Point) (notices string, err error) {
	report := Reporter{Notice: func(text string) { notices += text + "\n" }}
	_, err = w.r.Restore(w.Context(), w.url, RestoreOptions{Tenant: &o, Until: until, Reporter: report})
	return notices, err
}

func TestRestoreTenant(t *testing.T) {
	w := newWorld(t, nil, firms)
	w.archive(`UPDATE note SET firm = 'other' WHERE day = 3; UPDATE note SET firm = ` + oneilFirst + ` WHERE day = 4;
		DELETE FROM note WHERE day = 15;
		UPDATE person SET m = 'sad' WHERE id % 3 = 0`)
	before := w.rowsOf(oneilFirst)
	w.exec("heliosdb", `UPDATE person SET e = '[0,0]', email = email || 'x'; DELETE FROM note WHERE day > 5; DELETE FROM tag;
		INSERT INTO person (firm) SELECT name FROM firm; UPDATE firm SET plan = 2; ALTER TABLE person ALTER id RESTART;
		CREATE TRIGGER refuse BEFORE INSERT OR DELETE ON person FOR EACH ROW EXECUTE FUNCTION refuse()`)
	damaged, other := w.rowsOf(oneilFirst), w.rowsOf("'other'")

	var plan []Replacement
	notices, err := w.restoreTenant(Tenant{Value: oneil, DryRun: true, Plan: func(_ Point, tables []Replacement) { plan = tables }}, 0)
	w.must(err)
	if want := []Replacement{{"public.firm", 1, 1}, {"public.note", 5, 19}, {"public.person", 21, 20}}; !slices.Equal(plan, want) {
		t.Errorf("got the plan %v, want %v", plan, want)
	}
	if !strings.Contains(notices, "public.tag") || w.rowsOf(oneilFirst) != damaged {
		t.Errorf("a dry run has changed rows, or does not say that it leaves a table out: %s", notices)
	}
	_, err = w.restoreTenant(Tenant{Value: oneil}, 0)
	w.must(err)
	if got := w.rowsOf(oneilFirst); got != before || w.rowsOf("'other'") != other {
		t.Errorf("another tenant has changed, or got\n%s\nwant\n%s", got, before)
	}
	w.want("heliosdb", "SELECT (SELECT count(*) FROM badge) || ' ' || (SELECT count(*) FROM tag)", "40 0")
	w.want("heliosdb", "SELECT e FROM person ORDER BY e <-> '[7,1]' LIMIT 1", "[7,1]")
	w.want("heliosdb", "SELECT nextval('person_id_seq') > 40", "t")
}

func TestRestoreTenantRefuses(t *testing.T) {
	w := newWorld(t, nil, firms)
	w.backup()
	for _, c := range []struct{ change, undo, want string }{
		{"UPDATE firm SET plan = 2; DELETE FROM plan WHERE id = 1", "INSERT INTO plan VALUES (1)", `"firm_plan_fkey" would be violated`},
		{
			"INSERT INTO person (firm) VALUES (" + oneilFirst + "); INSERT INTO badge SELECT 0, max(id) FROM person",
			"DELETE FROM badge WHERE id = 0", `"badge_person_fkey" would be violated`,
		},
		{
			"UPDATE person SET email = NULL WHERE email LIKE 'o_neil_1'; UPDATE person SET email = " + oneilFirst + " || 1 WHERE email = 'other1'",
			"UPDATE person SET email = NULL", "person_email_key",
		},
		{"ALTER TABLE person RENAME email TO mail", "ALTER TABLE person RENAME mail TO email", `lost column "email" and gained "mail"`},
		{
			"ALTER TABLE note RENAME TO memo; CREATE VIEW note AS TABLE memo",
			"DROP VIEW note; ALTER TABLE memo RENAME TO note", "the former public.note",
		},
		{
			"ALTER TABLE note RENAME TO memo; CREATE TABLE note (LIKE memo) WITH (helios.shard_key = 'firm')",
			"DROP TABLE note; ALTER TABLE memo RENAME TO note", "the former public.note",
		},
		{
			"ALTER TABLE note DETACH PARTITION note_old",
			"ALTER TABLE note ATTACH PARTITION note_old FOR VALUES FROM (0) TO (10)", "public.note_old has been attached or detached",
		},
		{"CREATE TABLE letter (sender text, n int) WITH (helios.shard_key = 'sender')", "DROP TABLE letter", "may mean different things"},
		{"ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'", "ALTER TYPE mood RENAME VALUE 'fine' TO 'ok'", "invalid input value for enum"},
		{
			"CREATE TRIGGER loud BEFORE INSERT ON note_old FOR EACH ROW EXECUTE FUNCTION refuse(); ALTER TABLE note_old ENABLE ALWAYS TRIGGER loud",
			"DROP TRIGGER loud ON note_old", `trigger "loud"`,
		},
		{"CREATE TABLE own (k date, n int) WITH (helios.shard_key = 'k')", "DROP TABLE own", "are not colocated"},
		{"ALTER TABLE person ALTER m TYPE text", "", `column "m" had another type`},
	} {
		w.exec("heliosdb", c.change)
		before := w.rowsOf(oneilFirst)
		_, err := w.restoreTenant(Tenant{Value: oneil}, 0)
		if w.fails(err, c.want); w.rowsOf(oneilFirst) != before {
			t.Errorf("after %s, a refused restore has changed rows", c.change)
		}
		w.exec("heliosdb", c.undo)
	}
	_, err := w.restoreTenant(Tenant{Value: "nobody", Exclude: []string{"person"}}, 0)
	w.fails(err, "no row of tenant 'nobody'")
}

func TestRestoreTenantRefusesAnAttachedTable(t *testing.T) {
	w := newWorld(t, nil, firms)
	w.exec("heliosdb", "ALTER TABLE note DETACH PARTITION note_old")
	w.backup()
	w.exec("heliosdb", "ALTER TABLE note ATTACH PARTITION note_old FOR VALUES FROM (0) TO (10)")
	_, err := w.restoreTenant(Tenant{Value: "other"}, 0)
	w.fails(err, "public.note_old has been attached or detached")
}

func TestRestoreTenantAfterSchemaChanges(t *testing.T) {
	w := newWorld(t, nil, firms)
	w.backup()
	w.exec("heliosdb", `ALTER TABLE person ADD rank int NOT NULL DEFAULT 5; UPDATE person SET rank = 6;
		ALTER TABLE firm DROP plan; DROP TABLE note_old;
		CREATE TABLE later (firm text, n int) WITH (helios.shard_key = 'firm'); INSERT INTO later SELECT name, 1 FROM firm`)
	notices, err := w.restoreTenant(Tenant{Value: "other", ColocatedWith: []string{"tag"}}, 0)
	w.must(err)
	for _, want := range []string{"get their defaults: rank", "no longer has these columns: plan", "public.later is newer"} {
		if !strings.Contains(notices, want) {
			t.Errorf("the notices lack %q:\n%s", want, notices)
		}
	}
	w.want("heliosdb", "SELECT string_agg(DISTINCT (firm = 'other') || ':' || rank, ' ') FROM person", "false:6 true:5")
	w.want("heliosdb", "SELECT (SELECT count(*) FROM note WHERE firm = 'other') || ' ' || (SELECT count(*) FROM later)", "20 1")
}

// TestRestoreTenantBesideItsWriter has a writer add a row that references one which the restore removes.
func TestRestoreTenantBesideItsWriter(t *testing.T) {
	w := newWorld(t, nil, `CREATE TABLE a (t int, id int, PRIMARY KEY (t, id)) WITH (helios.shard_key = 't');
		CREATE TABLE b (t int, id int, FOREIGN KEY (t, id) REFERENCES a) WITH (helios.shard_key = 't'); INSERT INTO a VALUES (1, 1), (2, 1)`)
	w.backup()
	w.exec("heliosdb", "INSERT INTO a VALUES (1, 2)")
	writer, err := pgx.Connect(t.Context(), w.url)
	w.must(err)
	defer disconnect(writer)
	_, err = writer.Exec(t.Context(), "BEGIN; INSERT INTO b VALUES (1, 2)")
	w.must(err)
	done := make(chan error, 1)
	go func() {
		_, err := w.restoreTenant(Tenant{Value: "01"}, 0)
		done <- err
	}()
	w.must(pgclient.Poll(t.Context(), func() (bool, error) {
		waits, err := w.query("heliosdb", "SELECT count(*) FROM pg_locks WHERE NOT granted")
		return waits != "0" || len(done) > 0, err
	}))
	w.want("heliosdb", "INSERT INTO b VALUES (2, 1); SELECT count(*) FROM a WHERE t = 1", "2")
	_, err = writer.Exec(t.Context(), "COMMIT")
	w.must(errors.Join(err, <-done))
	w.want("heliosdb", "SELECT (SELECT count(*) FROM a) || ' ' || (SELECT string_agg(t::text, ' ') FROM b)", "2 2")
}
