package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/cluster/autoplace"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// table returns the definition of a table, by its qualified name or in schema public.
func (c *client) table(name string) *catalog.Relation {
	c.t.Helper()
	schema, bare, qualified := strings.Cut(name, ".")
	if !qualified {
		schema, bare = "public", name
	}
	rel, ok := c.r.Catalog().In(catalog.DatabaseOID).Relation(schema, bare)
	if !ok {
		c.t.Fatalf("no table %s", name)
	}
	return rel
}

// together fails unless the rows of the tables are all in one slot, by the catalog and on the shards.
func (c *client) together(tables ...string) {
	c.t.Helper()
	var slots []string
	for _, name := range tables {
		if home := c.table(name).Home(); home == 0 || home != c.table(tables[0]).Home() {
			c.t.Fatalf("%s is not placed with %s", name, tables[0])
		}
		slots = append(slots, "SELECT helios_slot FROM "+name)
	}
	c.gives("SELECT count(DISTINCT helios_slot) FROM ("+strings.Join(slots, " UNION ALL ")+") s", "1\n")
}

func TestGroupKeepsKeysAndJoinsLocal(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE before (id int PRIMARY KEY)")
	c.must("SET helios.default_strategy = 'auto'")
	c.must(`CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE);
		CREATE TABLE posts (id int PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE, slug text UNIQUE);
		CREATE TABLE log (at int, what text) PARTITION BY RANGE (at);
		CREATE TABLE spread (id int PRIMARY KEY, author int REFERENCES users ON DELETE CASCADE) WITH (helios.strategy = 'hash')`)
	c.must("RESET helios.default_strategy")
	c.must("CREATE TABLE log1 PARTITION OF log FOR VALUES FROM (0) TO (100)")
	c.must("CREATE TABLE chosen (id int) WITH (helios.strategy = 'auto')")
	c.must("CREATE TABLE pinned (id int) WITH (helios.strategy = 'single', helios.colocate_with = 'users')")
	c.must(`INSERT INTO users SELECT i, 'u' || i FROM generate_series(1, 20) i; INSERT INTO posts SELECT i, i, 's' || i FROM generate_series(1, 20) i;
		INSERT INTO spread SELECT i, i FROM generate_series(1, 20) i; INSERT INTO log VALUES (1); INSERT INTO chosen VALUES (1); INSERT INTO pinned VALUES (1)`)
	c.together("users", "posts", "log1", "chosen", "pinned")
	if c.table("before").Home() != 0 || c.table("spread").Home() != 0 || c.table("pinned").Placement.Auto || !c.table("log1").Placement.Auto {
		t.Error("the default strategy applies to the wrong tables")
	}
	c.gives("SELECT reloptions FROM pg_class WHERE relname = 'users'", "∅")

	c.must("SELECT count(*) FROM spread")
	for _, text := range []string{
		"INSERT INTO posts VALUES (21, 1, 'new')", "UPDATE users SET email = 'other' WHERE id = 2", "SELECT * FROM users WHERE email = 'u3'",
		"SELECT count(*) FROM users u JOIN posts p ON p.author = u.id JOIN pinned ON true",
	} {
		cost(t, r, text, 1, func() { c.must(text) })
	}
	c.gives("INSERT INTO posts VALUES (22, 99)", "ERROR 23503")
	c.gives("INSERT INTO posts VALUES (22, 1, 'new')", "ERROR 23505")
	c.gives("INSERT INTO spread VALUES (22, 99)", "ERROR 23503")

	c.must("BEGIN; DELETE FROM users WHERE id <= 5; UPDATE spread SET id = id + 100; ROLLBACK")
	c.must("DELETE FROM users WHERE id <= 10")
	c.gives("SELECT (SELECT count(*) FROM posts), (SELECT count(*) FROM spread), count(*) FROM posts p JOIN spread s USING (author)", "10|10|10")

	c.must("TRUNCATE chosen; ALTER TABLE chosen ADD PRIMARY KEY (id); INSERT INTO chosen VALUES (1); ALTER TABLE posts ALTER id TYPE bigint")
	c.must("INSERT INTO before VALUES (1); ALTER TABLE before SET (helios.strategy = 'auto')")
	c.together("users", "posts", "chosen", "before")
	c.must("ALTER TABLE posts SET (helios.shard_key = 'author')")
	c.gives("INSERT INTO posts VALUES (30, 12, 's11')", "ERROR 23505")
	c.gives("DELETE FROM users WHERE id = 11; SELECT count(*) FROM posts", "9\n")
}

