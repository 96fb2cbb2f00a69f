package router_test

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/vectorpart"
)

// TestCoverageAcrossUpgrade stores coverages of version 7, as release 0.6.0 did. Routers calibrate a table by inner product
// once more, and leave others alone.
func TestCoverageAcrossUpgrade(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	c := w.connect(r)
	for _, metric := range []string{"l2", "ip"} {
		c.must("CREATE TABLE " + metric + " (id int PRIMARY KEY, e vector(8)) WITH (helios.shard_key = 'e', " +
			"helios.num_centroids = 6, helios.metric = '" + metric + "')")
		rows := cloud(rand.New(rand.NewPCG(3, 1)), 2000, 8)
		c.load(metric, rows, func(int) string { return "" })
		if err := r.Train(t.Context(), c.s.Info(), metric, 0); err != nil {
			t.Fatal(err)
		}
		c.must("ANALYZE " + metric)
		rel := c.table(metric).Clone()
		rel.Placement.Blob = withoutWeights(t, rel.Placement.Blob, rows)
		err := r.EditCatalog(t.Context(), func(edit *catalog.Edit) {
			if err := edit.ReplaceRelation(rel); err != nil {
				t.Fatal(err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	r = w.newRouter(2) // it has no partitioner of the cells as they were trained
	c = w.connect(r)
	c.must("SELECT count(*) FROM ip")
	type state struct{ generation, format uint32 }
	states := func() map[string]state {
		states := map[string]state{}
		for rel := range r.Catalog().Relations() {
			if p := rel.Placement; p.State == catalog.Trained && !rel.Hidden {
				states[rel.Name] = state{p.Generation, binary.LittleEndian.Uint32(p.Blob[4:])}
			}
		}
		return states
	}
	before := states()
	if before["l2"].format != 7 || before["ip"].format != 7 {
		t.Fatalf("before the upgrade: %+v", before)
	}
	keeper := r.NewCellKeeper()
	keeper.NoRest()
	keeper.TrainFrom(1000)
	for range 4 {
		if err := keeper.Tend(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if after := states(); after["l2"] != before["l2"] || after["ip"] != (state{before["ip"].generation + 1, 8}) {
		t.Errorf("%+v became %+v", before, after)
	}
}

// withoutWeights calibrates the cells of a blob again, for no particular shards.
func withoutWeights(t *testing.T, blob []byte, sample [][]float32) []byte {
	set, _, err := vectorpart.Decode(blob)
	if err != nil {
		t.Fatal(err)
	}
	coverage, err := vectorpart.Learn(set, sample, set.Generation)
	if err != nil {
		t.Fatal(err)
	}
	return vectorpart.Encode(set, coverage)
}
