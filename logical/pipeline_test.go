package logical

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/changes/applier"
	"github.com/heliosdb/helios/internal/test/postgres"
	"github.com/heliosdb/helios/internal/test/sample"
)

// TestPipeline runs each case between new databases of PostgreSQL and of a sharded cluster.
func TestPipeline(t *testing.T) {
	pg, helios := postgres.Start(t, "max_replication_slots=32", "max_wal_senders=32"), startCluster(t)
	for i, c := range []struct {
		name     string
		from, to string
		test     func(t *testing.T, from, to database)
	}{
		{"rules/in", pg, helios, testRules},
		{"rules/out", helios, pg, testRules},
		{"crashes/in", pg, helios, testCrashes},
		{"crashes/out", helios, pg, testCrashes},
		{"values/in", pg, helios, testValues},
		{"values/out", helios, pg, testValues},
		{"migrations/out", helios, pg, testMigrations},
		{"migrations/within", helios, helios, testMigrations},
		{"order/out", helios, pg, testOrder},
		{"order/within", helios, helios, testOrder},
		{"between/out", helios, pg, testRowsInBetween},
		{"joining/out", helios, pg, testJoining},
		{"joining/within", helios, helios, testJoining},
		{"exclusions", helios, pg, testExclusions},
		{"own/out", helios, pg, testOwnObjects},
		{"own/within", helios, helios, testOwnObjects},
		{"privileges/out", helios, pg, testPrivileges},
		{"privileges/within", helios, helios, testPrivileges},
		{"code/in", pg, helios, testOrdinaryCode},
		{"code/out", helios, pg, testOrdinaryCode},
		{"code/within", helios, helios, testOrdinaryCode},
		{"policies", helios, pg, testPolicies},
		{"indexing", pg, pg, testChangesDuringIndexing},
		{"django", helios, pg, testDjango},
		{"conflicts", pg, helios, testConflicts},
		{"refusals", pg, helios, testRefusals},
		{"overwrite/in", pg, helios, testOverwrite},
		{"overwrite/out", helios, pg, testOverwrite},
		{"rewrites/out", helios, pg, testRewrites},
		{"rewrites/within", helios, helios, testRewrites},
	} {
		if kind, _, _ := strings.Cut(c.name, "/"); slices.Contains([]string{"crashes", "joining", "own", "privileges"}, kind) && !sample.Has(t, i, 2) {
			continue
		}
		t.Run(c.name, func(t *testing.T) { c.test(t, newDatabase(t, c.from), newDatabase(t, c.to)) })
	}
}

// testRules filters tables (S37), renames a column (S38) and keeps one off the wire (S39).
func testRules(t *testing.T, from, to database) {
	from.run(`CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE unused AS ENUM ('x'); CREATE TABLE audit (id serial PRIMARY KEY, note text);
		CREATE TABLE users (id serial PRIMARY KEY, old_name text UNIQUE CHECK (old_name <> ''), card text NOT NULL, m mood,
			tail text GENERATED ALWAYS AS (right(card, 9)) STORED);
		CREATE TABLE orders (id int PRIMARY KEY, buyer int REFERENCES users ON DELETE CASCADE, audit int REFERENCES audit);
		CREATE INDEX ON users (card); CREATE INDEX ON users (tail); CREATE INDEX by_name ON users (lower(old_name));
		INSERT INTO users VALUES (1, 'copied', 'SECRET1', 'ok'), (2, 'gone', 'SECRET2', NULL);
		INSERT INTO audit VALUES (1, 'SECRET3'); INSERT INTO orders VALUES (1, 1, 1), (2, 2, 1)`)
	wire := newTap(t, from.url)
	p := Pipeline{
		Source: wire.url, Destination: to.url, Tables: TableFilter{}.Include("users", "orders"),
		Columns: ColumnMapping{}.Rename("users.old_name", "new_name").Exclude("users.card"),
	}
	r := start(t, p)
	from.run(`INSERT INTO users VALUES (3, 'streamed', 'SECRET4'); UPDATE users SET card = 'SECRET5'; DELETE FROM users WHERE id = 2;
		INSERT INTO audit VALUES (2, 'SECRET6')`)
	must(t, catchUp(t, r))
	to.want("SELECT to_json(users) FROM users", `{"id":1,"new_name":"copied","m":"ok"}`+"\n"+`{"id":3,"new_name":"streamed","m":null}`)
	to.equals(from, "orders")
	to.want("SELECT to_regclass('audit'), to_regclass('audit_id_seq'), to_regtype('unused'), to_regclass('by_name')", "|||by_name")
	to.want("SELECT conname FROM pg_constraint WHERE contype = 'f'", "orders_buyer_fkey")
	if wire.saw("SECRET") || !wire.saw("copied") || !wire.saw("streamed") {
		t.Error("the wire must carry the included values, and no others")
	}
	must(t, r.Stop())
	fails(t, Pipeline{Source: from.url, Destination: to.url}.Run(t.Context()), "exists with other rules")
	must(t, p.Drop(t.Context()))
	wantNoTraces(from, to)
}

