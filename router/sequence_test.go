package router_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/sql/catalog"
)

// TestSequenceAfterFailover: a new primary may have lost the mark of a block that the router
// has taken, and give its values again. So the router forgets what is left of it. Proves F21.
func TestSequenceAfterFailover(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int)")
	c.must("CREATE SEQUENCE s")
	next := func(want string) {
		t.Helper()
		if got := c.must("SELECT nextval('s')"); got != want+"\n" {
			t.Errorf("nextval gives %s, want %s", got, want)
		}
	}
	next("1")
	w.connect(w.newRouter(2)).must("SELECT setval('s', 100)")
	next("2") // of its block
	if err := w.change(func(m *cluster.Map) (*cluster.Map, error) { return m.WithPrimary(1, "n1", 2, nil) }); err != nil {
		t.Fatal(err)
	}
	w.fault.mu.Lock()
	w.fault.text = "INSERT" // a lost connection has the router look at the map
	w.fault.mu.Unlock()
	c.must("INSERT INTO t VALUES (1)")
	next("101")
}

// TestRestartThroughAnotherRouter checks that a router with an older catalog reads, sets and draws from
// the position that a RESTART has made.
func TestRestartThroughAnotherRouter(t *testing.T) {
	w := newWorld(t, 2)
	c := w.connect(w.newRouter(1))
	c.must("CREATE SEQUENCE s")
	other := w.connect(w.newRouter(2))
	for _, step := range []struct{ text, want string }{
		{"SELECT nextval('s')", "50"}, {"SELECT last_value FROM s", "50"}, {"SELECT setval('s', 70)", "70"},
	} {
		c.must("ALTER SEQUENCE s RESTART 50")
		if got := other.must(step.text); got != step.want+"\n" {
			t.Errorf("%s gives %s, want %s", step.text, got, step.want)
		}
	}
	if got := c.must("SELECT nextval('s')"); got != "71\n" {
		t.Errorf("nextval gives %s after setval, want 71", got)
	}
}

// TestNextvalWithoutPrimary: who draws a value while the sequence's shard has no primary waits as
// any statement that writes, no longer than it wants, and not behind others.
func TestNextvalWithoutPrimary(t *testing.T) {
	w := newWorld(t, 1)
	w.limits.Hold = 2 * time.Second
	r := w.newRouter(1)
	c, d := w.connect(r), w.connect(r)
	c.must("CREATE TABLE t (id serial PRIMARY KEY, v int)")
	w.node(1).refuse.Store(true)
	insert := func(c *client, code string, most time.Duration) {
		t.Helper()
		began := time.Now()
		out := c.run("INSERT INTO t (v) VALUES (1)")
		if took := time.Since(began); !strings.Contains(out, "ERROR "+code) || took > most {
			t.Errorf("after %v: %s, want %s", took, out, code)
		}
	}
	c.must("SET statement_timeout = 200")
	insert(c, "57014", time.Second)
	c.must("SET statement_timeout = 0")
	other := make(chan struct{})
	go func() {
		defer close(other)
		insert(d, "57P03", 3*time.Second)
	}()
	insert(c, "57P03", 3*time.Second)
	<-other
	w.crowd(r, "INSERT INTO t (v) VALUES (length('"+strings.Repeat("x", 5<<20)+"'))", "")
	w.node(1).refuse.Store(false)
	c.must("INSERT INTO t (v) VALUES (1)")
}

// crowd has 20 clients run a statement of 5 MB while there is no primary: there is room for 64 MB.
func (w *world) crowd(r *router.Router, text, rows string) {
	w.t.Helper()
	var all sync.WaitGroup
	var waited, refused atomic.Int32
	for range 20 {
		c := w.connect(r)
		c.copy = rows
		all.Go(func() {
			switch out := c.run(text); {
			case strings.Contains(out, "ERROR 57P03"):
				waited.Add(1)
			case strings.Contains(out, "ERROR 53200"):
				refused.Add(1)
			default:
				w.t.Errorf("%.100s: %.200s", text, out)
			}
		})
	}
	all.Wait()
	if waited.Load() == 0 || refused.Load() == 0 {
		w.t.Errorf("%.100s: of 20 statements %d have waited, %d were refused", text, waited.Load(), refused.Load())
	}
}

// TestNewSequenceBegins: the number of a sequence that was rolled back is given again, by whatever
// way either came. The new one begins at its start, and gives no value twice.
func TestNewSequenceBegins(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	returning := func(c *client, want string) {
		t.Helper()
		if got := c.must("INSERT INTO t (v) VALUES (1) RETURNING id"); !strings.HasPrefix(got, want+"\n") {
			t.Errorf("an insert gives %s, want %s", got, want)
		}
	}
	const create = "CREATE TABLE t (id serial PRIMARY KEY, v int)"
	for _, id := range []cluster.ShardID{1, 2} { // a router that has died there
		s, err := w.shard(id)
		if err != nil {
			t.Fatal(err)
		}
		next := catalog.NewEdit(s.Catalog()).NextOID()
		for oid := next; oid < next+10; oid++ {
			if err := s.SetSequence(t.Context(), oid, 32, true, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	a.must(create)
	returning(a, "1")
	a.must("DROP TABLE t")

	a.must("BEGIN")
	a.must(create)
	returning(a, "1")
	a.must("ROLLBACK")
	b.must(create)
	returning(b, "1")
	returning(a, "33") // not of the block that was rolled back
	returning(b, "2")
	a.must("DROP TABLE t")

	a.must("BEGIN")
	a.must("SAVEPOINT s")
	a.must(create)
	returning(a, "1")
	returning(a, "2")
	a.must("ROLLBACK TO s")
	a.must(create)
	returning(a, "1")
	a.must("COMMIT")
	returning(a, "2") // of the block that the transaction drew
	returning(b, "33")
	a.must("INSERT INTO t (v) SELECT 1 FROM generate_series(1, 100)")
}

// TestBlockOfFailedCommit: what a transaction drew for a sequence of its own is nobody's when its
// COMMIT fails. Another router may make one with the same number.
func TestBlockOfFailedCommit(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	const create, insert = "CREATE TABLE t (id serial PRIMARY KEY, v int)", "INSERT INTO t (v) SELECT 1 FROM generate_series(1, 20)"
	a.must("BEGIN")
	a.must(create)
	a.must(insert)
	w.fault.mu.Lock()
	w.fault.text = "PREPARE TRANSACTION"
	w.fault.mu.Unlock()
	if out := a.run("COMMIT"); !strings.Contains(out, "ERROR") {
		t.Fatalf("COMMIT without a shard: %s", out)
	}
	b.must(create)
	for range 3 {
		b.must(insert)
		a.must(insert)
	}
	if got := b.must("SELECT min(id), count(*) FROM t"); !strings.HasPrefix(got, "1 | 120\n") {
		t.Errorf("the first value and the number of rows: %s", got)
	}
}
