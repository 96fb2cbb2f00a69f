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
