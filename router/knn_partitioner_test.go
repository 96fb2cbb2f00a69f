package router_test

import (
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/vectorpart"
)

// Making a partitioner takes work for each cell, so searches that alternate between tables must not repeat it.
func TestEachTableKeepsItsPartitioner(t *testing.T) {
	w := newWorld(t, 2)
	r := w.newRouter(1)
	c, tables := w.connect(r), []string{"a", "b"}
	for _, table := range tables {
		c.must("CREATE TABLE " + table + " (id int PRIMARY KEY, e vector(8)) WITH (helios.shard_key = 'e', helios.num_centroids = 4)")
		c.load(table, cloud(rand.New(rand.NewPCG(3, 1)), 200, 8), func(int) string { return "" })
		if err := r.Train(t.Context(), c.s.Info(), table, 0); err != nil {
			t.Fatal(err)
		}
	}
	made := map[*vectorpart.Partitioner]bool{}
	for range 10 {
		for rel := range r.Catalog().Relations() {
			if rel.Placement.State != catalog.Trained || rel.Hidden {
				continue
			}
			part, err := r.Partitioner(rel)
			if err != nil {
				t.Fatal(err)
			}
			made[part] = true
		}
	}
	// The last training's catalog or cluster map may arrive meanwhile.
	if n := len(made); n < len(tables) || n > 3*len(tables) {
		t.Errorf("%d partitioners for %d tables", n, len(tables))
	}
}
