package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/wal"
)

// TestStandbyWaitsForStagedParts: a standby that has a decision, but not yet the RESOLVE records, shows
// all rows of the transaction when they come. It answers for other tables at once.
func TestStandbyWaitsForStagedParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := openSpilling(t, syncedRoot(t))
		defer closeShard(t, p.Shard)
		p.session().run("CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE other (id int)")
		p.session().run("INSERT INTO t SELECT generate_series(1, 1000)")
		st, err := Open(Options{
			ID: 1, Slots: testSlots, FS: syncedRoot(t), Dir: "data", SegmentBytes: 4 << 20, CacheBytes: 1 << 20,
			Wall: func() int64 { return time.Now().UnixMilli() }, OnFlush: func(wal.LSN) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer closeShard(t, st)
		var decided, end wal.LSN
		staged := 0
		err = p.eachRecord(t.Context(), 0, p.Applied(), func(rec wal.Record, raw []byte) error {
			if end = rec.End(); rec.Type == wal.TypeDecision {
				decided = end
			}
			if x, err := record.Decode(rec); err == nil && x.Batch != nil && x.Batch.Staged() {
				staged++
			}
			return st.Log().AppendRaw(rec.LSN, raw)
		})
		if err != nil || staged < 2 || st.Log().WaitFlushed(t.Context(), end) != nil {
			t.Fatalf("%d staged parts: %v", staged, err)
		}
		st.Advance(decided)
		synctest.Wait()
		standby, done := sqlOn(t, st), make(chan struct{})
		go func() {
			defer close(done)
			standby.session().expect("SELECT count(*) FROM t", "1000")
		}()
		synctest.Wait()
		standby.session().expect("SELECT count(*) FROM other", "0")
		st.Advance(end)
		<-done
	})
}

func TestWhatIsStaged(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	s.session().run(`CREATE TABLE plain (v vector(3)); CREATE TABLE large (v vector(300));
		CREATE TABLE indexed (v vector(3)); CREATE INDEX ON indexed USING hnsw (v vector_l2_ops)`)
	for rel := range s.Catalog().Relations() {
		if rel.Name != "plain" && rel.Name != "large" && rel.Name != "indexed" {
			continue
		}
		var part storage.Batch
		part.Put(tablecodec.UnitPrefix(rel.StorageID(), 0), nil)
		if got := newPartPacker(s.Catalog()).canPack(&part); got != (rel.Name == "plain") {
			t.Errorf("%s is staged: %t", rel.Name, got)
		}
	}
}
