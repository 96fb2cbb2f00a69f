package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/pgwire"
	"github.com/heliosdb/helios/session"
	"github.com/heliosdb/helios/types"
)

// interrupter is a client that acts on each notice, and so in the middle of its statement.
type interrupter struct {
	*client
	act func()
}

func (c *interrupter) Notice(*types.Error) { c.act() }

// TestDefinitionDuringStatement commits DDL between the planning and the writing of every attempt.
func TestDefinitionDuringStatement(t *testing.T) {
	w := newWorld(t, 2)
	other := w.connect(w.newRouter(1))
	other.must(`CREATE TYPE e AS ENUM ('a', 'c', 'TestDefinitionDuringStatement'); CREATE TABLE t (id int PRIMARY KEY, m e, x int, y int);
		CREATE FUNCTION slow() RETURNS int LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'running'; RETURN 1; END $$`)
	r := w.newRouter(2)
	c := &interrupter{client: &client{t: t, r: r}}
	host := session.NewHost(session.Options{Engine: func() (session.Engine, error) { return r, nil }})
	var err error
	if c.s, err = host.Open(t.Context(), &pgwire.ConnInfo{PID: w.pids.Add(1), User: "helios", Database: "heliosdb"}, c); err != nil {
		t.Fatal(err)
	}
	defer c.s.Close()
	objects := 0
	unrelated := func() {
		objects++
		other.must(strings.ReplaceAll(`CREATE TABLE u# (id int); CREATE VIEW v# AS SELECT 1; CREATE TYPE e# AS ENUM ('x');
			CREATE FUNCTION f#() RETURNS int RETURN 1; CREATE ROLE r#`, "#", fmt.Sprint(objects)))
	}
	for id, related := range []string{
		"",
		"ALTER TABLE t RENAME x TO z; ALTER TABLE t RENAME y TO x; ALTER TABLE t RENAME z TO y",
		"CREATE UNIQUE INDEX ON t (x)",
		reuseLabel,
	} {
		attempts, want := 0, 2
		c.act = func() {
			unrelated()
			if attempts++; attempts == 2 && related != "" {
				other.must(related)
				want++
			}
		}
		c.must(fmt.Sprintf("INSERT INTO t (id, m, x) SELECT %d, 'a', %[1]d FROM slow()", id))
		if got := other.must(fmt.Sprintf("SELECT m, y FROM t WHERE x = %d", id)); got != "a | ∅\n" || attempts != want {
			t.Errorf("beside %q: row %q after %d attempts, want %d", related, got, attempts, want)
		}
	}

	// The next statement sees all committed definitions again.
	c.act = unrelated
	other.must("CREATE VIEW shown AS SELECT 1 AS n FROM t LIMIT 1; CREATE TABLE log (n int)")
	c.must("BEGIN; INSERT INTO t (id) SELECT 10 FROM slow()")
	other.must("CREATE OR REPLACE VIEW shown AS SELECT 2 AS n FROM t LIMIT 1")
	if got := c.must("SELECT n FROM shown"); got != "2\n" {
		t.Errorf("the replaced view shows %q", got)
	}
	c.must("COMMIT")
}

// TestDefinitionInBlockAfterAnother has a transaction that has written meet a newer catalog.
func TestDefinitionInBlockAfterAnother(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE t (id int PRIMARY KEY, n int)")
	a.must("BEGIN; INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
	b.must("CREATE TABLE u (id int)")
	a.must("CREATE INDEX ON t (n); COMMIT")
	a.must("BEGIN; INSERT INTO t VALUES (4, 4)")
	b.must("CREATE TABLE taken (id int)")
	if got := a.run("CREATE INDEX taken ON t (n)"); !strings.HasPrefix(got, "ERROR 42P07") {
		t.Errorf("a name that was taken meanwhile: %s", got)
	}
	a.must("ROLLBACK")
	if got := b.must("SELECT count(*) FROM t WHERE n = 2"); got != "1\n" {
		t.Errorf("rows: %s", got)
	}
}
