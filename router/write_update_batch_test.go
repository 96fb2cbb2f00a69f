package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/cluster"
)

// TestChangeSets compares changes that the router sends as sets with the same changes of a
// temporary table, which never leaves the router.
func TestChangeSets(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TYPE pair AS (a int, b text); CREATE DOMAIN code AS char(4) CHECK (VALUE <> '')")
	const columns = `id int, k varchar(9), n int, v numeric(6,2), c1 code, m mood, j json, b bit(3), e vector(2), a int[], p pair,
		twice int GENERATED ALWAYS AS (2 * n) STORED`
	for _, table := range [][2]string{
		{", PRIMARY KEY (id)", "strategy = 'hash'"},
		{", PRIMARY KEY (k, id), UNIQUE (id)", "shard_key = 'k'"},
		{"", "shard_key = 'n'"},
		{", PRIMARY KEY (id)", "strategy = 'reference'"},
		{", PRIMARY KEY (id)", "strategy = 'vector', shard_key = 'e'"},
	} {
		c.must(fmt.Sprintf("CREATE TABLE stored (%s%s) WITH (%s); CREATE TEMP TABLE model (%[1]s%[2]s)", columns, table[0], table[1]))
		for _, text := range []string{
			"INSERT INTO :t (id, k, n, e) SELECT g, g % 50, nullif(g % 90, 7), ARRAY[g, 1]::vector FROM generate_series(1, 200) g",
			`UPDATE :t SET v = nullif(g, 9) / 7.0, c1 = g, m = 'ok', j = to_json(ARRAY[g]), b = g::bit(3), e = ARRAY[g, 2]::vector
				FROM generate_series(5, 300) g WHERE id = g`,
			"UPDATE :t SET a = ARRAY[g, 1] FROM generate_series(1, 99) g WHERE id = g",
			"UPDATE :t SET p = (g, k) FROM generate_series(1, 99) g WHERE id = g",
			"UPDATE :t SET id = CASE id % 70 WHEN 0 THEN -id ELSE id END, n = n + id / 190 FROM generate_series(1, 200) g WHERE id = g",
			"BEGIN; DELETE FROM :t USING generate_series(1, 200) g WHERE id = g; ROLLBACK",
			"WITH d AS (DELETE FROM :t USING generate_series(1, 150) g WHERE id = g RETURNING g) SELECT sum(g) FROM d",
		} {
			text += "; SELECT * FROM :t ORDER BY id"
			if got, want := c.must(strings.ReplaceAll(text, ":t", "stored")), c.must(strings.ReplaceAll(text, ":t", "model")); got != want {
				t.Fatalf("%s: %s:\ngot  %.600s\nwant %.600s", table, text, got, want)
			}
		}
		c.must("DROP TABLE stored, model")
	}
}

// TestChangesByKeyScanNoTable runs joins as the applier does, with statistics of an empty table and
// more rows than a router otherwise looks up.
func TestChangesByKeyScanNoTable(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	scans := func() (all string) {
		for id := range cluster.ShardID(2) {
			all += w.connectShard(id + 1).must("SELECT seq_scan FROM pg_stat_user_tables WHERE relname = 't'")
		}
		return all
	}
	for key, match := range map[string]string{"id": "id = g", "k, id": "id = g AND k = g::varchar"} {
		c.must("CREATE TABLE t (id int, k varchar(9), n int, PRIMARY KEY (" + key + "))")
		c.must("ANALYZE t")
		c.must("INSERT INTO t SELECT g, g, 0 FROM generate_series(1, 200) g")
		before := scans()
		got := c.must("BEGIN; SET LOCAL enable_hashjoin = off; UPDATE t SET n = g FROM generate_series(1, 5600) g WHERE " + match + "; COMMIT")
		if after := scans(); after != before || !strings.Contains(got, "UPDATE 200") {
			t.Errorf("key (%s): %q, with scans %q before and %q after", key, got, before, after)
		}
		if c.must("SELECT sum(n) FROM t"); scans() == before {
			t.Error("the shards do not count scans")
		}
		c.must("DROP TABLE t")
	}
}
