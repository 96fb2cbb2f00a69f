package router_test

import (
	"strings"
	"testing"
)

// TestUpsertEvaluatesSetOnConflict: a value that the router would send along fails the statement only
// if a row conflicts, as in PostgreSQL.
func TestUpsertEvaluatesSetOnConflict(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, editor text)")
	const upsert = "INSERT INTO t VALUES (1, 'first') ON CONFLICT (id) DO UPDATE SET editor = current_setting('app.editor')"
	c.gives(upsert, "INSERT 0 1\n")
	if out := c.run(upsert); !strings.Contains(out, "ERROR 42704") {
		t.Errorf("a conflict without the setting gives %s", out)
	}
	c.must("SET app.editor = 'second'")
	c.must(upsert)
	c.gives("SELECT editor FROM t", "second\n")
}
