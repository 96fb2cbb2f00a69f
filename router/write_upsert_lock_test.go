package router_test

import (
	"strings"
	"testing"
	"time"
)

// TestUpsertsBesideOneAnother has two transactions upsert the same rows in turns where PostgreSQL lets
// both through: nobody waits for a row that stays as it is, and those whose rows point to one may both
// change it.
func TestUpsertsBesideOneAnother(t *testing.T) {
	w := newWorld(t, 3)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	for _, with := range []string{"", " WITH (helios.strategy = 'reference')"} {
		a.must("CREATE TABLE tags (name text PRIMARY KEY, code int UNIQUE)" + with)
		a.must("INSERT INTO tags VALUES ('x', 1), ('y', 2)")
		a.must("CREATE TABLE tenants (id int PRIMARY KEY, n int)" + with)
		a.must("INSERT INTO tenants VALUES (1, 0)")
		a.must("CREATE TABLE documents (id int PRIMARY KEY, tenant int REFERENCES tenants)")

		b.must("SET lock_timeout = '5s'")
		a.must("BEGIN; INSERT INTO tags VALUES ('x', 9) ON CONFLICT (name) DO NOTHING")
		b.must("BEGIN; INSERT INTO tags VALUES ('y', 9) ON CONFLICT (name) DO NOTHING; INSERT INTO tags VALUES ('z', 1) ON CONFLICT (code) DO NOTHING")
		b.must("INSERT INTO tags VALUES ('x', 9) ON CONFLICT (name) DO NOTHING")
		a.must("INSERT INTO tags VALUES ('y', 9) ON CONFLICT DO NOTHING; INSERT INTO tags VALUES ('z', 1) ON CONFLICT (code) DO NOTHING")
		a.must("COMMIT")
		b.must("COMMIT")

		const upsert = "INSERT INTO tenants VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = tenants.n + 1"
		a.must("BEGIN; INSERT INTO documents VALUES (1, 1)")
		b.must("BEGIN; INSERT INTO documents VALUES (2, 1)")
		a.must(upsert)
		behind := make(chan string, 1)
		go func() { behind <- b.run(upsert + "; COMMIT") }()
		time.Sleep(50 * time.Millisecond)
		a.must("COMMIT")
		if out := <-behind; strings.Contains(out, "ERROR") {
			t.Errorf("%s: %s", with, out)
		}
		if n := a.must("SELECT n FROM tenants"); n != "2\n" {
			t.Errorf("%s: n = %s", with, n)
		}
		a.must("DROP TABLE documents, tenants, tags")
	}
}
