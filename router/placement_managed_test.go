package router_test

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
)

// placedBy fails unless a table has a shard key, and is managed or not.
func (c *client) placedBy(name, key string, managed bool) {
	c.t.Helper()
	rel, got := c.table(name), ""
	for _, num := range append(rel.Placement.KeyColumns[:len(rel.Placement.KeyColumns):len(rel.Placement.KeyColumns)], rel.Placement.VectorColumn) {
		if num != 0 {
			got += rel.Columns[num-1].Name + " "
		}
	}
	if strings.TrimSpace(got) != key || rel.Managed() != managed {
		c.t.Fatalf("%s is placed by %q with %v, want %q and managed %t", name, got, rel.Managed(), key, managed)
	}
}

func TestManagedKeyYieldsToDDL(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE EXTENSION vector")
	const columns = "id int, team int, code int UNIQUE, v vector(2)"
	for _, x := range []struct{ keys, options, change, want string }{
		{", PRIMARY KEY (id)", "shard_key = 'team'", "DROP team", "id"},
		{", PRIMARY KEY (id)", "shard_key = 'team'", "ADD n int DEFAULT 1, DROP team, ADD m int", "id"},
		{", PRIMARY KEY (id)", "shard_key = 'id'", "DROP id", "helios_rowid"},
		{", PRIMARY KEY (team, id)", "shard_key = 'team'", "DROP team", "helios_rowid"},
		{"", "shard_key = 'team'", "DROP team", "helios_rowid"},
		{", PRIMARY KEY (id)", "strategy = 'vector', shard_key = 'v'", "DROP v", "id"},
		{", PRIMARY KEY (id)", "strategy = 'vector', shard_key = 'v'", "ALTER v TYPE text", "id"},
		{", PRIMARY KEY (id)", "shard_key = 'team'", "ALTER team TYPE json USING to_json(team)", "id"},
		{", PRIMARY KEY (id)", "shard_key = 'team'", "ALTER team TYPE text", "team"},
		{", PRIMARY KEY (id)", "strategy = 'hash'", "ALTER id TYPE uuid USING md5(id::text)::uuid", "id"},
	} {
		c.must("DROP TABLE IF EXISTS t; CREATE TABLE t (" + columns + x.keys + ") WITH (" + x.options + ", managed = true)")
		c.must("INSERT INTO t SELECT i, i % 7, i, ARRAY[i, 1] FROM generate_series(1, 40) i")
		c.must("BEGIN; ALTER TABLE t " + x.change + "; ROLLBACK")
		c.must("SET helios.default_strategy = 'auto'; ALTER TABLE t " + x.change + "; RESET helios.default_strategy")
		c.placedBy("t", x.want, true)
		c.gives("SELECT count(*), sum(code), count(*) FILTER (WHERE code = (SELECT code FROM t WHERE code = 7)) FROM t", "40|820|1\n")
		c.gives("UPDATE t SET code = 1 WHERE code = 2", "ERROR 23505")
		operator{client: c}.consistent()
	}
	c.must("CREATE TABLE own (id int PRIMARY KEY, team int) WITH (strategy = 'hash', managed = true)")
	c.must("ALTER TABLE own SET (shard_key = 'team')")
	c.placedBy("own", "team", false)
	c.gives("ALTER TABLE own DROP team", "ERROR 0A000")
	c.gives("ALTER TABLE own SET (managed = 'perhaps')", "ERROR 22023")
}