func TestColocatedSingleTables(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE a (id int PRIMARY KEY) WITH (strategy = 'single'); CREATE TABLE h (id int PRIMARY KEY)")
	c.must("CREATE TABLE b (id int REFERENCES a) WITH (strategy = 'single', colocate_with = 'a')")
	c.must("TRUNCATE a, b; INSERT INTO a VALUES (1); INSERT INTO b VALUES (1)")
	c.together("a", "b")
	cost(t, r, "a join", 1, func() { c.gives("SELECT * FROM a JOIN b USING (id)", "1\n") })
	c.gives("SELECT grouping(id) FROM a GROUP BY id", "0\n")
	c.must("INSERT INTO a VALUES (2); SET helios.order_by_primary_key = on")
	c.gives("SELECT id FROM a ORDER BY id / 9 FETCH FIRST 1 ROW WITH TIES", "1\n2\n")
	for _, options := range []string{
		"strategy = 'single', colocate_with = 'h'", "colocate_with = 'a'", "strategy = 'auto', colocate_with = 'a'", "strategy = 'auto', shard_key = 'id'",
		"group_by = 'table'", "strategy = 'hash', group_by = 'schema'", "strategy = 'single', colocate_with = 'a', group_by = 'schema'",
	} {
		c.gives("CREATE TABLE x (id int) WITH ("+options+")", "ERROR 22023")
	}
}

func TestGroupsOfSchemasLandEvenly(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("SET helios.default_strategy = 'auto'; SET helios.group_by = 'schema'")
	create := func(i int) string {
		return fmt.Sprintf("CREATE SCHEMA s%d; CREATE TABLE s%[1]d.a (id int); CREATE TABLE s%[1]d.b AS SELECT 1; INSERT INTO s%[1]d.a VALUES (1);", i)
	}
	var batch strings.Builder // a transaction's own groups count, too
	for i := range 6 {
		c.must(create(i))
		batch.WriteString(create(6 + i))
	}
	c.must(batch.String())
	perShard, slots := map[cluster.ShardID]int{}, map[uint32]bool{}
	for _, g := range autoplace.Groups(c.r.Catalog(), w.mapNow()) {
		perShard[g.Shard]++
		slots[g.Slot] = true
		c.together(g.Schema+".a", g.Schema+".b")
		w.connectShard(g.Shard).gives("SELECT count(*) FROM "+g.Schema+".a", "1\n")
	}
	if got := fmt.Sprint(perShard, len(slots)); got != "map[1:4 2:4 3:4] 12" {
		t.Errorf("groups per shard, and their slots: %s", got)
	}
}

// TestStaleRouterMeetsSpreadRelative writes a grouped table through a router that has yet to hear that
// the other table of a foreign key has left.
func TestStaleRouterMeetsSpreadRelative(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	for i, x := range []struct{ leaves, sql, want string }{
		{"b", "DELETE FROM a WHERE id = #", "DELETE 1"},
		{"c", "DELETE FROM a WHERE id = #", "DELETE 1"},
		{"a", "INSERT INTO b VALUES (-#, #)", "INSERT 0 1"},
		{"b", "WITH d AS (DELETE FROM a WHERE id = # RETURNING id) SELECT count(*) FROM d", "1"},
	} {
		c.must(`SET helios.default_strategy = 'auto'; DROP TABLE IF EXISTS a, b, c; CREATE TABLE a (id int PRIMARY KEY);
			CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE); CREATE TABLE c (id int PRIMARY KEY, b int REFERENCES b ON DELETE CASCADE);
			INSERT INTO a SELECT generate_series(1, 9); INSERT INTO b SELECT g, g % 9 + 1 FROM generate_series(1, 90) g; INSERT INTO c SELECT id, id FROM b`)
		stale := w.connect(w.newRouter(uint32(2 + i)))
		stale.must("SELECT FROM a")
		c.must("ALTER TABLE " + x.leaves + " SET (helios.strategy = 'hash')")
		for id := range 9 {
			stale.gives(strings.ReplaceAll(x.sql, "#", fmt.Sprint(id+1)), x.want)
		}
		c.gives("SELECT (SELECT count(*) FROM b WHERE a NOT IN (TABLE a)), count(*) FROM c WHERE b NOT IN (SELECT id FROM b)", "0|0")
	}
}

// TestTruncateForgetsSize holds that an emptied table has no size for which it could leave its group.
func TestTruncateForgetsSize(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE big (id int PRIMARY KEY) WITH (helios.strategy = 'auto')")
	c.must("INSERT INTO big SELECT generate_series(1, 100)")
	c.must("ANALYZE big")
	if c.r.Catalog().Statistics(c.table("big").OID) == nil {
		t.Fatal("ANALYZE has left no statistics")
	}
	c.must("TRUNCATE big")
	if s := c.r.Catalog().Statistics(c.table("big").OID); s != nil {
		t.Errorf("the table still has %d bytes", s.Bytes)
	}
}
