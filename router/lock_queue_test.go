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

// TestRivalWorkersCost has one worker take the jobs that another of the same router has just read as its
// candidates. That one spends no round trip on them, and later statements find them if they are free again.
func TestRivalWorkersCost(t *testing.T) {
	const take = "SELECT id FROM q ORDER BY at LIMIT 20 FOR UPDATE SKIP LOCKED"
	w, first := newQueue(t, 100)
	second := w.connect(first.r)
	first.must("SELECT count(*) FROM q; BEGIN")
	second.must("BEGIN")
	var got string
	w.fault.mu.Lock()
	w.fault.text, w.fault.to, w.fault.passes, w.fault.then = "LIMIT 48", 3, true, func() { got = first.run(take) }
	w.fault.mu.Unlock()
	cost(t, first.r, "two workers", 2*3, func() { second.gives(take, lines(21, 40)) })
	if !strings.HasPrefix(got, lines(1, 20)) {
		t.Errorf("the first worker got:\n%s", got)
	}
	first.must("ROLLBACK")
	second.gives(take, lines(1, 20))
}

// TestPartlyClaimedBatchCost has a rival take only some of a worker's first candidates. The worker asks for others in their
// place, in the same round trip.
func TestPartlyClaimedBatchCost(t *testing.T) {
	const take = "SELECT id FROM q ORDER BY at LIMIT %d FOR UPDATE SKIP LOCKED"
	w, first := newQueue(t, 100)
	second := w.connect(first.r)
	first.must("SELECT count(*) FROM q; BEGIN")
	second.must("BEGIN")
	w.fault.mu.Lock()
	w.fault.text, w.fault.to, w.fault.passes, w.fault.then = "LIMIT 48", 3, true, func() { first.run(fmt.Sprintf(take, 7)) }
	w.fault.mu.Unlock()
	cost(t, first.r, "two workers", 2*3, func() { second.gives(fmt.Sprintf(take, 20), lines(8, 27)) })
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

// TestQueueCost counts the round trips of a queue's two statements, both of which write every shard.
// Each prepares with its last write.
func TestQueueCost(t *testing.T) {
	w, c := newQueue(t, 100)
	c.must("SELECT count(*) FROM q")
	cost(t, c.r, "put 20 jobs", 1, func() { c.must("INSERT INTO q SELECT g, g, 0 FROM generate_series(101, 120) g") })
	cost(t, c.r, "take 20 jobs", 5, func() {
		c.gives("DELETE FROM q WHERE id IN (SELECT id FROM q ORDER BY at LIMIT 20 FOR UPDATE SKIP LOCKED)", "DELETE 20")
	})
	c.gives("SELECT count(*), min(id) FROM q", "100|21\n")

	// One job is on one shard, which commits it by one record.
	distributed := c.r.Stats().Distributed
	c.gives("DELETE FROM q WHERE id IN (SELECT id FROM q ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED)", "DELETE 1")
	if got := c.r.Stats().Distributed - distributed; got != 0 {
		t.Errorf("%d distributed commits for one job", got)
	}

	// A failure on one shard, or in a later row of the source, takes back what others have prepared.
	c.gives("INSERT INTO q SELECT g, g, 0 FROM generate_series(120, 140) g", "ERROR 23505")
	c.gives("INSERT INTO q SELECT g, g, 1 / (g - 5000) FROM generate_series(200, 5000) g", "ERROR 22012")
	c.gives("UPDATE q SET kind = 1 / (id - 30) WHERE id IN (SELECT id FROM q ORDER BY at LIMIT 20 FOR UPDATE SKIP LOCKED)", "ERROR 22012")
	w.connect(c.r).gives("SELECT count(*), sum(kind) FROM (SELECT kind FROM q FOR UPDATE) l", "99|39\n")
}

// TestQueueIgnoresStatistics: a queue that was empty when it was analyzed is read by its index all the
// same, and not through its backlog.
func TestQueueIgnoresStatistics(t *testing.T) {
	w, c := newQueue(t, 0)
	w.counts = true
	c.must("CREATE INDEX ON q (at DESC, id) WHERE kind = 1; ANALYZE q")
	c.must("INSERT INTO q SELECT g, g, g % 2 FROM generate_series(1, 3000) g")
	for _, jobs := range []string{"ORDER BY at", "ORDER BY id", "WHERE at > 100 ORDER BY at", "WHERE kind = 1 ORDER BY at DESC, id"} {
		if got, spent := w.workOf(c, "DELETE FROM q WHERE id IN (SELECT id FROM q "+jobs+" LIMIT 20 FOR UPDATE SKIP LOCKED) RETURNING id"); strings.Count(got, "\n") != 20 || spent.read > 300 {
			t.Errorf("%s: %s after %+v", jobs, got, spent)
		}
	}
}

// TestBusySequenceCost: the blocks of a sequence grow with the values that are drawn in a row.
func TestBusySequenceCost(t *testing.T) {
	w := newWorld(t, 1)
	c := w.connect(w.newRouter(1))
	c.must("CREATE SEQUENCE s")
	const values = 50_000
	before, _ := w.logged()
	c.gives(fmt.Sprintf("SELECT max(nextval('s')) FROM generate_series(1, %d)", values), fmt.Sprintln(values))
	if after, _ := w.logged(); after-before > values/32/4 {
		t.Errorf("%d log records for %d values", after-before, values)
	}
}

// TestCandidatesWriteNothing takes the first jobs while the participants have not heard of the commit of
// later ones. Those are candidates too, but no shard waits for a log write to find that out.
func TestCandidatesWriteNothing(t *testing.T) {
	w, c := newQueue(t, 20)
	c.must("SELECT count(*) FROM (SELECT FROM q FOR UPDATE NOWAIT) l; CREATE TABLE done ()")
	w.fault.mu.Lock()
	w.fault.text, w.fault.every = "COMMIT PREPARED", true
	w.fault.mu.Unlock()
	c.must("INSERT INTO q SELECT g, g, 0 FROM generate_series(21, 40) g")
	before := keysWritten(w)
	c.must("BEGIN")
	c.gives("SELECT id FROM q ORDER BY at LIMIT 20 FOR UPDATE SKIP LOCKED", lines(1, 20))
	if keys := keysWritten(w) - before; keys > 0 {
		t.Errorf("%d keys were written", keys)
	}
	c.gives("SELECT id FROM q ORDER BY at LIMIT 40 FOR UPDATE SKIP LOCKED", lines(1, 40))
}