func wantNoTraces(from, to database) {
	from.t.Helper()
	from.want("SELECT pubname FROM pg_publication; SELECT slot_name FROM pg_replication_slots WHERE database = current_database()", "")
	to.want("SELECT nspname FROM pg_namespace WHERE nspname = 'helios_replication'", "")
}

// testCrashes cuts connections and restarts the pipeline, also during its first copy, under random
// transactions. A gap or a duplicate would show in the table without a key (S36).
func testCrashes(t *testing.T, from, to database) {
	from.run(`CREATE TABLE t (id int PRIMARY KEY, n int, u int UNIQUE); CREATE TABLE log (step int); ALTER TABLE log REPLICA IDENTITY FULL;
		INSERT INTO t SELECT g, 0, g FROM generate_series(0, 19) g; INSERT INTO log SELECT -g FROM generate_series(1, 2000) g`)
	in, out := newTap(t, from.url), newTap(t, to.url)
	p := Pipeline{Source: in.url, Destination: out.url}
	r, rng := start(t, p), rand.New(rand.NewPCG(1, 2))
	for step := range 240 {
		from.run(strings.NewReplacer(":a", fmt.Sprint(rng.IntN(20)), ":b", fmt.Sprint(rng.IntN(20)), ":s", fmt.Sprint(step)).Replace([]string{
			"UPDATE t SET n = n + 1 WHERE id IN (:a, :b)",
			"DELETE FROM t WHERE id = :a",
			"INSERT INTO t VALUES (:a, :s), (:b, :s) ON CONFLICT DO NOTHING",
			"DELETE FROM t WHERE id = :a; UPDATE t SET id = :a WHERE id = :b",
			"UPDATE t SET u = NULL WHERE u = :a; UPDATE t SET u = :a WHERE id = :b",
		}[rng.IntN(5)] + "; INSERT INTO log VALUES (:s)"))
		time.Sleep(5 * time.Millisecond) // so that the faults meet the applier in different states
		switch step % 80 {
		case 1:
			out.cut()
		case 30:
			in.cut()
		case 55:
			must(t, r.Stop())
			r = start(t, p)
		case 70:
			must(t, catchUp(t, r))
		}
	}
	must(t, catchUp(t, r))
	to.equals(from, "t", "log")
}

