package shard

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestOrderIsRetried fails the writes of an order's spill, and then its reads. Searches stay right, the order
// frees its file, and no search has it built again before vecstore.orderRetry has passed.
func TestOrderIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failing atomic.Pointer[errorfs.OpKind]
		var failures atomic.Int64
		db := openWithCache(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if kind := failing.Load(); kind == nil || op.Kind != *kind || !strings.Contains(op.Path, ordersDir) {
				return nil
			}
			failures.Add(1)
			return errorfs.ErrInjected
		})))
		defer closeShard(t, db.Shard)
		s := db.session()
		s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 3000) g")
		s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
		db.ready("near")
		// ordersAfter searches, waits, and returns the orders.
		ordersAfter := func(wait time.Duration) string {
			for range 10 {
				s.same("SELECT id FROM v WHERE tenant = 3 ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 5")
			}
			time.Sleep(wait)
			return db.VectorIndexes()[0].OrderedBy
		}
		for _, kind := range []errorfs.OpKind{errorfs.OpFileWriteAt, errorfs.OpFileReadAt} {
			failing.Store(&kind)
			if got := ordersAfter(50 * time.Second); got != "" || failures.Swap(0) == 0 || len(db.orderFiles()) > 0 {
				t.Fatalf("while %v fails: orders %q, files %v", kind, got, db.orderFiles())
			}
			failing.Store(nil)
			if got := ordersAfter(15 * time.Second); got != "" {
				t.Fatalf("searches within a minute of the failure have built %q", got)
			}
			if got := ordersAfter(2 * time.Second); got != "v_tenant_idx" {
				t.Fatalf("searches after that minute have built %q", got)
			}
		}
	})
}

// TestOrderWarmsAfterRestart searches only by tenant after a restart. Those searches load no stored list, and yet
// come to find their rows in the cache.
func TestOrderWarmsAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		db := openWithCache(t, fs)
		s := db.session()
		s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 2000) g")
		s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
		db.ready("near")
		awaitStored(t, db.Shard, 1)
		time.Sleep(10 * time.Second)
		closeShard(t, db.Shard)
		db = openSQL(t, fs)
		defer closeShard(t, db.Shard)
		const search = "SELECT id FROM v WHERE tenant = 3 ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 5"
		s = db.session()
		s.awaitOrdered(search)
		time.Sleep(10 * time.Second)
		if plan := s.awaitOrdered(search); !strings.Contains(plan, "rows read=0") {
			t.Error(plan)
		}
	})
}

// TestOrderOnLowDisk builds an order while the disk is low, unless its sort needs a file.
func TestOrderOnLowDisk(t *testing.T) {
	for sortBytes, want := range map[int64]string{32 << 20: "v_tenant_idx", 256 << 10: ""} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewMem()
			disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 700 << 20, TotalBytes: 10 << 30})
			db := sqlOn(t, openSlots(t, disk, testSlots, func(o *Options) { o.TxSpillBytes = sortBytes }))
			defer closeShard(t, db.Shard)
			s := db.session()
			s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(1, 4200) g")
			s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
			db.ready("near")
			for range 10 {
				s.same("SELECT id FROM v WHERE tenant = 3 ORDER BY e <-> '[1,1,1,1,1,1,1,1]' LIMIT 5")
			}
			time.Sleep(2 * time.Second)
			if got := db.VectorIndexes()[0].OrderedBy; got != want || len(db.tempFiles()) > 0 {
				t.Errorf("with %d bytes to sort in: orders %q, want %q; files %v", sortBytes, got, want, db.tempFiles())
			}
		})
	}
}
