package router_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestMoveInBatches empties cells of several batches, which resume within equal first key columns.
// Afterwards the global unique indexes lead to every row.
func TestMoveInBatches(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (a varchar(3), id int UNIQUE, e vector(2), PRIMARY KEY (a, id)) WITH (helios.strategy = 'vector')")
	c.must("INSERT INTO t SELECT g % 3, g, ARRAY[g % 7, g % 11]::real[]::vector FROM generate_series(1, 700) g")
	queries := "SELECT count(*), sum(id) FROM t"
	for id := 1; id <= 700; id += 23 {
		queries += fmt.Sprintf("; SELECT e FROM t WHERE id = %d; SELECT e FROM t WHERE a = '%d' AND id = %[1]d", id, id%3)
	}
	want := c.run(queries)
	for _, cells := range []int{2, 4} {
		if err := r.Train(t.Context(), c.s.Info(), "public.t", cells); err != nil {
			t.Fatal(err)
		}
		if got := c.run(queries); got != want {
			t.Errorf("with %d cells:\n%s\nwant:\n%s", cells, got, want)
		}
	}
}

// TestSearchWhileMovingTakesWholeShards holds that no index is searched for a few cells alone while
// these may be empty: it would visit all its rows to find none.
func TestSearchWhileMovingTakesWholeShards(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector')")
	c.must("CREATE INDEX ON t USING hnsw (e vector_l2_ops)")
	c.must("INSERT INTO t SELECT g, ARRAY[g % 20, g / 20]::real[]::vector FROM generate_series(1, 400) g")
	const search = "SELECT id FROM t ORDER BY e <-> '[3.1,3.2]' LIMIT 3"
	want := c.run(search)
	if err := r.BeginTraining(t.Context(), c.s.Info(), "public.t", 16); err != nil {
		t.Fatal(err)
	}
	if plan := c.run("EXPLAIN " + search); !strings.Contains(plan, "cells=32/32") {
		t.Error(plan)
	}
	if got := c.run(search); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// While a trained table gets new cells, its vectors are in the cells of two generations only. The
// cells from before the first training, which every shard has, must not widen a search.
func TestSearchWhileRetrainingKeepsRouting(t *testing.T) {
	w := newWorld(t, 4)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector')")
	c.must("CREATE INDEX ON t USING hnsw (e vector_l2_ops)")
	c.must("INSERT INTO t SELECT g, ARRAY[g % 8 * 100 + sin(g), cos(g * 7)]::real[]::vector FROM generate_series(1, 1200) g")
	c.must("INSERT INTO t VALUES (0, NULL)")
	const search = "SELECT id FROM t ORDER BY e <-> '[300,0]' LIMIT "
	want := c.run(search+"3") + c.run(search+"2000")
	if err := r.Train(t.Context(), c.s.Info(), "public.t", 8); err != nil {
		t.Fatal(err)
	}
	if err := r.BeginTraining(t.Context(), c.s.Info(), "public.t", 8); err != nil {
		t.Fatal(err)
	}
	if plan := c.run("EXPLAIN " + search + "3"); strings.Contains(plan, "shards=4/4") || !strings.Contains(plan, "being moved") {
		t.Error(plan)
	}
	if got := c.run(search+"3") + c.run(search+"2000"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestMoveKeepsRows retrains a table whose rows move within and between shards. They keep their values
// and write times, and every kind of index follows them.
func TestMoveKeepsRows(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE, tags int[], e vector(2)) WITH (helios.strategy = 'vector')")
	c.must("CREATE INDEX ON t (tags); CREATE INDEX ON t USING gin (tags); CREATE INDEX ON t USING hnsw (e vector_l2_ops) WHERE id % 4 > 0")
	for part := range 2 {
		c.must(fmt.Sprintf("INSERT INTO t SELECT g, -g, ARRAY[g %% 5], ARRAY[g %% 37, g / 37.0]::real[]::vector FROM generate_series(%d, 1200, 2) g", part))
	}
	c.must("ALTER TABLE t ADD later text DEFAULT 'x'")
	w.filled()
	const queries = "SELECT *, helios_written FROM t ORDER BY id; SELECT count(*) FROM t WHERE tags @> '{3}';" +
		"SELECT id FROM t WHERE u = -77; SELECT id FROM t WHERE id % 4 > 0 ORDER BY e <-> '[3,3]' LIMIT 1"
	want := c.must(queries)
	for _, cells := range []int{6, 10} {
		if err := r.Train(t.Context(), c.s.Info(), "public.t", cells); err != nil {
			t.Fatal(err)
		}
		if got := c.must(queries); got != want {
			t.Errorf("with %d cells:\n%.300s\nwant:\n%.300s", cells, got, want)
		}
		w.sound(r)
	}
}

// TestUpsertsSpanCells compares batches of upserts with the same ones on a table placed by hash. Rows in
// many cells take a few statements on each shard, and not one each.
func TestUpsertsSpanCells(t *testing.T) {
	w := newWorld(t, 2)
	w.counts = true
	r := w.newRouter(1)
	c := w.connect(r)
	const rows = "SELECT g, g + %d, ARRAY[g * %d %% 37, g %% 29]::real[]::vector FROM generate_series(%d, %d) g"
	for table, options := range map[string]string{"placed": "WITH (helios.strategy = 'vector')", "hashed": ""} {
		c.must("CREATE TABLE " + table + " (id int PRIMARY KEY, n int, e vector(2)) " + options)
		c.must("INSERT INTO " + table + " " + fmt.Sprintf(rows, 0, 1, 1, 1000) + "; ANALYZE " + table)
	}
	if err := r.Train(t.Context(), c.s.Info(), "public.placed", 24); err != nil {
		t.Fatal(err)
	}
	for _, batch := range []struct{ factor, from int }{{1, 1}, {5, 101}, {7, 901}} { // rows stay, move, and are new in part
		upsert := " " + fmt.Sprintf(rows, batch.from, batch.factor, batch.from, batch.from+199) +
			" ON CONFLICT (id) DO UPDATE SET n = excluded.n, e = excluded.e RETURNING *"
		got, spent := w.workOf(c, "INSERT INTO placed"+upsert)
		if want := c.must("INSERT INTO hashed" + upsert); got != want {
			t.Errorf("%+v returns\n%.200s\nwant\n%.200s", batch, got, want)
		}
		// Each row is looked up, locked and changed, and so is its key. Each statement adds one row.
		if most := int64(4*200 + 80); spent.sent > most {
			t.Errorf("%+v: the shards sent %d rows, want at most %d", batch, spent.sent, most)
		}
	}
	if got, want := c.must("SELECT * FROM placed ORDER BY id"), c.must("SELECT * FROM hashed ORDER BY id"); got != want {
		t.Error("the tables differ")
	}
	w.sound(r)
}

// TestChecksOfCalibrationRest counts the rows that the maintenance worker samples when the statistics of a
// trained table are renewed, during its rest and without one.
func TestChecksOfCalibrationRest(t *testing.T) {
	w := newWorld(t, 2)
	w.counts = true
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE t (id int PRIMARY KEY, e vector(2)) WITH (helios.strategy = 'vector', helios.num_centroids = 2)")
	c.must("INSERT INTO t SELECT g, ARRAY[g % 37, g / 37.0]::real[]::vector FROM generate_series(1, 600) g")
	if err := r.Train(t.Context(), c.s.Info(), "public.t", 0); err != nil {
		t.Fatal(err)
	}
	for _, rests := range []bool{true, false} {
		k := r.NewCellKeeper()
		if k.TrainFrom(100); rests {
			k.LongRest()
		} else {
			k.NoRest()
		}
		var sent int64
		for range 4 {
			c.must("UPDATE t SET e = e WHERE id % 3 = 0")
			c.must("ANALYZE t")
			before := w.rowsSent.Load()
			if err := k.Tend(t.Context()); err != nil {
				t.Fatal(err)
			}
			sent = w.rowsSent.Load() - before
		}
		if sampled := sent >= 600; sampled == rests {
			t.Errorf("resting is %v, and the last look read %d rows", rests, sent)
		}
	}
}
