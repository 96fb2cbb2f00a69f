package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// upsertTargets are tables whose upserts take different paths: on the shards, through a global index, on the
// router without one, and on every copy.
var upsertTargets = []struct{ name, definition, set string }{
	{"pushed", "(k int PRIMARY KEY, n int)", "t.n + 1"},
	{"global", "(id serial PRIMARY KEY, k int UNIQUE, n int)", "t.n + 1"},
	{"computed", "(k int PRIMARY KEY, n int)", "t.n + 1 + floor(random())"},
	{"copied", "(k int PRIMARY KEY, n int) WITH (helios.strategy = 'reference')", "t.n + 1"},
}

func upsertRange(table, set string, from, to int) string {
	return fmt.Sprintf("INSERT INTO %s AS t (k, n) SELECT g, 1 FROM generate_series(%d, %d) g ON CONFLICT (k) DO UPDATE SET n = %s", table, from, to, set)
}

// TestWaitingUpsertHoldsNoLaterRow stops an upsert at one key, whose holder then goes on to all later keys.
func TestWaitingUpsertHoldsNoLaterRow(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3)
	r := w.newRouter(1)
	first, second, observer := w.connect(r), w.connect(r), w.connect(r)
	for _, x := range upsertTargets {
		first.must("CREATE TABLE " + x.name + x.definition)
		first.must("INSERT INTO " + x.name + " (k, n) SELECT g, 0 FROM generate_series(0, 199, 2) g")
		for round := range 5 {
			from := 40 * round
			held := from + 10 + round
			first.must("BEGIN;" + upsertRange(x.name, x.set, held, held))
			yields := r.Stats().Yields
			var wg sync.WaitGroup
			wg.Go(func() { second.expectCode("BEGIN;"+upsertRange(x.name, x.set, from, from+39)+"; COMMIT", "") })
			for limit := time.Now().Add(time.Second); r.Stats().Yields == yields && time.Now().Before(limit); {
				time.Sleep(time.Millisecond)
			}
			awaitWaiters(observer, 1)
			first.must(upsertRange(x.name, x.set, held+1, from+39) + "; COMMIT")
			wg.Wait()
		}
		first.gives("SELECT count(*), sum(n) FROM "+x.name, "200|340\n")
	}
	w.sound(r)
}

// TestLargeSortedUpsertsDoNotDeadlock overlaps statements of several batches, with old and new keys.
func TestLargeSortedUpsertsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	const rounds, rows = 2, 1500
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	for _, x := range upsertTargets[:2] {
		c.must("CREATE TABLE " + x.name + x.definition)
		out := together(w, r, rounds, func(session, round int) string {
			from := 700*round + 330*session
			return "BEGIN;" + upsertRange(x.name, x.set, from, from+rows-1) + "; COMMIT"
		})
		if strings.Contains(out, "ERROR") {
			t.Fatalf("%s:\n%s", x.name, out)
		}
		c.gives("SELECT sum(n) FROM "+x.name, fmt.Sprintln(4*rounds*rows))
	}
	w.sound(r)
}