// TestManagedKeyYieldsToAnyRefusal gives the chosen key a collation by which rows cannot be placed.
func TestManagedKeyYieldsToAnyRefusal(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
		CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE) WITH (shard_key = 'email', managed = true);
		INSERT INTO t SELECT i, 'user' || i FROM generate_series(1, 20) i; CREATE VIEW ids AS SELECT id FROM t`)
	c.gives("ALTER TABLE t ALTER id TYPE bigint", "ERROR 0A000") // for the view, and not for the key
	c.placedBy("t", "email", true)
	c.must("ALTER TABLE t ADD n int DEFAULT 1, ALTER email TYPE text COLLATE any_case")
	c.placedBy("t", "id", true)
	c.gives("SELECT id, n FROM t WHERE email = 'USER7'", "7|1\n")
	c.gives("INSERT INTO t VALUES (21, 'User7')", "ERROR 23505")
	operator{client: c}.consistent()
}

func TestManagedTablesGetUUIDKeys(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE parent (id serial PRIMARY KEY, name text) WITH (shard_key = 'id', managed = true);
		CREATE TABLE child (id serial PRIMARY KEY, parent_id int REFERENCES parent) WITH (shard_key = 'parent_id', managed = true);
		INSERT INTO parent (name) SELECT i FROM generate_series(1, 30) i; INSERT INTO child (parent_id) SELECT generate_series(1, 30)`)
	c.must(`BEGIN; ALTER TABLE parent ADD uid uuid NOT NULL DEFAULT gen_random_uuid(); ALTER TABLE child ADD parent_uid uuid;
		UPDATE child SET parent_uid = uid FROM parent p WHERE p.id = parent_id;
		ALTER TABLE child DROP parent_id; ALTER TABLE parent DROP CONSTRAINT parent_pkey; ALTER TABLE parent DROP id;
		ALTER TABLE parent RENAME uid TO id; ALTER TABLE parent ADD PRIMARY KEY (id);
		ALTER TABLE child ADD FOREIGN KEY (parent_uid) REFERENCES parent; COMMIT`)
	c.placedBy("parent", "id", true)
	c.gives("SELECT count(*) FROM child c JOIN parent p ON p.id = parent_uid AND name = c.id::text", "30\n")
	operator{client: c}.consistent()
}

func TestManagedPartitionsLoseTheirKey(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	for _, change := range []string{"DROP team", "ALTER team TYPE json USING to_json(team)"} {
		c.must(`DROP TABLE IF EXISTS log; CREATE TABLE log (id int PRIMARY KEY, team int) PARTITION BY RANGE (id) WITH (shard_key = 'team', managed = true);
			CREATE TABLE log1 PARTITION OF log FOR VALUES FROM (0) TO (20); CREATE TABLE log2 PARTITION OF log FOR VALUES FROM (20) TO (40);
			INSERT INTO log SELECT i, i % 7 FROM generate_series(1, 39) i`)
		c.placedBy("log1", "team", true)
		c.must("ALTER TABLE log " + change)
		c.must("CREATE TABLE log3 PARTITION OF log DEFAULT; INSERT INTO log VALUES (40)")
		c.placedBy("log2", "id", true)
		c.placedBy("log3", "id", true)
		c.gives("SELECT count(*) FROM log", "40\n")
		operator{client: c}.consistent()
	}
}

func TestColocationWithHeliosChoice(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("SET helios.default_strategy = 'auto'")
	for _, parent := range []string{"", "WITH (shard_key = 'title', managed = true)", "WITH (strategy = 'reference', managed = true)"} {
		c.must("DROP TABLE IF EXISTS book, chapter, note; CREATE TABLE book (id bigint PRIMARY KEY, title text) " + parent)
		c.must(`CREATE TABLE chapter (book bigint REFERENCES book, n int, PRIMARY KEY (book, n)) WITH (shard_key = 'book', colocate_with = 'book');
			CREATE TABLE note (id int) WITH (strategy = 'single', colocate_with = 'book');
			INSERT INTO book VALUES (1, 'one'); INSERT INTO chapter VALUES (1, 1), (1, 2)`)
		c.placedBy("chapter", "book", false)
		c.gives("SELECT count(*) FROM book b JOIN chapter c ON c.book = b.id", "2\n")
		c.gives("SELECT reloptions FROM pg_class WHERE relname = 'chapter'", "{helios.shard_key=book}")
	}
}

// TestEstimatesOfAllPlacements compares ANALYZE with the truth, for rows of which a block holds many. Under drawn
// thresholds it reads only a part of a large unit.
func TestEstimatesOfAllPlacements(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE EXTENSION vector")
	const rows = 15_000
	for _, options := range []string{
		"strategy = 'auto'", "strategy = 'single'", "strategy = 'reference'", "shard_key = 'id'", "shard_key = 'rare'",
		"strategy = 'range', shard_key = 'id', split_at = '100, 14000'", "strategy = 'vector'",
	} {
		c.must("DROP TABLE IF EXISTS t; CREATE TABLE t (id int, rare int, v vector(1)) WITH (" + options + ")")
		c.must(fmt.Sprintf("INSERT INTO t SELECT i, CASE WHEN i %% 10 = 0 THEN i END, ARRAY[i] FROM generate_series(1, %d) i", rows))
		c.must("ANALYZE t")
		if got := c.r.Catalog().Statistics(c.table("t").OID).Rows; math.Abs(got-rows) > rows/10 {
			t.Errorf("%s: ANALYZE reports %.0f of %d rows", options, got, rows)
		}
	}
}

