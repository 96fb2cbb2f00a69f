package router_test

import (
	"fmt"
	"testing"
)

// TestOwnNeighbour holds that every row of an indexed table is its own nearest neighbour after its
// cells were split, and after they were merged.
func TestOwnNeighbour(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(3)) WITH (helios.shard_key = 'e')")
	c.must("CREATE INDEX ON v USING hnsw (e vector_l2_ops)")
	c.must("SET helios.recall_target = 0.9999") // so that no row is missed by chance
	k := r.NewCellKeeper()
	k.TrainFrom(1000)
	k.NoRest()
	after := func(change string) (cells int) {
		t.Helper()
		c.must(change + "; ANALYZE v")
		for range 2 {
			if err := k.Tend(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		const own = "SELECT count(*) FROM v q, LATERAL (SELECT id FROM v ORDER BY v.e <-> q.e LIMIT 1) n WHERE n.id = q.id"
		if got, want := c.must(own), c.must("SELECT count(*) FROM v"); got != want {
			t.Errorf("after %s: of %s rows %s are their own neighbour", change, want, got)
		}
		w.sound(r)
		_, set := trainedTable(t, r, "v")
		return len(set.Cells)
	}
	const insert = "INSERT INTO v SELECT g, ARRAY[g * 7919 %% 1009 + %d, g * 6101 %% 997, g * 5381 %% 991]::vector FROM generate_series(%d, %d) g"
	trained := after(fmt.Sprintf(insert, 0, 1, 1000))
	split := after(fmt.Sprintf(insert, 1500, 1001, 2500))
	merged := after("DELETE FROM v WHERE (e::real[])[1] BETWEEN 300 AND 1009")
	if split <= trained || merged >= split {
		t.Errorf("%d cells, %d when they were to be split, %d when they were to be merged", trained, split, merged)
	}
}
