package router_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
)

// defineSchema makes a schema for one case, and puts two sessions in it.
func defineSchema(a, b *client, n int) {
	path := fmt.Sprintf("SET search_path = s%d; SET lock_timeout = '20s';", n)
	a.must(path + fmt.Sprintf(`CREATE SCHEMA s%d;
		CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u (id int PRIMARY KEY, n int);
		INSERT INTO t VALUES (1, 1), (2, 2); INSERT INTO u VALUES (1, 1), (2, 2);
		CREATE TABLE p (id int) PARTITION BY RANGE (id);
		CREATE MATERIALIZED VIEW m AS SELECT * FROM u;
		CREATE TYPE mood AS ENUM ('ok');
		CREATE FUNCTION f(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 1';
		CREATE FUNCTION g() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`, n))
	b.must(path + "SELECT * FROM t")
}

// TestUnrelatedDefinitions commits a definition while the transaction of another is open. That one
// then uses both, and commits.
func TestUnrelatedDefinitions(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b := connect(), connect()
		for i, c := range []struct{ open, other, then, check, want string }{
			{"CREATE TABLE x (id serial)", "CREATE TABLE y (id serial)", "INSERT INTO x DEFAULT VALUES; INSERT INTO y DEFAULT VALUES", "SELECT * FROM x, y", "1 | 1"},
			{"CREATE SEQUENCE q", "CREATE SEQUENCE r", "SELECT setval('q', 7); ALTER SEQUENCE r RESTART 3", "SELECT nextval('q'), nextval('r')", "8 | 3"},
			{"ALTER TABLE t ADD c int DEFAULT 5", "ALTER TABLE u ADD d int DEFAULT 6", "UPDATE u SET d = 7", "SELECT max(c), min(d) FROM t, u", "5 | 7"},
			{"TRUNCATE t", "TRUNCATE u", "INSERT INTO u VALUES (1, 1); TRUNCATE t", "SELECT (SELECT count(*) FROM t), count(*) FROM u", "0 | 1"},
			{"DROP TABLE t", "CREATE UNIQUE INDEX ON u (n)", "INSERT INTO u VALUES (3, 2), (4, 4) ON CONFLICT DO NOTHING", "SELECT sum(id) FROM u WHERE n > 0", "7"},
			{"CREATE INDEX ON t (n)", "DELETE FROM u; REFRESH MATERIALIZED VIEW m", "SELECT * FROM m", "SELECT count(*) FROM m", "0"},
			{"CREATE VIEW v AS SELECT * FROM t", "CREATE VIEW w AS SELECT * FROM t", "CREATE VIEW z AS SELECT * FROM w", "SELECT count(*) FROM v, z", "4"},
			{"CREATE TYPE e AS ENUM ('a')", "CREATE OR REPLACE FUNCTION f(int) RETURNS int LANGUAGE sql AS 'SELECT 2'", "CREATE TABLE x (v e)", "SELECT f(0), 'a'::e", "2 | a"},
			{"CREATE TABLE x ()", "ALTER TYPE mood ADD VALUE 'glad'; DROP FUNCTION g", "INSERT INTO x DEFAULT VALUES", "SELECT 'glad'::mood FROM x", "glad"},
			{"CREATE TABLE x ()", "DROP TYPE mood", "DROP FUNCTION f", "SELECT to_regtype('mood') IS NULL", "t"},
			{"CREATE TRIGGER k BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION g()", "DROP TABLE u CASCADE", "INSERT INTO t VALUES (3, 3)", "SELECT count(*) FROM t", "3"},
			{"CREATE TABLE p1 PARTITION OF p DEFAULT", "CREATE TABLE x (id int REFERENCES u)", "INSERT INTO p VALUES (1)", "SELECT * FROM p", "1"},
			{"GRANT SELECT ON t TO PUBLIC; COMMENT ON TABLE t IS 'c'", "CREATE ROLE clerk; CREATE SCHEMA fresh", "GRANT SELECT ON t TO clerk", "SELECT obj_description('t'::regclass) FROM t WHERE id = 1", "c"},
			{"SAVEPOINT s; CREATE TABLE x (a int)", "CREATE TABLE y (b int)", "SELECT * FROM y; ROLLBACK TO s; CREATE TABLE x (c int)", "SELECT count(b), count(c) FROM x, y", "0 | 0"},
			{
				"CREATE TABLE x (id int PRIMARY KEY) WITH (strategy = 'range', shard_key = 'id', split_at = '5'); INSERT INTO x VALUES (1), (9)",
				"CREATE TABLE y (id int)", "INSERT INTO x VALUES (7)", "SELECT sum(id) FROM x", "17",
			},
		} {
			defineSchema(a, b, i)
			a.must("BEGIN;" + c.open)
			b.must(c.other)
			a.must(c.then + "; COMMIT")
			if got := strings.TrimSpace(b.must(c.check)); got != c.want {
				t.Errorf("%s beside %s: %s gives %q, want %q", c.open, c.other, c.check, got, c.want)
			}
		}
	})
}

