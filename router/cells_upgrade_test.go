package router_test

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/protocol"
	"github.com/heliosdb/helios/internal/sql/catalog"
)

// TestCoverageAcrossUpgrade: during an upgrade, routers write the coverage that release 0.6.0 reads. Afterwards they calibrate a
// table by inner product once more, and leave others alone.
func TestCoverageAcrossUpgrade(t *testing.T) {
	w := newWorld(t, 3)
	r := w.newRouter(1)
	var version atomic.Int64
	version.Store(int64(protocol.Oldest))
	r.FollowProtocol(func() protocol.Version { return protocol.Version(version.Load()) })
	c, keeper := w.connect(r), r.NewCellKeeper()
	keeper.NoRest()
	keeper.TrainFrom(1000)
	for _, metric := range []string{"l2", "ip"} {
		c.must("CREATE TABLE " + metric + " (id int PRIMARY KEY, e vector(8)) WITH (helios.shard_key = 'e', " +
			"helios.num_centroids = 6, helios.metric = '" + metric + "')")
		c.load(metric, cloud(rand.New(rand.NewPCG(3, 1)), 2000, 8), func(int) string { return "" })
		if err := r.Train(t.Context(), c.s.Info(), metric, 0); err != nil {
			t.Fatal(err)
		}
		c.must("ANALYZE " + metric)
	}
	type state struct{ generation, format uint32 }
	tend := func() map[string]state {
		for range 4 {
			if err := keeper.Tend(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		states := map[string]state{}
		for rel := range r.Catalog().Relations() {
			if p := rel.Placement; p.State == catalog.Trained && !rel.Hidden {
				states[rel.Name] = state{p.Generation, binary.LittleEndian.Uint32(p.Blob[4:])}
			}
		}
		return states
	}
	before := tend()
	if before["l2"].format != 7 || before["ip"].format != 7 {
		t.Fatalf("at protocol %d: %+v", protocol.Oldest, before)
	}
	version.Store(int64(protocol.Newest))
	if after := tend(); after["l2"] != before["l2"] || after["ip"] != (state{before["ip"].generation + 1, 8}) {
		t.Errorf("%+v became %+v", before, after)
	}
}
