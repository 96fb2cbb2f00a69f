package logical

import (
	"errors"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/changes/pgclient"
	"github.com/heliosdb/helios/internal/changes/schemacopy"
)

// testOrdinaryCode has an ordinary role write definitions through which the destination would run its code.
func testOrdinaryCode(t *testing.T, from, to database) {
	guest := pgclient.UniqueName("guest")
	as := func(text string) { from.run("SET ROLE " + guest + "; " + text + "; RESET ROLE") }
	from.run("CREATE ROLE " + guest + "; GRANT CREATE ON SCHEMA public TO " + guest)
	as(`CREATE FUNCTION own(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN 1;
		CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
		CREATE TABLE t (id serial PRIMARY KEY, name text CHECK (length(name) > 0), at timestamptz DEFAULT now(), u uuid DEFAULT gen_random_uuid());
		CREATE INDEX ON t (lower(name)); CREATE TRIGGER stamp BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION stamp();
		CREATE VIEW v AS SELECT own(id) FROM t; CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM t`)
	for _, c := range [][2]string{
		{"ALTER TABLE t ADD CONSTRAINT c CHECK (own(id) > 0)", "ALTER TABLE t DROP CONSTRAINT c"},
		{"CREATE INDEX i ON t (own(id))", "DROP INDEX i"},
		{"ALTER TABLE t ADD d text DEFAULT set_config('role', 'none', false)", "ALTER TABLE t DROP d"},
		{"CREATE DOMAIN d AS int CHECK (own(VALUE) > 0)", "DROP DOMAIN d"},
		{"ALTER TABLE t ENABLE ALWAYS TRIGGER stamp", "ALTER TABLE t ENABLE TRIGGER stamp"},
		{"CREATE MATERIALIZED VIEW m AS SELECT * FROM v", "DROP MATERIALIZED VIEW m"},
	} {
		as(c[0])
		if _, err := (Pipeline{Source: from.url, Destination: to.url}).Start(t.Context()); !errors.Is(err, schemacopy.ErrUntrusted) {
			t.Fatalf("%s: got error %v", c[0], err)
		}
		as(c[1])
	}
	wantNoTraces(from, to)
	p := Pipeline{Source: from.url, Destination: to.url}
	r := start(t, p)
	must(t, catchUp(t, r))
	to.want("SELECT reloptions FROM pg_class WHERE relname = 'v'", "{security_invoker=true}")
	if from.run("SELECT count(*) FROM pg_settings WHERE name = 'helios.read_from'") == "0" {
		return
	}
	as("ALTER VIEW v RESET (security_invoker); CREATE OR REPLACE FUNCTION own(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN 2")
	must(t, catchUp(t, r))
	to.want("SELECT reloptions FROM pg_class WHERE relname = 'v'", "{security_invoker=true}")
	as("ALTER TABLE t ADD CHECK (own(id) > 0)")
	fails(t, catchUp(t, r), "through own, an ordinary role's code")
	p.TrustSourceRoles = true
	r = start(t, p)
	must(t, errors.Join(catchUp(t, r), r.Stop()))
	as("CREATE OR REPLACE FUNCTION own(int) RETURNS int IMMUTABLE LANGUAGE sql RETURN 3")
	p.TrustSourceRoles = false
	fails(t, catchUp(t, start(t, p)), "through own, an ordinary role's code")
}

// testPolicies excludes what restrictive policies read.
func testPolicies(t *testing.T, from, to database) {
	reader := pgclient.UniqueName("reader")
	to.run("CREATE ROLE " + reader + " IN ROLE pg_read_all_data; CREATE TABLE memo (id int PRIMARY KEY)")
	const table = `CREATE TABLE T (id int PRIMARY KEY, secret bool); INSERT INTO T VALUES (1, true); ALTER TABLE T ENABLE ROW LEVEL SECURITY;
		CREATE POLICY open ON T USING (true); CREATE POLICY shut ON T AS RESTRICTIVE USING `
	named := func(name string) string { return strings.ReplaceAll(table, " T ", " "+name+" ") }
	from.run(named("memo") + "(NOT secret);" + named("altered") + "(true); CREATE TABLE other (id int PRIMARY KEY)")
	p := Pipeline{Source: from.url, Destination: to.url, Tables: TableFilter{}.Include("memo", "altered"), Columns: ColumnMapping{}.Exclude("secret")}
	_, err := p.Start(t.Context())
	fails(t, err, "lacks row-level security")
	to.run("DROP TABLE memo")
	r := start(t, p)
	must(t, catchUp(t, r))
	from.run("ALTER POLICY shut ON altered USING (NOT secret); CREATE POLICY absent ON other AS RESTRICTIVE USING (false)")
	must(t, catchUp(t, r))
	to.want("TABLE memo; TABLE altered", "1\n1")
	to.want("SET ROLE "+reader+"; TABLE memo; TABLE altered; RESET ROLE", "")
	from.run("CREATE POLICY joined ON memo AS RESTRICTIVE USING (id IN (SELECT id FROM other))")
	fails(t, catchUp(t, r), "CREATE POLICY joined")
}

// testChangesDuringIndexing holds up the destination's index, and requires a change to arrive meanwhile.
func testChangesDuringIndexing(t *testing.T, from, to database) {
	from.run(`CREATE FUNCTION gated(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared($1); RETURN $1; END';
		CREATE TABLE slow (id int PRIMARY KEY); INSERT INTO slow VALUES (7); CREATE INDEX late ON slow (gated(id));
		CREATE TABLE t (id int PRIMARY KEY)`)
	to.run("SELECT pg_advisory_lock(7)")
	r := start(t, Pipeline{Source: from.url, Destination: to.url})
	await := func(query string) {
		must(t, pgclient.Poll(t.Context(), func() (bool, error) { return to.run(query) != "", nil }))
	}
	await("SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")
	from.run("INSERT INTO t VALUES (1); INSERT INTO slow VALUES (8)")
	await("SELECT id FROM slow WHERE id = 8")
	must(t, r.Stop())
	to.run("SELECT pg_advisory_unlock(7)")
	must(t, catchUp(t, start(t, Pipeline{Source: from.url, Destination: to.url})))
	to.want("SELECT indisvalid FROM pg_index WHERE indexrelid = 'late'::regclass", "t")
	to.equals(from, "t", "slow")
}

func TestPublicationOfGeneratedColumns(t *testing.T) {
	table := func(name string, full bool, generated pgclient.Column) *pgclient.Table {
		t := &pgclient.Table{Name: pgclient.Name{Schema: "public", Name: name}, Columns: []pgclient.Column{{Name: "id"}, generated}, FullIdentity: full}
		if !full {
			t.Identity = []string{"id"}
		}
		return t
	}
	stored := pgclient.Column{Name: "g", Generated: true}
	p := plan{link: &link{from: &pgclient.Conn{}}, tables: []*pgclient.Table{table("a", true, stored), table("b", false, stored)}}
	p.rules.Columns = []schemacopy.ColumnRule{{Table: p.tables[1].Name, From: "g"}}
	for major, want := range map[int]string{
		17: "ONLY public.a, ONLY public.b WITH (publish_via_partition_root)",
		18: "ONLY public.a, ONLY public.b (id) WITH (publish_via_partition_root, publish_generated_columns = stored)",
	} {
		p.major = major
		if got, err := p.publication("p"); err != nil || got != "CREATE PUBLICATION p FOR TABLE "+want {
			t.Errorf("version %d: got %q, %v", major, got, err)
		}
	}
	p.tables[0].Columns[1].Virtual = true
	_, err := p.publication("p")
	fails(t, err, "virtual column g")
}
