package router_test

import (
	"strings"
	"testing"
)

// TestUndeclaredDimensions places a table like LangChain's, whose collections have vectors of
// different lengths, and trains it again after the most common length has changed.
func TestUndeclaredDimensions(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, model int, e vector) WITH (helios.shard_key = 'e')")
	c.must("INSERT INTO v SELECT g, 3, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector FROM generate_series(1, 600) g")
	c.must("INSERT INTO v SELECT g, 2, ARRAY[g, g % 7]::vector FROM generate_series(1001, 1100) g; INSERT INTO v VALUES (0, 0, NULL)")
	check := func(trained string) {
		t.Helper()
		if err := r.Train(t.Context(), c.s.Info(), "v", 8); err != nil {
			t.Fatal(err)
		}
		if got := c.must("SELECT string_agg(DISTINCT model::text, ' ') FROM v WHERE helios_slot >= 16"); !strings.HasPrefix(got, trained+"\n") {
			t.Errorf("the trained cells hold the models %s, want %s", got, trained)
		}
		for query, want := range map[string]string{
			"SELECT id FROM v WHERE model = 3 ORDER BY e <-> (SELECT e FROM v WHERE id = 77) LIMIT 1": "77\n",
			"SELECT id FROM v WHERE model = 2 ORDER BY e <-> '[1050,0]' LIMIT 1":                      "1050\n",
		} {
			if got := c.must(query); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s, want %s", query, got, want)
			}
		}
		w.sound(r)
	}
	check("3")
	c.must("INSERT INTO v SELECT g, 2, ARRAY[g, g % 7]::vector FROM generate_series(1101, 2000) g")
	c.must("UPDATE v SET e = '[5,5]', model = 2 WHERE id = 1")
	check("2")
}

// TestMetricOfIndex checks that a table is placed for the operator of its index, in either order.
func TestMetricOfIndex(t *testing.T) {
	const place, index = "ALTER TABLE v SET (helios.strategy = 'vector')", "CREATE INDEX ON v USING hnsw (e vector_cosine_ops)"
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	for _, steps := range [][2]string{{place, index}, {index, place}} {
		c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3))")
		c.must("INSERT INTO v SELECT g, ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector FROM generate_series(1, 600) g")
		c.must(steps[0])
		c.must(steps[1])
		if err := r.Train(t.Context(), c.s.Info(), "v", 8); err != nil {
			t.Fatal(err)
		}
		if plan := c.must("EXPLAIN SELECT id FROM v ORDER BY e <=> '[1,2,3]' LIMIT 1"); !strings.Contains(plan, "enough for the recall target") {
			t.Errorf("after %v:\n%s", steps, plan)
		}
		c.must("DROP TABLE v")
	}
}

// TestChangeOfModel retypes, replaces and drops the column that places a trained table.
func TestChangeOfModel(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, name text UNIQUE, e vector(2)) WITH (helios.shard_key = 'e', helios.metric = 'l2')")
	c.must("INSERT INTO v SELECT g, 'n' || g, ARRAY[g, g % 7]::vector FROM generate_series(1, 300) g")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	for _, step := range []struct{ change, query string }{
		{"", "e <-> '[20,6]'"},
		{"ALTER TABLE v ALTER e TYPE vector(3) USING NULL; UPDATE v SET e = ARRAY[1, 1, id]::vector", "e <-> '[1,1,20.2]'"},
		{"ALTER TABLE v ALTER e TYPE vector(4) USING e || '[0]'", "e <-> '[1,1,20.2,0]'"},
		{"DROP INDEX v_e_idx; ALTER TABLE v ALTER e TYPE halfvec(4)", "e <-> '[1,1,20.2,0]'"},
		{"ALTER TABLE v ADD f vector(1); UPDATE v SET f = ARRAY[id]::vector; ALTER TABLE v DROP e, ADD g int; ALTER TABLE v SET (helios.shard_key = 'f')", "f <-> '[20]'"},
	} {
		c.must(step.change)
		for range 2 { // before and after training
			got := c.must("SELECT (SELECT id FROM v ORDER BY " + step.query + " LIMIT 1), (SELECT name FROM v WHERE id = 7), (SELECT id FROM v WHERE name = 'n9'), count(*) FROM v")
			if want := "20 | n7 | 9 | 300\n"; !strings.HasPrefix(got, want) {
				t.Errorf("after %s: %s, want %s", step.change, got, want)
			}
			w.sound(r)
			if err := r.Train(t.Context(), c.s.Info(), "v", 8); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := c.run("ALTER TABLE v ALTER f TYPE text"); !strings.Contains(got, "22023") {
		t.Errorf("placing by text: %s", got)
	}
}

// TestWideVectors indexes and places vectors of the greatest length.
func TestWideVectors(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(16000)) WITH (helios.shard_key = 'e')")
	c.must("INSERT INTO v SELECT g, array_fill(g, ARRAY[16000])::vector FROM generate_series(1, 120) g")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	if err := r.Train(t.Context(), c.s.Info(), "v", 4); err != nil {
		t.Fatal(err)
	}
	w.filled()
	const search = "SELECT id FROM v ORDER BY e <-> array_fill(70, ARRAY[16000])::vector LIMIT 1"
	if got := c.must(search); !strings.HasPrefix(got, "70\n") {
		t.Errorf("found %s", got)
	}
	if plan := c.must("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "Vector Index v_e_idx") || !strings.Contains(plan, "cells=") {
		t.Errorf("the search uses no index or no cells:\n%.2000s", plan)
	}
}
