package router_test

import "testing"

// TestChangesOfWith holds that a router counts each write of a WITH for its own table. Automatic ANALYZE goes by those
// counts, and no shard makes up for them.
func TestChangesOfWith(t *testing.T) {
	for _, shards := range []int{1, 3} {
		w := newWorld(t, shards)
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (id int PRIMARY KEY, n int)")
		for _, step := range []struct{ sql, want string }{
			{"WITH x AS (INSERT INTO a SELECT generate_series(1, 100) RETURNING id) SELECT count(*) FROM x", "100 0 0 100, 0 0 0 0"},
			{"WITH x AS (DELETE FROM a WHERE id > 40 RETURNING *) INSERT INTO b SELECT * FROM x WHERE id > 50", "100 0 60 160, 50 0 0 50"},
			{"WITH x AS (UPDATE a SET n = 1), y AS (UPDATE b SET n = 1) SELECT WHERE false", "100 40 60 200, 50 50 0 100"},
			{"WITH x AS (SELECT 100 id) DELETE FROM b USING x WHERE b.id = x.id", "100 40 60 200, 50 50 1 101"},
			{
				"MERGE INTO b USING a ON b.id = a.id + 20 WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (a.id)",
				"100 40 60 200, 50 50 1 141",
			},
		} {
			c.must(step.sql)
			got := c.must(`SELECT string_agg(concat_ws(' ', n_tup_ins, n_tup_upd, n_tup_del, n_mod_since_analyze), ', ' ORDER BY relname)
				FROM pg_stat_user_tables`)
			if got != step.want+"\n" {
				t.Errorf("on %d shards, after %s: got %q, want %q", shards, step.sql, got, step.want)
			}
		}
	}
}