// testValues covers awkward names and values, unchanged TOAST, identity columns and equal rows.
func testValues(t *testing.T, from, to database) {
	const odd = `"a 'b"."T,""x"`
	from.run(`CREATE SCHEMA "a 'b"; CREATE TABLE ` + odd + ` ("select" varchar(9), k date, x text, a text[], b bytea, j jsonb, f float8, n numeric(6,2),
			c char(3), bits bit(3), at timestamptz, i interval, PRIMARY KEY ("select", k));
		CREATE TABLE docs (id int PRIMARY KEY, n int, serial int GENERATED ALWAYS AS IDENTITY, twice int GENERATED ALWAYS AS (2 * n) STORED, big text);
		CREATE TABLE keyless (a int, j json); ALTER TABLE keyless REPLICA IDENTITY FULL; CREATE TABLE emptied (id int PRIMARY KEY);
		CREATE TABLE bare (); ALTER TABLE bare REPLICA IDENTITY FULL;
		CREATE TABLE swapped (id int PRIMARY KEY DEFERRABLE, n int); ALTER TABLE swapped REPLICA IDENTITY FULL; INSERT INTO swapped VALUES (1, 1), (2, 2);
		INSERT INTO docs (id, n, big) SELECT i, 0, string_agg(md5((g * i)::text), '') FROM generate_series(1, 300) g, generate_series(1, 4) i GROUP BY i;
		INSERT INTO keyless VALUES (1, '{}'), (1, '{}'), (NULL, NULL), (NULL, NULL); INSERT INTO emptied VALUES (1);
		INSERT INTO ` + odd + ` VALUES ('', '2026-01-02'), ('NULL', 'infinity')`)
	r := start(t, Pipeline{Source: from.url, Destination: to.url})
	for _, change := range []string{
		`UPDATE ` + odd + ` SET x = E'\\N\t"é\n\\.\n', a = '{NULL,"a\"b",""}', b = '\x005c', j = '{"a": "\\"}', f = 0.1::float8 + 0.2, n = 1.5,
			c = 'abc', bits = '101', at = now(), i = '-1 day 2 s'; INSERT INTO ` + odd + ` SELECT 'new', k, x, a, b, j FROM ` + odd + `;
		UPDATE docs SET n = 1; UPDATE docs SET big = big || 'x' WHERE id = 1; UPDATE docs SET n = 2 WHERE id < 3`,
		`UPDATE docs SET serial = DEFAULT WHERE id = 2; UPDATE docs SET id = 9 WHERE id = 3; UPDATE docs SET n = n;
		DELETE FROM keyless WHERE ctid = (SELECT ctid FROM keyless WHERE a = 1 LIMIT 1); UPDATE keyless SET j = '1' WHERE a IS NULL;
		INSERT INTO emptied VALUES (2); TRUNCATE emptied; INSERT INTO emptied VALUES (1), (3);
		INSERT INTO bare DEFAULT VALUES; UPDATE swapped SET id = 3 - id`,
	} {
		from.run(change)
		must(t, catchUp(t, r))
		to.equals(from, odd, "docs", "keyless", "emptied", "bare", "swapped")
	}
}

// testMigrations sends DDL of the kinds that Django's migrations run through a filter and a mapping.
func testMigrations(t *testing.T, from, to database) {
	from.run(`CREATE TABLE users (id int PRIMARY KEY GENERATED BY DEFAULT AS IDENTITY, old_name varchar(9), card text, legacy int);
		CREATE TABLE orders (id int PRIMARY KEY, tenant int) WITH (helios.shard_key = 'tenant');
		INSERT INTO users (old_name, card) VALUES ('a', 'SECRET'), ('b', 'SECRET')`)
	wire, whole := newTap(t, from.url), newDatabase(t, to.url)
	p := Pipeline{
		Source: wire.url, Destination: to.url, Tables: TableFilter{}.Include("users", "orders"),
		Columns: ColumnMapping{}.Rename("old_name", "new_name").Exclude("card").Rename("tenant", "owner"),
	}
	r, unfiltered := start(t, p), start(t, Pipeline{Source: from.url, Destination: whole.url})
	must(t, errors.Join(catchUp(t, r), catchUp(t, unfiltered)))
	for _, migration := range []string{
		"ALTER TABLE users ADD COLUMN active boolean DEFAULT true NOT NULL; ALTER TABLE users ALTER COLUMN active DROP DEFAULT",
		"ALTER TABLE users ADD slug text NULL; UPDATE users SET slug = old_name; ALTER TABLE users ALTER slug SET NOT NULL",
		"ALTER TABLE users ADD joined timestamptz DEFAULT now(), ADD token uuid DEFAULT gen_random_uuid()",
		"ALTER TABLE users DROP COLUMN legacy CASCADE; ALTER TABLE users ALTER old_name TYPE varchar(50)",
		"CREATE INDEX CONCURRENTLY name_like ON users (old_name varchar_pattern_ops)",
		"CREATE INDEX by_card ON users (card); ALTER INDEX by_card RENAME TO by_pan; DROP INDEX by_pan",
		`DROP TABLE orders CASCADE; CREATE TABLE orders (id bigint PRIMARY KEY, buyer int) WITH (helios.shard_key = 'buyer'); INSERT INTO orders VALUES (1, 1);
		ALTER TABLE orders ADD CONSTRAINT fk FOREIGN KEY (buyer) REFERENCES users (id) DEFERRABLE INITIALLY DEFERRED`,
		"UPDATE users SET slug = id; ALTER TABLE users ALTER slug TYPE int USING slug::int",
		"CREATE SCHEMA other; SET LOCAL search_path = other, public; CREATE TABLE users (x int); DROP TABLE users; CREATE TABLE cards AS SELECT card FROM users",
		"ALTER TABLE users DROP card; ALTER TABLE users ADD card text; UPDATE users SET card = 'SECRET'",
		"ALTER TABLE users RENAME card TO pan; ALTER TABLE users RENAME old_name TO name; ALTER TABLE users RENAME TO people",
	} {
		from.run(migration)
	}
	must(t, errors.Join(catchUp(t, r), r.Stop()))
	r = start(t, p)
	from.run("INSERT INTO people (name, pan, active, slug) VALUES ('c', 'SECRET', false, 3)")
	must(t, errors.Join(catchUp(t, r), catchUp(t, unfiltered)))
	to.want("SELECT * FROM people WHERE new_name <> ''", from.run("SELECT id, name, active, slug, joined, token FROM people"))
	to.want("SELECT to_regclass('name_like'), to_regclass('other.cards'), nextval('users_id_seq') > max(id) FROM people", "name_like||t")
	to.want("SELECT attnotnull FROM pg_attribute WHERE attrelid = 'people'::regclass AND attname = 'slug'", "t")
	to.equals(from, "orders")
	whole.equals(from, "people", "orders", "other.cards")
	if wire.saw("SECRET") {
		t.Error("an excluded value was on the wire")
	}
}

