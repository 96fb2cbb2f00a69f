package router_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/heliosdb/helios/types"
)

// keysWritten counts the keys that all shards have written to their stores.
func keysWritten(w *world) (keys int64) {
	for _, n := range w.nodes {
		keys += n.now().shard.Stats().Store.KeysWritten
	}
	return keys
}

// TestLoadsWriteOnce counts the keys that each kind of load writes, in memory and spilled. When the client
// is answered, all are stored.
func TestLoadsWriteOnce(t *testing.T) {
	const rows = 15_000
	for _, spill := range []int64{0, 256 << 10} {
		w := newWorld(t, 3)
		for _, n := range w.nodes {
			w.spill = spill
			n.stop()
			n.start()
		}
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE heap (id int, n int); CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE)")
		var lines strings.Builder
		for i := range rows {
			fmt.Fprintf(&lines, "%d\t%d\n", i, -i)
		}
		c.copy = lines.String()
		for _, load := range []struct {
			text string
			keys int64 // of each row: itself, its entries, and its row in a global index
		}{
			{"COPY heap FROM STDIN", 1},
			{"INSERT INTO t SELECT * FROM heap", 4},
			{"ALTER TABLE heap ADD PRIMARY KEY (id)", 2},
			{"ALTER TABLE heap ADD UNIQUE (n)", 2},
		} {
			before := keysWritten(w)
			c.must(load.text)
			if keys := keysWritten(w) - before; keys < load.keys*rows || keys > load.keys*rows+rows/10 {
				t.Errorf("spill %d, %s: %d keys for %d rows", spill, load.text, keys, rows)
			}
		}
		c.gives("SELECT count(*) FROM t JOIN heap USING (id, n)", fmt.Sprintln(rows))
		c.expectCode("INSERT INTO t SELECT g, g - 99 FROM generate_series(-1000, -1) g", "23505")
		c.expectCode("INSERT INTO t SELECT g, least(-g, 999) FROM generate_series(-1000, -1) g", "23505")
	}
}

// TestStagedPartsWithoutRouter: participants that do not hear of a commit show its rows all the same, also
// after a restart, and keep its locks.
func TestStagedPartsWithoutRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows = 15_000
		w := newWorld(t, 3)
		c := w.connect(w.newRouter(1))
		c.must("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n); CREATE TABLE other (id int PRIMARY KEY)")
		c.must(fmt.Sprintf("INSERT INTO t SELECT generate_series(1, %d), 0", rows))
		restart := func() {
			for _, n := range w.nodes {
				n.stop()
				n.start()
			}
			c = w.connect(w.newRouter(2))
		}
		c.must("BEGIN; UPDATE t SET n = 1; PREPARE TRANSACTION 'undone'")
		restart()
		c.gives("SELECT count(*), sum(n) FROM t", fmt.Sprint(rows, "|0\n"))
		c.expectCode("SELECT FROM t WHERE id = 7 FOR UPDATE NOWAIT", "55P03")
		c.must("ROLLBACK PREPARED 'undone'")

		w.fault.mu.Lock()
		w.fault.text, w.fault.every = "COMMIT PREPARED", true
		w.fault.mu.Unlock()
		before := keysWritten(w)
		c.must("UPDATE t SET n = 2")
		c.gives("SELECT count(*) FROM other", "0\n")
		if keys := keysWritten(w) - before; keys > 2*rows { // of the row and two entries, on one shard of three
			t.Errorf("%d keys are written after a read of another table", keys)
		}
		c.gives("SELECT count(*) FROM t WHERE n = 2", fmt.Sprintln(rows))
		c.gives("SELECT sum(n) FROM t WHERE id BETWEEN 1 AND 10", "20\n")
		c.gives("SELECT sum(n + id - id) FROM t", fmt.Sprintln(2*rows))
	})
}

// TestStagedPartsShareOneLookup: a scan over many undecided parts asks once on each shard.
func TestStagedPartsShareOneLookup(t *testing.T) {
	w := newWorld(t, 3)
	w.spill = 4 << 10
	for _, n := range w.nodes {
		n.stop()
		n.start()
	}
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY)")
	c.must("BEGIN; INSERT INTO t SELECT generate_series(1, 3000); PREPARE TRANSACTION 'p'")
	before := w.outcomes.Load()
	c.gives("SELECT count(*) FROM t", "0\n")
	if asked := w.outcomes.Load() - before; asked == 0 || asked > 2 {
		t.Errorf("%d lookups", asked)
	}
}

// TestLoadRoundTrips: a load sends each shard nearly a full COPY in one round trip. An error names the
// rows that were sent with the bad one.
func TestLoadRoundTrips(t *testing.T) {
	const rows = 25_000
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int PRIMARY KEY)")
	c.copy = lines(1, rows)
	for _, load := range []string{"COPY t FROM STDIN", fmt.Sprintf("INSERT INTO u SELECT generate_series(1, %d)", rows)} {
		before := c.r.Stats().RoundTrips
		c.must(load)
		if trips := c.r.Stats().RoundTrips - before; trips > rows/2000+3 {
			t.Errorf("%s: %d round trips", load, trips)
		}
	}
	c.gives("SELECT count(*) FROM t JOIN u USING (id)", fmt.Sprintln(rows))
	c.copy = lines(-2600, 1) + lines(rows+1, rows+9000)
	err := c.s.SimpleQuery(t.Context(), "COPY t FROM STDIN", c)
	if e := types.AsError(err); e.Code != "23505" || e.Where != "COPY t, one of rows 2561 to 5120" {
		t.Errorf("%v in %q", err, e.Where)
	}
}
