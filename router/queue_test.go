package router_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

func newQueue(t *testing.T, jobs int) (*world, *client) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE q (id int PRIMARY KEY, at int, kind int)")
	c.must("CREATE INDEX ON q (at)")
	c.must(fmt.Sprintf("INSERT INTO q SELECT g, g, g %% 2 FROM generate_series(1, %d) g", jobs))
	return w, c
}

func lines(from, to int) string {
	var b strings.Builder
	for i := from; i <= to; i++ {
		fmt.Fprintln(&b, i)
	}
	return b.String()
}

// TestSkipLockedCost takes jobs behind those of other workers: one round trip each for the snapshot, the
// candidates and the locks, however many rows are wanted, locked or queued.
func TestSkipLockedCost(t *testing.T) {
	w, _ := newQueue(t, 3000)
	r := w.newRouter(2)
	taken := 0
	for _, n := range []int{1, 20, 300, 20, 1} {
		c := w.connect(r)
		c.must("SELECT count(*) FROM q")
		c.must("BEGIN")
		cost(t, r, fmt.Sprint(n, " jobs"), 3, func() {
			got := c.must(fmt.Sprintf("SELECT id FROM q ORDER BY at LIMIT %d FOR UPDATE SKIP LOCKED", n))
			if want := lines(taken+1, taken+n); got != want {
				t.Errorf("%d jobs after %d:\n%s", n, taken, got)
			}
		})
		taken += n
	}
}

// TestSkipLockedRefills skips more rows than the shards return at first. They cannot leave them out for
// FOR SHARE.
func TestSkipLockedRefills(t *testing.T) {
	w, holder := newQueue(t, 1200)
	c := w.connect(w.newRouter(2))
	holder.must("BEGIN")
	for _, held := range []int{5, 100, 1100, 1199, 1200} {
		holder.must(fmt.Sprintf("SELECT count(*) FROM (SELECT FROM q WHERE at <= %d FOR UPDATE) l", held))
		if got, want := c.must("SELECT id FROM q ORDER BY at LIMIT 3 OFFSET 1 FOR SHARE SKIP LOCKED"), lines(held+2, min(held+4, 1200)); got != want {
			t.Errorf("behind %d locked rows:\n%s", held, got)
		}
		// Ties and no order at all: each row still comes once.
		for _, order := range []string{"ORDER BY kind", ""} {
			query := "SELECT count(DISTINCT id), count(*) FROM (SELECT id FROM q " + order + " LIMIT 40 FOR SHARE SKIP LOCKED) l"
			if got, n := c.must(query), min(40, 1200-held); got != fmt.Sprintf("%d | %d\n", n, n) {
				t.Errorf("behind %d locked rows, %s: %s", held, order, got)
			}
		}
	}
}

// TestQueueHandsOutEachJobOnce drains a queue with several workers, none of which restarts.
func TestQueueHandsOutEachJobOnce(t *testing.T) {
	const jobs = 600
	w, _ := newQueue(t, jobs)
	r := w.newRouter(2)
	taken := make([]string, 4)
	var workers sync.WaitGroup
	for i := range taken {
		c := w.connect(r)
		workers.Go(func() {
			for {
				got := c.run("WITH d AS (DELETE FROM q WHERE id IN (SELECT id FROM q ORDER BY at LIMIT 7 FOR UPDATE SKIP LOCKED) RETURNING id) SELECT id FROM d")
				got, _, _ = strings.Cut(got, "SELECT ") // the command tag
				if taken[i] += got; got == "" || strings.Contains(got, "ERROR") {
					return
				}
			}
		})
	}
	workers.Wait()
	seen := map[string]bool{}
	for line := range strings.Lines(strings.Join(taken, "")) {
		if seen[line] || strings.Contains(line, "ERROR") {
			t.Errorf("job %s", line)
		}
		seen[line] = true
	}
	if len(seen) != jobs || r.Stats().Restarts > 0 {
		t.Errorf("%d of %d jobs, %d restarts", len(seen), jobs, r.Stats().Restarts)
	}
}
