package router_test

import (
	"math"
	"testing"
	"time"

	"github.com/heliosdb/helios/router"
)

// awaitResolved waits until the participants of acknowledged commits have resolved them.
func (w *world) awaitResolved() {
	w.t.Helper()
	for _, s := range w.mapNow().Shards {
		c, limit := w.connectShard(s.ID), time.Now().Add(time.Minute)
		for c.must("SELECT count(*) FROM pg_prepared_xacts") != "0\n" {
			if time.Now().After(limit) {
				w.t.Fatalf("shard %d still has a prepared transaction", s.ID)
			}
			time.Sleep(time.Millisecond)
		}
	}
}

// recount has every shard count its cells' rows.
func (w *world) recount() {
	w.t.Helper()
	w.awaitResolved() // the count skips intents
	for _, s := range w.mapNow().Shards {
		w.node(s.ID).now().shard.Collect()
	}
}

// TestCellStats: rows are counted by the shards, searches where they are routed.
func TestCellStats(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key='e', helios.num_centroids=6)")
	c.must("INSERT INTO v SELECT g, ARRAY[g % 6 * 100 + g % 7, g % 5]::vector FROM generate_series(1, 600) g")
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	stats := func() (rows, bytes, queries int64, cells []router.CellStats) {
		t.Helper()
		w.recount()
		all, err := r.CellStats(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range all {
			if !x.Counted {
				t.Error("a shard has not counted a cell of its own")
			}
			if rows, bytes, queries = rows+x.Rows, bytes+x.Bytes, queries+x.Queries; x.Centroid != nil {
				cells = append(cells, x)
			}
		}
		return rows, bytes, queries, cells
	}
	rows, bytes, queries, cells := stats()
	if rows != 600 || bytes < 600*10 || queries != 0 || len(cells) != 6 {
		t.Errorf("%d rows of %d bytes in %d trained cells, %d searches; want 600 in 6, and none", rows, bytes, len(cells), queries)
	}
	for _, x := range cells {
		if x.Rows != 100 || x.Radius == 0 || x.Radius > math.Hypot(7, 5) {
			t.Errorf("a cell with %d rows and radius %v, want 100 near one another", x.Rows, x.Radius)
		}
	}

	c.must("DELETE FROM v WHERE id <= 50")
	c.must("EXPLAIN SELECT id FROM v ORDER BY e <-> '[200,2]' LIMIT 1") // asks nobody
	c.must("SET helios.vector_exact = on")
	c.must("SELECT id FROM v ORDER BY e <-> '[200,2]' LIMIT 1")
	c.must("SELECT x, near.id FROM (VALUES (0), (100)) q(x), LATERAL (SELECT id FROM v ORDER BY e <-> ARRAY[x, 2]::vector LIMIT 1) near")
	if rows, _, queries, _ := stats(); rows != 550 || queries != 3*6 {
		t.Errorf("%d rows, cells were asked %d times; want 550 and each by 3 searches", rows, queries)
	}
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	if rows, _, _, _ := stats(); rows != 550 {
		t.Errorf("%d rows after they have moved to new cells, want 550", rows)
	}
}

// TestTrainPlacedAnew trains a table that had several generations of cells for another metric.
func TestTrainPlacedAnew(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(2)) WITH (helios.shard_key='e', helios.num_centroids=2)")
	for _, before := range []string{
		"INSERT INTO v SELECT g, ARRAY[g, g % 5]::vector FROM generate_series(1, 20) g", "SELECT 1", "ALTER TABLE v SET (helios.metric = cosine)",
	} {
		c.must(before)
		if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
			t.Fatalf("after %s: %v", before, err)
		}
	}
}
