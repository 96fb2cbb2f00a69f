package router_test

import (
	"testing"
	"time"
)

// TestRelationSizes holds that tables and indexes have a size before their rows are flushed, that of
// all shards together, and that the functions add up as PostgreSQL's do.
func TestRelationSizes(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(64), name text UNIQUE); CREATE TABLE empty (id int PRIMARY KEY)")
	c.must("CREATE INDEX near ON v USING hnsw (e vector_l2_ops); CREATE TEMP TABLE brief (id int)")
	c.must("INSERT INTO v SELECT g, array_fill(g, ARRAY[64])::vector, md5(g::text) FROM generate_series(1, 600) g")
	deadline := time.Now().Add(time.Minute)
	for _, holds := range []string{
		"pg_relation_size('v') BETWEEN 600 * 256 AND 600 * 512",
		"pg_relation_size('near') BETWEEN 600 * 10 AND 600 * 256",
		"pg_relation_size('v_name_key') > 600 * 32",
		"pg_table_size('v') = pg_relation_size('v')",
		"pg_indexes_size('v') = pg_relation_size('near') + pg_relation_size('v_name_key') + pg_relation_size('v_pkey')",
		"pg_total_relation_size('v') = pg_table_size('v') + pg_indexes_size('v')",
		"pg_total_relation_size('empty') + pg_relation_size('brief') + pg_relation_size('v', 'fsm') + pg_indexes_size('near') = 0",
		"pg_relation_size(987654321) IS NULL",
	} {
		// Sizes are of no snapshot: shards may still be told of the commit, and the index is at work.
		for c.must("SELECT 1 WHERE "+holds) != "1\n" {
			if time.Now().After(deadline) {
				t.Fatalf("not %s: %s", holds, c.must("SELECT relname, pg_relation_size(oid) FROM pg_class WHERE relname ~ '^(v$|v_|near)'"))
			}
			time.Sleep(time.Millisecond)
		}
	}
}
