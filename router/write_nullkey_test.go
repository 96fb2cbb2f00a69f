package router_test

import "testing"

// TestNullShardKey writes rows whose shard key is NULL to tables without a primary key, whose
// unique keys need a global index.
func TestNullShardKey(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	for _, unique := range []string{"", "UNIQUE", "UNIQUE DEFERRABLE"} {
		for _, options := range []string{"shard_key = 'd'", "shard_key = 'd', split_at = '5'"} {
			c.must("CREATE TABLE x (d int, k int " + unique + ") WITH (" + options + ")")
			for _, step := range [][2]string{
				{"INSERT INTO x VALUES (NULL, 1), (NULL, 2), (NULL, 3), (4, 4)", "NULL:1 NULL:2 NULL:3 4:4"},
				{"UPDATE x SET k = k + 10 WHERE k = 1 AND random() < 2", "NULL:2 NULL:3 4:4 NULL:11"},
				{"UPDATE x SET d = CASE k WHEN 2 THEN 2 END WHERE k IN (2, 4)", "2:2 NULL:3 NULL:4 NULL:11"},
				{"DELETE FROM x WHERE k = 3 AND random() < 2", "2:2 NULL:4 NULL:11"},
				{"INSERT INTO x VALUES (7, 3), (7, 1)", "7:1 2:2 7:3 NULL:4 NULL:11"},
			} {
				c.must(step[0])
				if got := c.must("SELECT string_agg(coalesce(d::text, 'NULL') || ':' || k, ' ' ORDER BY k) FROM x"); got != step[1]+"\n" {
					t.Errorf("k %s, %s: after %s: %s", unique, options, step[0], got)
				}
			}
			if got := c.run("INSERT INTO x VALUES (9, 4)"); (got == "INSERT 0 1\n") != (unique == "") {
				t.Errorf("k %s, %s: a duplicate: %s", unique, options, got)
			}
			c.must("DROP TABLE x")
		}
	}
}