// testDjango replays a recorded run of Django's migrations through a mapping, and without one.
func testDjango(t *testing.T, from, to database) {
	script, err := os.ReadFile("testdata/django.sql")
	must(t, err)
	replay := func(part string) {
		for transaction := range strings.SplitSeq(part, "\n\n") {
			from.run(transaction)
		}
	}
	first, later, _ := strings.Cut(string(script), "-- The pipelines start here.")
	replay(first)
	wire, whole := newTap(t, from.url), newDatabase(t, to.url)
	mapping := ColumnMapping{}.Exclude("auth_user.password").Rename("auth_user.username", "login")
	mapped, plain := start(t, Pipeline{Source: wire.url, Destination: to.url, Columns: mapping}), start(t, Pipeline{Source: from.url, Destination: whole.url})
	must(t, errors.Join(catchUp(t, mapped), catchUp(t, plain)))
	replay(later)
	must(t, errors.Join(catchUp(t, mapped), catchUp(t, plain)))
	const schema = `SELECT table_name, column_name, data_type, character_maximum_length, is_nullable FROM information_schema.columns WHERE table_schema = 'public';
		SELECT indexdef FROM pg_indexes WHERE schemaname = 'public';
		SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE connamespace = 'public'::regnamespace`
	whole.want(schema, from.run(schema))
	whole.equals(from, strings.Fields(from.run("SELECT tablename FROM pg_tables WHERE schemaname = 'public'"))...)
	to.want("SELECT id, login, last_login FROM auth_user", from.run("SELECT id, username, last_login FROM auth_user"))
	to.equals(from, "auth_user_groups", "auth_permission", "django_site")
	if wire.saw("SECRET") {
		t.Error("an excluded value was on the wire")
	}
}

