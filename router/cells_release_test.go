package router_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/heliosdb/helios/types"
)

// logged returns the records and bytes that all shards have logged.
func (w *world) logged() (records, bytes uint64) {
	for _, n := range w.nodes {
		stats := n.now().shard.Stats().Log
		records, bytes = records+stats.Records, bytes+stats.Bytes
	}
	return records, bytes
}

// bytesOf returns the bytes that all shards log for a statement.
func (w *world) bytesOf(c *client, text string) uint64 {
	_, before := w.logged()
	c.must(text)
	_, after := w.logged()
	return after - before
}

// TestTruncateKeepsUnits: under every placement TRUNCATE logs nothing for each row, and leaves the
// cluster map as it is. Older snapshots keep their rows.
func TestTruncateKeepsUnits(t *testing.T) {
	const insert = "INSERT INTO t SELECT g, (ARRAY['de', 'fr', 'us'])[g %% 3 + 1], ARRAY[g, g %% 7]::vector FROM generate_series(1, %d) g"
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, reader, keeper := w.connect(r), w.connect(r), r.NewCellKeeper()
	keeper.Keep(0)
	for _, options := range placements {
		c.must("CREATE TABLE t (id int, country text, e vector(2), PRIMARY KEY (id, country)) WITH (" + options + ")")
		c.must(fmt.Sprintf(insert, 2000))
		if strings.Contains(options, "vector") {
			if err := r.Train(t.Context(), c.s.Info(), "t", 4); err != nil {
				t.Fatal(err)
			}
		}
		c.must("BEGIN; TRUNCATE t; ROLLBACK")
		reader.gives("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t", "2000\n")
		ownership := w.mapNow().Ownership
		if full, empty := w.bytesOf(c, "TRUNCATE t"), w.bytesOf(c, "TRUNCATE t"); full > empty+5000 || w.mapNow().Ownership != ownership {
			t.Errorf("%s: TRUNCATE logged %d bytes, and %d without rows; ownership version %d, was %d", options, full, empty, w.mapNow().Ownership, ownership)
		}
		reader.gives("SELECT count(*) FROM t; COMMIT", "2000\n")
		c.must("BEGIN; TRUNCATE t; " + fmt.Sprintf(insert, 500) + "; COMMIT")
		if err := keeper.Tend(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.gives("SELECT count(*), min(id) FROM (SELECT id FROM t ORDER BY e <-> '[0,0]' LIMIT 600) n", "500|1\n")
		c.gives(fmt.Sprintf(insert, 1), "ERROR 23505")
		c.must("DROP TABLE t")
		if err := keeper.Tend(t.Context()); err != nil || len(w.mapNow().CellSets) > 0 {
			t.Errorf("%s: %d tables have units after DROP: %v", options, len(w.mapNow().CellSets), err)
		}
	}
}

// TestNewKeyWritesRowsOnce: ADD PRIMARY KEY logs what a load of the keyed table logs, and no deletions.
func TestNewKeyWritesRowsOnce(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c, reader := w.connect(r), w.connect(r)
	c.must("CREATE TABLE t (id int, n int); CREATE INDEX ON t (n); CREATE TABLE keyed (id int PRIMARY KEY, n int); CREATE INDEX ON keyed (n)")
	c.must("INSERT INTO t SELECT nullif(g, 7), g FROM generate_series(1, 5000) g")
	c.gives("ALTER TABLE t ADD PRIMARY KEY (id)", `ERROR 23502: column "id" of relation "t" contains null values`)
	c.must("UPDATE t SET id = 8 WHERE n = 7")
	c.gives("ALTER TABLE t ADD PRIMARY KEY (id)", "ERROR 23505")
	c.must("UPDATE t SET id = 7 WHERE n = 7")
	reader.gives("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t", "5000\n")
	const writeTimes = 8 * 5000
	if load, rewrite := w.bytesOf(c, "INSERT INTO keyed SELECT * FROM t"), w.bytesOf(c, "ALTER TABLE t ADD PRIMARY KEY (id)"); rewrite > load*11/10+writeTimes {
		t.Errorf("ADD PRIMARY KEY logged %d bytes, a load %d", rewrite, load)
	}
	reader.gives("SELECT count(*) FROM t; COMMIT", "5000\n")
	c.gives("SELECT count(*), min(id) FROM t WHERE n BETWEEN 7 AND 9", "3|7\n")
}

// TestGlobalIndexProgress looks at the build of a global index while its first entries are sent.
func TestGlobalIndexProgress(t *testing.T) {
	w := newWorld(t, 3)
	c := w.connect(w.newRouter(1))
	c.must("CREATE TABLE t (id int PRIMARY KEY, k int); INSERT INTO t SELECT g, g FROM generate_series(1, 1000) g")
	seen := make(chan []types.Row, 1)
	w.fault.mu.Lock()
	w.fault.text, w.fault.passes, w.fault.then = "PGCOPY", true, func() { seen <- c.s.Info().IndexBuildRows() }
	w.fault.mu.Unlock()
	c.must("CREATE UNIQUE INDEX ON t (k)")
	rows := <-seen
	if len(rows) != 1 || rows[0][0].AsInt() != int64(c.pid) || !strings.Contains(rows[0][6].AsText(), "loading") || rows[0][12].AsInt() != 1000 {
		t.Errorf("during the build: %v", rows)
	}
	if rows := c.s.Info().IndexBuildRows(); len(rows) > 0 {
		t.Errorf("after the build: %v", rows)
	}
}