// TestRelatedDefinitions checks that a definition waits visibly for a related one, and then sees its effect.
func TestRelatedDefinitions(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b, observer := connect(), connect(), connect()
		for i, c := range []struct{ open, other, code string }{
			{"CREATE TABLE x ()", "CREATE TABLE x ()", "42P07"},
			{"CREATE TABLE x ()", "CREATE TABLE IF NOT EXISTS x ()", ""},
			{"CREATE TABLE x ()", "CREATE TYPE x AS ENUM ()", "42710"},
			{"CREATE INDEX x ON t (n)", "ALTER TABLE u RENAME TO x", "42P07"},
			{"ALTER TABLE t ADD c int", "ALTER TABLE t ADD c int", "42701"},
			{"CREATE VIEW v AS SELECT n FROM t", "DROP TABLE t", "2BP01"},
			{"ALTER TABLE t DROP n", "CREATE VIEW v AS SELECT n FROM t", "42703"},
			{"DROP TABLE t", "CREATE TABLE x (LIKE t)", "42P01"},
			{"CREATE TABLE x (id int REFERENCES t)", "TRUNCATE t", "0A000"},
			{"CREATE INDEX ON t (f(n))", "DROP FUNCTION f", "2BP01"},
			{"DROP FUNCTION g", "CREATE TRIGGER k BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION g()", "42883"},
			{"CREATE TABLE x (v mood)", "DROP TYPE mood", "2BP01"},
			{"CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (9)", "CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (5) TO (6)", "42P17"},
			{"CREATE VIEW v AS SELECT 'ok'::mood", "DROP TYPE mood", "2BP01"},
			{"CREATE FUNCTION h(mood) RETURNS int LANGUAGE sql AS 'SELECT 1'", "DROP TYPE mood", "2BP01"},
			{"DROP TYPE mood", "ALTER TABLE t ADD v mood[]", "42704"},
			{"CREATE DOMAIN public.code AS int", "CREATE DOMAIN public.code AS int", "42710"},
			{"CREATE TABLE x (v public.code)", "DROP DOMAIN public.code", "2BP01"},
			{"CREATE SCHEMA typed", "CREATE SCHEMA typed", "42P06"},
			{"CREATE TYPE typed.e AS ENUM ()", "DROP SCHEMA typed", "2BP01"},
			{"DROP SCHEMA typed CASCADE", "CREATE FUNCTION typed.h() RETURNS int LANGUAGE sql AS 'SELECT 1'", "3F000"},
			{"CREATE SCHEMA twice", "CREATE SCHEMA twice", "42P06"},
			{"CREATE TABLE twice.x ()", "DROP SCHEMA twice", "2BP01"},
			{"CREATE ROLE clerk", "CREATE ROLE clerk", "42710"},
			{"GRANT SELECT ON t TO clerk", "DROP ROLE clerk", "2BP01"},
		} {
			defineSchema(a, b, i)
			a.must("BEGIN;" + c.open)
			var other sync.WaitGroup
			other.Go(func() { b.expectCode(c.other, c.code) })
			awaitWaiters(observer, 1)
			a.must("COMMIT")
			other.Wait()
		}
	})
}

