package router_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/heliosdb/helios/centroids"
	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/router"
	"github.com/heliosdb/helios/vectorpart"
)

// TestRowsNearestCentroid computes for each of 1,000 rows of 768 numbers which of 16 centroids is
// nearest: the row is on the shard that has this centroid's cell, and on no other. S30, S31.
func TestRowsNearestCentroid(t *testing.T) {
	const rows, dims = 1000, 768
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	c.must(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(%d)) WITH (helios.shard_key = 'e', helios.num_centroids = 16)", dims))
	data := cloud(rand.New(rand.NewPCG(3, 1)), rows, dims)
	c.load("v", data[:rows/2], func(int) string { return "" })
	if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
		t.Fatal(err)
	}
	for i := rows / 2; i < rows; i += 50 { // some are moved to their cells, others inserted there
		var values []string
		for j := i; j < i+50; j++ {
			values = append(values, fmt.Sprintf("(%d, '%s')", j, literal(data[j])))
		}
		c.must("INSERT INTO v VALUES " + strings.Join(values, ", "))
	}
	rel, set := trainedTable(t, r, "v")
	owners := w.mapNow().CellSets[rel.Space()]
	if len(set.Cells) != 16 || len(owners.Cells) != 16+placement.UntrainedCells {
		t.Errorf("%d centroids, %d cells on the map", len(set.Cells), len(owners.Cells))
	}
	at := map[string][]string{} // shards by row
	for _, s := range w.mapNow().Shards {
		for id := range strings.FieldsSeq(w.connectShard(s.ID).must("SELECT id FROM v")) {
			at[id] = append(at[id], fmt.Sprint(s.ID))
		}
	}
	for i, v := range data {
		best, least := uint32(0), math.Inf(1)
		for _, cell := range set.Cells {
			d := 0.0
			for j, x := range cell.Centroid {
				d += (float64(x) - float64(v[j])) * (float64(x) - float64(v[j]))
			}
			if d < least {
				best, least = cell.ID, d
			}
		}
		owner, _ := owners.Owner(best)
		if got, want := strings.Join(at[fmt.Sprint(i)], " "), fmt.Sprint(owner.Shard); got != want {
			t.Errorf("row %d is on shard %q, its centroid on %s", i, got, want)
		}
	}
	if out := c.run("INSERT INTO v VALUES (5000, '[1,2,3]')"); !strings.HasPrefix(out, "ERROR 22000") {
		t.Errorf("a vector of 3 dimensions: %s", out)
	}
}

// TestReturningSlot: UPDATE says where a row is now, whether the router moves it or its shard.
func TestReturningSlot(t *testing.T) {
	for shards, options := range map[int]string{1: "helios.shard_key = 'id'", 2: "helios.shard_key = 'e', helios.num_centroids = 2"} {
		w := newWorld(t, shards)
		r := w.newRouter(1)
		c := w.connect(r)
		c.must("CREATE TABLE v (id int PRIMARY KEY, e vector(1)) WITH (" + options + ")")
		c.must("INSERT INTO v VALUES (1, '[0]'), (2, '[1]'), (3, '[100]'), (4, '[101]')")
		if shards > 1 {
			if err := r.Train(t.Context(), c.s.Info(), "v", 0); err != nil {
				t.Fatal(err)
			}
		}
		before := c.must("SELECT helios_slot FROM v WHERE id = 1")
		got := c.must("UPDATE v SET id = 9, e = '[102]' WHERE id = 1 RETURNING helios_slot")
		if want := c.must("SELECT helios_slot FROM v WHERE id = 9"); !strings.HasPrefix(got, want) || want == before {
			t.Errorf("%s: the row went from %q to %q, UPDATE says %q", options, before, want, got)
		}
	}
}

// trainedTable gives a table that is placed by vector, and its centroids.
func trainedTable(t *testing.T, r *router.Router, name string) (*catalog.Relation, *centroids.Set) {
	t.Helper()
	rel, err := r.Catalog().Resolve([]string{"public"}, []string{name})
	if err != nil {
		t.Fatal(err)
	}
	set, _, err := vectorpart.Decode(rel.Placement.Blob)
	if err != nil {
		t.Fatal(err)
	}
	return rel, set
}
