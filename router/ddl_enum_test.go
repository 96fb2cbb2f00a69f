package router_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
)

const reuseLabel = "ALTER TYPE e RENAME VALUE 'a' TO 'b'; ALTER TYPE e RENAME VALUE 'c' TO 'a'"

// TestRenamedLabel covers what the corpus cannot compare with PostgreSQL.
func TestRenamedLabel(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	a, old := w.connect(r), w.connect(r)
	a.must(`CREATE TYPE e AS ENUM ('a', 'c', 'TestRenamedLabel'); CREATE TABLE t (id int PRIMARY KEY, m e);
		INSERT INTO t VALUES (1, 'a'), (2, 'c'); CREATE VIEW v AS SELECT * FROM t WHERE m = 'a';
		CREATE TABLE pub (m e PRIMARY KEY); CREATE PUBLICATION p FOR TABLE pub WHERE (m = 'a')`)
	const ranged = "CREATE TABLE r (m e PRIMARY KEY) WITH (helios.strategy = 'range', helios.split_at = 'a')"
	for _, steps := range [][2]string{
		{"CREATE INDEX ON t ((m::text))", reuseLabel},
		{"ALTER TABLE t SET (helios.conflict = 'custom', helios.resolve = 'm = ''a''')", reuseLabel},
		{ranged, reuseLabel},
		{reuseLabel, ranged},
	} {
		a.must("BEGIN; " + steps[0])
		if got := a.run(steps[1]); !strings.Contains(got, "ERROR 0A000") || !strings.Contains(got, "HINT") {
			t.Errorf("%q: %s", steps, got)
		}
		a.must("ROLLBACK")
	}

	insertBinary := func(c *client, id int, label string) {
		t.Helper()
		ctx := context.Background()
		err := errors.Join(c.s.Parse(ctx, "", fmt.Sprintf("INSERT INTO t VALUES (%d, $1)", id), nil),
			c.s.Bind(ctx, "", "", []int16{1}, [][]byte{[]byte(label)}, nil), c.s.Execute(ctx, "", 0, true, c), c.s.Sync(ctx))
		if err != nil {
			t.Fatal(err)
		}
	}
	stale, staler := w.connect(w.newRouter(2)), w.connect(w.newRouter(3))
	stalest := w.connect(w.newRouter(4))
	old.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t")
	a.must("BEGIN; " + reuseLabel + "; CREATE INDEX ON t ((m::text))")
	insertBinary(a, 3, "a")
	a.must("COMMIT; SET enable_seqscan = off")
	insertBinary(stale, 4, "a")
	insertBinary(staler, 5, "b")
	stalest.must("INSERT INTO t VALUES (6, 'b')")
	if got, want := a.must("SELECT id FROM t WHERE m::text = 'a' ORDER BY id"), "2\n3\n4\n"; got != want {
		t.Errorf("rows with the reused label: got %q, want %q", got, want)
	}
	if got, want := old.must("SELECT * FROM v WHERE m = 'a'"), "1 | a\n"; got != want {
		t.Errorf("an older snapshot: got %q, want %q", got, want)
	}
	if got := a.must("SELECT rowfilter FROM pg_publication_tables"); !strings.Contains(got, "'b'") {
		t.Errorf("the publication's filter is %s", got)
	}
}

// TestRenamedLabelInTemporary: a session's temporary definitions follow its own renames, and are
// refused after those of another session.
func TestRenamedLabelInTemporary(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	a, b := w.connect(r), w.connect(r)
	a.must("CREATE TYPE e AS ENUM ('a', 'c', 'TestRenamedLabelInTemporary')")
	const define = `CREATE TEMP TABLE d (m e DEFAULT 'a'); CREATE TEMP TABLE k (m e CHECK (m = ANY ('{a}')));
		CREATE TEMP VIEW v AS SELECT 'a'::e`
	a.must(define)
	b.must(define + "; CREATE TEMP TABLE plain (m e, note text DEFAULT 'cab'); INSERT INTO plain VALUES ('a')")
	a.must(reuseLabel)
	b.must("CREATE TEMP TABLE later (m e DEFAULT 'a'); INSERT INTO later DEFAULT VALUES")
	for _, query := range []string{"INSERT INTO d DEFAULT VALUES RETURNING m", "INSERT INTO k VALUES ('b') RETURNING m", "TABLE v"} {
		if got := a.must(query); !strings.HasPrefix(got, "b\n") {
			t.Errorf("in the renaming session, %s: %q", query, got)
		}
		if got := b.run(query); !strings.Contains(got, "ERROR 0A000") {
			t.Errorf("in the other session, %s: %q", query, got)
		}
	}
	b.must("DROP VIEW v; DROP TABLE d, k; " + define)
	if got, want := b.must("SELECT plain.m, later.m, v.* FROM plain, later, v"), "b | a | a\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