// TestOpenDefinitionKeepsItsNumbers checks that the numbers of an open transaction do not count as
// dropped when a later one commits, and that its bulk-loaded index and colocation groups stay right.
func TestOpenDefinitionKeepsItsNumbers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	w.spill = 16 << 10
	for _, n := range w.nodes {
		n.stop()
		n.start()
	}
	r := w.newRouter(1)
	a, b := w.connect(r), w.connect(r)
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (strategy = 'reference'); INSERT INTO t SELECT i, i FROM generate_series(1, 3000) i")
	b.must("SET lock_timeout = '20s'")
	first := r.Catalog().NextOID()
	a.must("BEGIN; CREATE INDEX ON t (n); CREATE TABLE a_text (k text PRIMARY KEY); CREATE TABLE a_uuid (k uuid PRIMARY KEY)")
	b.must("CREATE TABLE b_int (k int PRIMARY KEY); CREATE TABLE b_text (k text PRIMARY KEY)")
	if cat := r.Catalog(); cat.NextOID() <= first || cat.Released(catalog.StorageID(first)) {
		t.Errorf("number %d counts as released, or none has been drawn since", first)
	}
	a.must("COMMIT")
	if got := a.must("SET enable_seqscan = off; SELECT count(*) FROM t WHERE n > 0"); got != "SET\n3000\n" {
		t.Errorf("the index finds %q", got)
	}
	group := func(name string) uint32 {
		rel, _ := r.Catalog().Relation("public", name)
		return rel.Placement.ColocationID
	}
	if got := fmt.Sprint(group("b_int"), group("b_text"), group("a_text"), group("a_uuid")); got != "1 2 2 3" {
		t.Errorf("the colocation groups are %s", got)
	}

	first = r.Catalog().NextOID()
	a.must("BEGIN; CREATE TABLE undone (k int)")
	b.must("CREATE TABLE second (k int)")
	a.must("ROLLBACK; CREATE TABLE third (k int)")
	if !r.Catalog().Released(catalog.StorageID(first)) {
		t.Errorf("number %d is still pending after its rollback", first)
	}
}

// TestConcurrentDefinitions runs migrations of separate tables at once. All shards must end with the
// same catalog, and no client with an error.
func TestConcurrentDefinitions(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	routers := []func() *client{w.connector(1), w.connector(2)}
	var clients sync.WaitGroup
	for i := range 4 {
		c := routers[i%2]()
		clients.Go(func() {
			for j := range 12 {
				own := strings.NewReplacer("#", fmt.Sprint("t", i, "_", j), "KEY_TYPE", []string{"int", "text", "numeric"}[(i+j)%3]).Replace
				c.expectCode(own(`BEGIN; CREATE TABLE # (k KEY_TYPE PRIMARY KEY, s serial); INSERT INTO # VALUES ('1'), ('2');
					CREATE UNIQUE INDEX ON # (s); ALTER TABLE # ADD r float DEFAULT random(); UPDATE # SET s = -s`), "")
				if j%4 == 3 {
					c.expectCode("ROLLBACK", "")
					continue
				}
				c.expectCode("COMMIT", "")
				c.expectCode(own("INSERT INTO # VALUES ('3', -1)"), "23505")
			}
		})
	}
	clients.Wait()
	const rows = "SELECT key, value FROM helios.catalog_rows ORDER BY 1"
	if a, b, c := w.connectShard(1).must(rows), w.connectShard(2).must(rows), w.connectShard(3).must(rows); a != b || a != c {
		t.Error("the catalogs of the shards differ")
	}
	c := routers[0]()
	if _, err := c.r.Renew(t.Context(), nil); err != nil { // as at a login: the other router may have defined last
		t.Fatal(err)
	}
	if got := c.must("SELECT count(*) FROM t0_0, t1_0; SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"); !strings.HasSuffix(got, "\n36\n") {
		t.Errorf("the tables are %q", got)
	}
}

// TestFollowUpBesideDefinitions fills new columns and tables while another session defines unrelated objects.
func TestFollowUpBesideDefinitions(t *testing.T) {
	onEachEngine(t, func(t *testing.T, connect func() *client) {
		a, b := connect(), connect()
		a.must("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 20)")
		var done atomic.Bool
		var other sync.WaitGroup
		other.Go(func() {
			for !done.Load() {
				b.expectCode("CREATE TABLE unrelated ()", "")
				b.expectCode("DROP TABLE unrelated", "")
			}
		})
		defer other.Wait()
		defer done.Store(true)
		for i := range 15 {
			a.must(fmt.Sprintf("ALTER TABLE t ADD c%d text DEFAULT gen_random_uuid()", i))
			a.must(fmt.Sprintf("CREATE TABLE copy%d AS SELECT * FROM t", i))
			if got := a.must(fmt.Sprintf("SELECT count(*), count(DISTINCT c%d) FROM copy%[1]d", i)); got != "20 | 20\n" {
				t.Errorf("copy %d has rows and values %s", i, got)
			}
		}
	})
}