func TestLargeRelayedReadStreams(t *testing.T) {
	_, r, c := groupedShop(t)
	c.must("CREATE FUNCTION width() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM users) * 1000; END'")
	read := func(rows int) (trips int64) {
		before := r.Stats().RoundTrips
		got := c.must("SELECT repeat('x', w) FROM width() w, posts, generate_series(1, " + strconv.Itoa(rows) + ") WHERE id = 1")
		if strings.Count(got, "x\n") != rows {
			t.Fatalf("%d rows, want %d", strings.Count(got, "x\n"), rows)
		}
		return r.Stats().RoundTrips - before
	}
	if trips := read(0); trips != 1 {
		t.Errorf("a small result takes %d round trips", trips)
	}
	c.must("BEGIN; UPDATE posts SET state = 'read'")
	if trips := read(1000); trips == 1 {
		t.Error("the router has held 20 MB of a relayed statement")
	}
	c.gives("COMMIT; SELECT count(*) FROM posts WHERE state = 'read'", "20\n")
}

func TestCursorComputesOnlyFetchedRows(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	for _, strategy := range []string{"hash", "auto"} {
		c.must("DROP TABLE IF EXISTS t; CREATE TABLE t (id int PRIMARY KEY, raw text) WITH (strategy = '" + strategy + "'); INSERT INTO t VALUES (1, '1'), (2, '2'), (3, 'bad')")
		for _, query := range []string{
			"SELECT raw::int FROM t ORDER BY id", "SELECT raw::int FROM t ORDER BY id LIMIT 3", "SELECT 2 / (3 - id) FROM t ORDER BY id",
			"SELECT max(raw)::int FROM t GROUP BY id ORDER BY id", "SELECT 2 / (3 - g) FROM generate_series(1, 3) g",
		} {
			c.must("BEGIN; DECLARE c CURSOR FOR " + query)
			c.gives("FETCH 2 c", "1\n2\n")
			c.gives("FETCH 1 c", "ERROR 22")
			c.must("ROLLBACK")
		}
	}
}

func TestJoinUnderNestedPolicies(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must(`CREATE TABLE folder (id int PRIMARY KEY, state text, owner int); CREATE TABLE share (folder_id int PRIMARY KEY, member int);
		CREATE TABLE published (folder_id int PRIMARY KEY); CREATE TABLE page (id int PRIMARY KEY, folder_id int, owner int, body text);
		CREATE TABLE quote (answer_id int, page_id int, PRIMARY KEY (answer_id, page_id));
		INSERT INTO folder SELECT i, CASE i WHEN 1 THEN 'public' ELSE 'private' END FROM generate_series(1, 20) i;
		INSERT INTO page SELECT i, 1 + i % 20, i % 50, 'text' FROM generate_series(1, 5000) i;
		INSERT INTO quote SELECT i / 4, i * 50 + 7 FROM generate_series(0, 79) i`)
	c.must("ANALYZE")
	c.must(`ALTER TABLE page ENABLE ROW LEVEL SECURITY; ALTER TABLE share ENABLE ROW LEVEL SECURITY; ALTER TABLE folder ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON share USING (member = current_setting('app.member')::int OR folder_id IN (SELECT folder_id FROM published));
		CREATE POLICY own ON folder USING (owner = current_setting('app.member')::int OR state <> 'private' OR id IN (SELECT folder_id FROM share));
		CREATE POLICY own ON page USING (owner = current_setting('app.member')::int OR folder_id IN (SELECT id FROM folder WHERE state <> 'private'));
		CREATE ROLE reader; GRANT SELECT ON folder, share, published, page, quote TO reader`)
	c.must("SET ROLE reader")
	for _, join := range []string{"JOIN", "LEFT JOIN"} {
		query := "SELECT count(p.body) FROM quote q " + join + " page p ON p.id = q.page_id WHERE q.answer_id = 3"
		c.gives("SET app.member = 8; "+query, "0\n")
		c.gives("SET app.member = 7; "+query, "4\n")
		if rows, plan := c.widestStep(query); rows >= 100 {
			t.Errorf("a step handles %d rows:\n%s", rows, plan)
		}
	}
}
