package shard

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/vector/vecstore"
)

// eventually waits until something is so, for much longer than it takes.
func eventually(t *testing.T, what string, so func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !so(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("in vain waited for " + what)
		}
	}
}

// TestUpkeepBesideBuild holds that an index which waits for a writer to be filled holds up neither the
// upkeep of others nor their filling.
func TestUpkeepBesideBuild(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, idle := db.session(), db.session()
	s.run("CREATE TABLE a (id int PRIMARY KEY, e vector(2)); CREATE TABLE b (id int PRIMARY KEY, e vector(2)); CREATE TABLE c (id int PRIMARY KEY, e vector(2))")
	s.run("CREATE INDEX near_b ON b USING hnsw (e vector_l2_ops)")
	ix := db.ready("near_b")
	idle.run("BEGIN; INSERT INTO a VALUES (1, '[1,1]')")
	s.run("CREATE INDEX near_a ON a USING hnsw (e vector_l2_ops)")
	eventually(t, "the index to wait", func() bool { return len(db.Buildings()) == 1 && db.Buildings()[0].Lockers.Load() == 1 })
	s.run("INSERT INTO b SELECT g, ARRAY[g % 71, g % 73]::vector FROM generate_series(1, 3000) g")
	eventually(t, "lists for another table", func() bool { return ix.View().Lists() > 0 })
	s.run("CREATE INDEX near_c ON c USING hnsw (e vector_l2_ops)")
	db.ready("near_c")
	idle.run("COMMIT")
	db.ready("near_a")
	s.same("SELECT id FROM a ORDER BY e <-> '[3,3]' LIMIT 1")
	db.sound()
}

// TestDropWhileBuilt holds that nothing is left of an index that was dropped while it was being filled,
// and that the filling ends.
func TestDropWhileBuilt(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, ARRAY[g % 71, g % 73]::vector FROM generate_series(1, 60000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	eventually(t, "the first entries", func() bool { return len(db.Buildings()) == 1 && db.Buildings()[0].Done.Load() > 0 })
	b := db.Buildings()[0]
	s.run("DROP INDEX near")
	dropped := b.Done.Load()
	eventually(t, "the end of the filling", func() bool { return len(db.Buildings()) == 0 })
	if done := b.Done.Load(); done > dropped+2*int64(vecstore.BackfillBatch) {
		t.Errorf("%d entries are written after the drop", done-dropped)
	}
	sn := db.store().Snapshot(db.Visible(), nil)
	defer sn.Close()
	prefix := tablecodec.IndexPrefix(catalog.StorageID(b.Index))
	it := sn.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
	defer it.Close()
	left := 0
	for it.Next() {
		left++
	}
	if left > 0 {
		t.Errorf("%d entries are left", left)
	}
}

// TestBackfillResumes crashes a shard in the middle of a backfill. The next start logs entries only for the rest of the
// table, and rows that were written meanwhile are in the index too.
func TestBackfillResumes(t *testing.T) {
	rows := 30 * vecstore.BackfillBatch
	var building atomic.Pointer[Building]
	fs, crash := syncedRoot(t), make(chan *vfs.MemFS, 1)
	db := openSQL(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if b := building.Load(); b != nil && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && b.Done.Load() > int64(rows)*2/3 && building.CompareAndSwap(b, nil) {
			crash <- crashed(fs)
		}
		return nil
	})))
	s, writer := db.session(), db.session()
	s.run(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, e vector(8)); INSERT INTO v SELECT g, %s FROM generate_series(1, %d) g", scattered, rows))
	writer.run("BEGIN; DELETE FROM v WHERE id = 1")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	eventually(t, "the backfill", func() bool { return len(db.Buildings()) == 1 })
	building.Store(db.Buildings()[0])
	began := db.Log().End()
	writer.run("COMMIT")
	db.ready("near")
	whole := db.Log().End() - began
	closeShard(t, db.Shard)

	db = openSQL(t, <-crash)
	defer closeShard(t, db.Shard)
	began, s = db.Log().End(), db.session()
	s.run("UPDATE v SET e = e + e WHERE id % 500 = 0")
	if got := db.ready("near").View().Rows(); got != rows-1 || db.Log().End()-began > whole*6/10 {
		t.Errorf("the index has %d rows after %d bytes of log, where a whole backfill takes %d", got, db.Log().End()-began, whole)
	}
	db.sound()
	s.same("SELECT id FROM v" + strings.ReplaceAll(nearOnes, "<=>", "<->"))
	eventually(t, "the end of the backfill", func() bool { return len(db.Buildings()) == 0 })
	sn := db.store().Snapshot(db.Visible(), nil)
	defer sn.Close()
	it := sn.Scan([]byte("B"), []byte("C"), false)
	defer it.Close()
	if it.Next() {
		t.Errorf("the position %x is left", it.Version().Key)
	}
}

// TestMaintenanceDuringApply checks that an index is trained even if the maintenance worker first
// sees a commit while the applier has passed it to the index but not yet to the store.
func TestMaintenanceDuringApply(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		for ctx.Err() == nil {
			db.vectors.Wake()
			runtime.Gosched()
		}
	}()
	s := db.session()
	for range 5 {
		s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
		db.ready("near")
		s.run("INSERT INTO v SELECT g, ARRAY[g % 71, g % 73]::vector FROM generate_series(1, 3000) g")
		eventually(t, "lists", func() bool { return db.ready("near").View().Lists() > 0 })
		s.run("DROP TABLE v")
	}
}
