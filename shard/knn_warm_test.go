package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// TestStandbyWarmsDuringBackfill gives a standby an index that is not ready yet. It caches the rows' fine
// codes if the vectors will exceed its cache, and otherwise waits for the end of the backfill.
func TestStandbyWarmsDuringBackfill(t *testing.T) {
	const rows, fineBytes = 2000, 128 / 2
	inMemory := func(o *Options) { o.StoredLists = func() bool { return false } }
	synctest.Test(t, func(t *testing.T) {
		primary := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, inMemory))
		defer closeShard(t, primary.Shard)
		s, writer := primary.session(), primary.session()
		s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(128))")
		s.run("INSERT INTO v SELECT i, ARRAY(SELECT sin((i * 128 + d) ^ 2) FROM generate_series(1, 128) d)::vector FROM generate_series(1, 2000) i")
		s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
		ix := primary.ready("near")
		time.Sleep(5 * time.Second) // until maintenance has logged its last state

		writer.run("BEGIN; DELETE FROM v WHERE id = 1") // the next backfill waits for it
		defer writer.run("ROLLBACK")
		state := ix.View().State()
		state.Ready = false
		table, err := primary.table(t.Context(), primary.Catalog(), primary.Catalog().VectorIndexed()[0])
		if err == nil {
			ops := []vecindex.Op{{Key: vecindex.StateKey(), Value: state.Append(nil)}}
			err = vectorHost{primary.Shard}.LogOps(t.Context(), table.Table, table.Vectors[0], ops, primary.Visible())
		}
		if err != nil {
			t.Fatal(err)
		}

		stored := exported(t, primary.Shard)
		cached := func(limit int64) int64 {
			standby := openStandby(t, syncedRoot(t), inMemory, func(o *Options) { o.VectorCacheBytes = limit })
			defer closeShard(t, standby)
			if err := standby.Import(t.Context(), stored.at, stored.all); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second)
			if all := standby.VectorIndexes(); len(all) != 1 || all[0].Ready || all[0].Rows != rows {
				t.Fatalf("the standby has %+v", all)
			}
			return standby.vectors.Cache.Used()
		}
		if more := cached(900<<10) - cached(64<<20); more < rows*fineBytes || more > 2*rows*fineBytes {
			t.Errorf("a small cache holds %d bytes more than a large one, want the %d of the fine codes", more, rows*fineBytes)
		}
	})
}