// testConflicts stops at a refused row, waits for a new column, and refuses a gap.
func testConflicts(t *testing.T, from, to database) {
	from.run("CREATE TABLE t (id int PRIMARY KEY)")
	p := Pipeline{Source: from.url, Destination: to.url}
	r := start(t, p)
	must(t, errors.Join(catchUp(t, r), r.Stop()))
	to.run("INSERT INTO t VALUES (3)")
	for _, values := range []string{"(1)", "(2), (3)", "(4)"} {
		from.run("INSERT INTO t VALUES " + values)
	}
	err := catchUp(t, start(t, p))
	fails(t, err, "table public.t, key (id)=(3)")
	to.want("TABLE t", "1\n3")

	refused, _ := errors.AsType[*applier.Error](err)
	remedy := make(chan string, 10)
	p.Skip, p.Notice = refused.LSN.String(), func(text string) {
		if i := strings.Index(text, "ALTER TABLE"); i >= 0 {
			remedy <- text[i:]
		}
	}
	r = start(t, p)
	from.run("ALTER TABLE t ADD note varchar(5) DEFAULT 'old'; INSERT INTO t VALUES (5, 'new')")
	select {
	case statement := <-remedy:
		to.run(statement)
	case <-r.done:
	}
	must(t, errors.Join(catchUp(t, r), r.Stop()))
	to.want("TABLE t", "1|old\n3|old\n4|old\n5|new")

	to.run("UPDATE helios_replication.streams SET lsn = '0/1'") // as after restoring an old backup
	fails(t, catchUp(t, start(t, p)), "the changes between are lost")
}

func testRefusals(t *testing.T, from, to database) {
	from.run(`CREATE TABLE t (id int PRIMARY KEY, a int, b int); CREATE TABLE keyless (a int); CREATE TABLE filled (id int PRIMARY KEY);
		CREATE TABLE whole (a int, b int); ALTER TABLE whole REPLICA IDENTITY FULL; CREATE TABLE shapes (id int PRIMARY KEY, p money)`)
	to.run("CREATE TABLE filled AS SELECT 1 AS id")
	include, columns := TableFilter{}.Include, ColumnMapping{}
	for want, p := range map[string]Pipeline{
		"public.nope does not exist": {Tables: include("nope")},
		"includes no table":          {Tables: include()},
		"invalid name":               {Tables: include("t; DROP TABLE t")},
		"has no replica identity":    {Tables: include("keyless")},
		"is not empty":               {Tables: include("filled")},
		"money":                      {Tables: include("t", "shapes")},
		"it is a key column":         {Tables: include("t"), Columns: columns.Exclude("t.id")},
		"every column is a key":      {Tables: include("whole"), Columns: columns.Exclude("a")},
		"has the column t.typo":      {Tables: include("t"), Columns: columns.Exclude("t.typo")},
		"the same name":              {Tables: include("t"), Columns: columns.Rename("a", "b")},
		"mapped twice":               {Tables: include("t"), Columns: columns.Rename("a", "c").Exclude("a")},
		"invalid pipeline name":      {Name: "No"},
		"invalid LSN":                {Skip: "7"},
	} {
		p.Source, p.Destination = from.url, to.url
		_, err := p.Start(t.Context())
		fails(t, err, want)
	}
	fails(t, Pipeline{Source: to.url, Destination: to.url}.Run(t.Context()), "the same database")
	fails(t, Pipeline{Source: from.url}.Run(t.Context()), "destination: invalid connection string")
	wantNoTraces(from, to)
	to.want("SELECT to_regclass('t')", "")
}

// testOverwrite requires a second copy to send only the rows that differ.
func testOverwrite(t *testing.T, from, to database) {
	from.run(`CREATE TABLE t (id int PRIMARY KEY, x text UNIQUE, c char(4), f float4, r numrange DEFAULT '[1.050,20.0)', a char(2)[] DEFAULT '{a}');
		CREATE TABLE keyless (a int REFERENCES t);
		INSERT INTO t SELECT g, 'é ' || g, 'a', g / 7.0 FROM generate_series(1, 500) g; INSERT INTO keyless VALUES (1), (1), (NULL)`)
	for _, step := range []struct {
		change string
		want   Copied
	}{
		{"", Copied{2, 503, 0}},
		{"", Copied{2, 0, 0}},
		{"DELETE FROM t WHERE id = 9; UPDATE t SET x = 'é 9' WHERE id = 1; INSERT INTO t VALUES (0); INSERT INTO keyless VALUES (1)", Copied{2, 5, 4}},
	} {
		from.run(step.change)
		got, err := Pipeline{Source: from.url, Destination: to.url, Overwrite: true}.Copy(t.Context())
		if err != nil || got != step.want {
			t.Fatalf("after %q: got %+v, %v, want %+v", step.change, got, err, step.want)
		}
	}
	const rows = "SELECT id, x, c, f, a, r = '[1.05,20)' FROM t; TABLE keyless"
	to.want(rows, from.run(rows))
}
