package shard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/vector/vecindex"
)

// TestLateIndexStep deletes a row that a maintenance step has read. The step is logged minutes later, or
// commits minutes later, as when the standby is away. Neither may revive the row's entry.
func TestLateIndexStep(t *testing.T) {
	t.Run("logged late", func(t *testing.T) { checkLateIndexStep(t, false) })
	t.Run("committed late", func(t *testing.T) { checkLateIndexStep(t, true) })
	t.Run("collected at once", func(t *testing.T) { // as a deletion may be that a move brings
		db := sqlOn(t, openSlots(t, vfs.NewMem(), 0))
		logStep := planThenDelete(t, db)
		_, err := db.store().Collect(t.Context(), db.Visible())
		if err = errors.Join(err, logStep()); err != nil {
			t.Fatal(err)
		}
		db.sound()
	})
}

// planThenDelete plans a step that rewrites the entry of a row, and then deletes that row.
func planThenDelete(t *testing.T, db *sqlShard) (logStep func() error) {
	s, ctx := db.Shard, t.Context()
	c := db.session()
	c.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v VALUES (1, '[1,1]')")
	c.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	view, since := db.ready("near").View(), s.Visible()
	var ops []vecindex.Op
	if _, err := view.Each(uint64(since), func(op vecindex.Op) { ops = append(ops, op) }); err != nil || len(ops) != 1 {
		t.Fatal(ops, err)
	}
	rel, _ := s.Catalog().Relation("public", "v")
	tb, err := s.table(ctx, s.Catalog(), rel)
	if err != nil {
		t.Fatal(err)
	}
	c.run("DELETE FROM v")
	return func() error { return vectorHost{s}.LogOps(ctx, tb.Table, tb.Vectors[0], ops, since) }
}

func checkLateIndexStep(t *testing.T, outage bool) {
	synctest.Test(t, func(t *testing.T) {
		s := openStandby(t, syncedRoot(t))
		defer closeShard(t, s)
		ctx, stop := context.WithCancel(t.Context())
		var away atomic.Bool
		var standby, step sync.WaitGroup
		defer standby.Wait()
		defer stop()
		standby.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
				if !away.Load() {
					s.Advance(s.log.Flushed())
				}
			}
		})
		if err := errors.Join(s.Start(ctx), s.Bootstrap(ctx, "heliosdb", "helios", "verifier", true), s.OwnAll(ctx, nil)); err != nil {
			t.Fatal(err)
		}
		db := sqlOn(t, s)
		logStep := planThenDelete(t, db)
		var err error
		away.Store(outage)
		step.Go(func() {
			if !outage {
				time.Sleep(170 * time.Second)
			}
			err = logStep()
		})
		for range 180 {
			time.Sleep(time.Second)
			if _, err := s.Beat(ctx); err != nil {
				t.Error(err)
			}
		}
		away.Store(false)
		if step.Wait(); err != nil {
			t.Fatal(err)
		}
		db.sound()
	})
}

// TestUnshareAfterDelete stores a branch's row that was deleted long after the copy has read it. The branch
// keeps the tombstones of its rows, but not those of its own vector index.
func TestUnshareAfterDelete(t *testing.T) {
	db := sqlOn(t, openSlots(t, vfs.NewMem(), 0))
	c := db.session()
	c.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	rel, _ := db.Catalog().Relation("public", "v")
	lo, base := tablecodec.TablePrefix(rel.StorageID()), storage.OverlayPrefix(tablecodec.TablePrefix(1<<30))
	db.store().UpdateOverlays(map[storage.OverlayPrefix]storage.Overlay{storage.OverlayPrefix(lo): {Base: base, At: db.Visible()}}, nil)
	c.run("INSERT INTO v VALUES (1, '[1,1]'), (2, '[2,2]')")
	var read []storage.Version
	if err := db.store().EachToCopy(lo, tablecodec.PrefixEnd(lo), func(v storage.Version) error {
		v.Key, v.Value = slices.Clone(v.Key), slices.Clone(v.Value)
		read = append(read, v)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	c.run("DELETE FROM v WHERE id = 1")
	_, err := db.store().Collect(t.Context(), db.Visible())
	if err = errors.Join(err, ingest(t.Context(), db.Shard, read, fromOverlay)); err != nil {
		t.Fatal(err)
	}
	db.sound()
}

// TestMaintenanceRestsAmidDrop closes a list whose rows are gone and whose entries are not, as in the middle of
// DropUnits. No step can empty it. A worker that kept trying would never let the bubble's clock advance.
func TestMaintenanceRestsAmidDrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSQL(t, vfs.NewMem())
		defer closeShard(t, db.Shard)
		c, host := db.session(), vectorHost{db.Shard}
		c.run("CREATE TABLE v (id int PRIMARY KEY, e vector(2)); INSERT INTO v SELECT g, ARRAY[g % 71, g % 73] FROM generate_series(1, 1500) g")
		c.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
		ix := db.ready("near")
		synctest.Wait()
		rel, _ := db.Catalog().Relation("public", "v")
		tb, err := host.Table(t.Context(), db.Catalog(), rel)
		if err != nil {
			t.Fatal(err)
		}
		rows, list := tablecodec.TablePrefix(rel.StorageID()), vecindex.ListKey(ix.View().State().Next-1)
		centre, ok, err := db.store().Newest(append(tablecodec.IndexPrefix(tb.Vectors[0].StorageID()), list...))
		if err = errors.Join(err, host.LogDrop(t.Context(), rows, tablecodec.PrefixEnd(rows))); err != nil || !ok {
			t.Fatal(ok, err)
		}
		closing := vecindex.Op{Key: list, Value: append([]byte("d"), centre.Value[1:]...)}
		if err := host.LogOps(t.Context(), tb, tb.Vectors[0], []vecindex.Op{closing}, db.Visible()); err != nil {
			t.Fatal(err)
		}
		lists := ix.View().Lists()
		if time.Sleep(5 * time.Second); ix.View().Lists() != lists {
			t.Errorf("%d of %d lists are left, so entries without rows have moved", ix.View().Lists(), lists)
		}
	})
}
