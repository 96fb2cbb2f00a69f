package router_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// TestFailedCopy ends a COPY by a bad line after rows have been handed over, fewer than go
// out at once: none of them is there afterwards.
func TestFailedCopy(t *testing.T) {
	for _, shards := range []int{1, 3} {
		w := newWorld(t, shards)
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (id int PRIMARY KEY, pad text)")
		var lines strings.Builder
		for i := range 100 {
			fmt.Fprintf(&lines, "%d\t%s\n", i, strings.Repeat("x", 50_000))
		}
		c.copy = lines.String() + "no number\tx\n"
		if out := c.run("COPY t FROM STDIN"); !strings.Contains(out, "ERROR 22P02") {
			t.Errorf("COPY: %.100s", out)
		}
		if got := c.must("SELECT count(*) FROM t"); got != "0\n" {
			t.Errorf("%d shards: %s rows stay", shards, got)
		}
		c.copy = lines.String()
		c.must("COPY t FROM STDIN")
		if got := c.must("SELECT count(*) FROM t"); got != "100\n" {
			t.Errorf("%d shards: %s rows, want 100", shards, got)
		}
	}
}

// TestCopiesWithoutPrimary: the rows of a COPY count among what waits for a primary.
func TestCopiesWithoutPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (id int, pad text)")
		w.node(1).refuse.Store(true)
		c.copy = "1\tx\n"
		if out := c.run("COPY t FROM STDIN"); !strings.Contains(out, "ERROR 57P03") {
			t.Errorf("a COPY that waits in vain gives %s", out)
		}
		w.crowd("COPY t FROM STDIN", strings.Repeat("1\t"+strings.Repeat("x", 1<<20)+"\n", 5))
	})
}

// TestCopyMeetsNewTrigger copies through a router that has not heard of the table's trigger. The COPY
// may fail, but it stores no row that the trigger has not seen.
func TestCopyMeetsNewTrigger(t *testing.T) {
	w := newWorld(t, 2)
	a, b := w.connect(w.newRouter(1)), w.connect(w.newRouter(2))
	a.must("CREATE TABLE t (id int PRIMARY KEY, seen bool)")
	a.must("CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.seen := true; RETURN NEW; END'")
	b.must("SELECT * FROM t")
	a.must("CREATE TRIGGER see BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION see()")
	b.copy = "1\tf\n2\tf\n"
	if out := b.run("COPY t FROM STDIN"); strings.Contains(out, "ERROR 40001") {
		b.must("COPY t FROM STDIN")
	}
	if got := a.must("SELECT count(*) FROM t WHERE seen"); got != "2\n" {
		t.Errorf("the trigger saw %s rows, want 2", got)
	}
}
