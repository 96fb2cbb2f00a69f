package router_test

import (
	"testing"

	"github.com/heliosdb/helios/cluster"
)

// seeks counts the key ranges that all shards scan for a query.
func (w *world) seeks(c *client, query string) (rows string, n int64) {
	sum := func() (n int64) {
		for id := range cluster.ShardID(len(w.nodes)) {
			s, err := w.shard(id + 1)
			if err != nil {
				w.t.Fatal(err)
			}
			n += s.Stats().Store.RangesScanned
		}
		return n
	}
	first, before := sum(), sum() // the statistics themselves scan the pins
	rows = c.must(query)
	return rows, sum() - before - (before - first)
}

// TestKeyRangesSeekOnce reads ranges of a hashed primary key with a few seeks on each shard, instead of
// one in each slot, after everything that writes the table anew.
func TestKeyRangesSeekOnce(t *testing.T) {
	const fill = "INSERT INTO t SELECT g / 10, g, g % 7 FROM generate_series(1, 2000) g"
	for _, setUp := range [][]string{
		{"CREATE TABLE t (a int, b int, n int, PRIMARY KEY (a, b))", fill},
		{"CREATE TABLE t (a int, b int, n int, PRIMARY KEY (a, b)) WITH (shard_key = 'n')", fill},
		{"CREATE TABLE t (a int, b int, n int)", fill, "ALTER TABLE t ADD PRIMARY KEY (a, b)"},
		{"CREATE TABLE t (a int, b int PRIMARY KEY, n int)", fill, "ALTER TABLE t DROP CONSTRAINT t_pkey", "ALTER TABLE t ADD PRIMARY KEY (a, b)"},
		{"CREATE TABLE t (a int, b int, n int, PRIMARY KEY (a, b))", fill, "TRUNCATE t", fill, "ALTER TABLE t ALTER a TYPE numeric", "REINDEX TABLE t"},
		{"CREATE TABLE t (a int, b int, n int, PRIMARY KEY (a, b)) WITH (strategy = 'reference')", fill, "ALTER TABLE t SET (strategy = 'hash', shard_key = 'b')"},
	} {
		w := newWorld(t, 2)
		c := w.connect(w.newRouter(1))
		for _, text := range append(setUp, "DELETE FROM t WHERE b IN (2000, 51)", "UPDATE t SET a = 5 WHERE b = 1999") {
			c.must(text)
		}
		for query, want := range map[string]string{
			"SELECT max(a), min(a) FROM t":                                               "199 | 0\n",
			"SELECT count(*), sum(b) FROM t WHERE a = 5":                                 "10 | 2493\n",
			"SELECT b FROM t WHERE a > 100 ORDER BY a, b LIMIT 3":                        "1010\n1011\n1012\n",
			"SELECT b FROM t WHERE n = 3 ORDER BY a DESC, b DESC LIMIT 2":                "1998\n1991\n",
			"SELECT b FROM t WHERE a IN (9, 7) ORDER BY a DESC, b DESC LIMIT 2 OFFSET 9": "90\n79\n",
		} {
			if got, seeks := w.seeks(c, query); got != want || seeks > 12 {
				t.Errorf("%v: %s: %d seeks for\n%s", setUp, query, seeks, got)
			}
		}
		if got, _ := w.seeks(c, "SELECT count(*) FROM t WHERE a >= 1"); got != "1989\n" { // slot by slot
			t.Errorf("%v: %s rows in a large range", setUp, got)
		}
		c.must("BEGIN; INSERT INTO t VALUES (500, 1, 1); DELETE FROM t WHERE a = 0")
		if got := c.must("SELECT max(a), min(a) FROM t"); got != "500 | 1\n" {
			t.Errorf("%v: own writes: %s", setUp, got)
		}
		c.must("COMMIT")
	}
}

// TestWholeKeysAreNotScanned: lists of whole primary keys are point reads, also under the transaction's
// own writes and against the key's order.
func TestWholeKeysAreNotScanned(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (a int, b text, n int, PRIMARY KEY (a, b)); INSERT INTO t SELECT g / 10, g, g FROM generate_series(1, 2000) g")
	c.must("BEGIN; DELETE FROM t WHERE n = 30; UPDATE t SET n = -n WHERE n = 31; INSERT INTO t VALUES (3, '3', 0)")
	for query, want := range map[string]string{
		"SELECT n FROM t WHERE a = 3 AND b IN ('3', '30', '31', '32', '40') ORDER BY b DESC":                      "32\n-31\n0\n",
		"SELECT sum(n) FROM (SELECT n FROM t WHERE (a, b) IN ((1, '10'), (2, '2'), (7, '77')) FOR UPDATE) locked": "87\n",
	} {
		if got, seeks := w.seeks(c, query); got != want || seeks > 0 {
			t.Errorf("%s: %d seeks for\n%s", query, seeks, got)
		}
	}
}
