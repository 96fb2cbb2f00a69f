package router_test

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/cluster"
	"github.com/heliosdb/helios/internal/sql/catalog"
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
	next("2") // of its block
	if err := w.change(func(m *cluster.Map) (*cluster.Map, error) { return m.WithPrimary(1, "n1", 2, nil) }); err != nil {
		t.Fatal(err)
	}
	w.fault.mu.Lock()
	w.fault.text = "INSERT" // a lost connection has the router look at the map
	w.fault.mu.Unlock()
	c.must("INSERT INTO t VALUES (1)")
	next("33")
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
func TestNextvalWithoutPrimary(t *testing.T) { synctest.Test(t, nextvalWithoutPrimary) }

func nextvalWithoutPrimary(t *testing.T) {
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
	w.crowd("INSERT INTO t (v) VALUES (length('"+strings.Repeat("x", 5<<20)+"'))", "")
	c.must("INSERT INTO t (v) VALUES (1)")
}

// crowd has 20 clients of a new router run a statement of 5 MB while shard 1 has no primary: there is
// room for 64 MB. The primary returns two seconds after the first refusal, however slowly the clients come.
func (w *world) crowd(text, rows string) {
	w.t.Helper()
	w.node(1).refuse.Store(false)
	w.primaryWait, w.limits.Hold = time.Minute, time.Minute
	r := w.newRouter(2)
	clients := make([]*client, 20)
	for i := range clients {
		clients[i] = w.connect(r)
		clients[i].copy = rows
	}
	w.node(1).refuse.Store(true)
	var all sync.WaitGroup
	var refused atomic.Int32
	for _, c := range clients {
		all.Go(func() {
			if out := c.run(text); strings.Contains(out, "ERROR 53200") {
				if refused.Add(1) == 1 {
					time.Sleep(2 * time.Second) // a router without room would refuse all others meanwhile
					w.node(1).refuse.Store(false)
				}
			} else if strings.Contains(out, "ERROR") {
				w.t.Errorf("%.100s: %.200s", text, out)
			}
		})
	}
	all.Wait()
	if n := refused.Load(); n == 0 || int(n) == len(clients) {
		w.t.Errorf("%.100s: %d of 20 statements were refused, want some", text, n)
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

// TestAlteredSequenceAfterSetval checks that a block which another router's setval has outdated is not given back.
func TestAlteredSequenceAfterSetval(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE SEQUENCE s")
	c.must("SELECT nextval('s')")
	w.connect(w.newRouter(2)).must("SELECT setval('s', 32)") // the end of the first router's block
	c.must("BEGIN")
	c.must("ALTER SEQUENCE s INCREMENT 5")
	if got := c.must("SELECT nextval('s')"); got != "37\n" {
		t.Errorf("nextval gives %s, want 37", got)
	}
	c.must("COMMIT")
}
