package shard

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/shard/vecstore"
	"github.com/heliosdb/helios/sql/catalog"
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
	if done := b.Done.Load(); done > dropped+2*vecstore.BackfillBatch {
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
