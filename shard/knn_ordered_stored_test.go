package shard

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/internal/shard/storage"
)

const tenantSearch = "SELECT id FROM v WHERE tenant = 3" + nearOnes

// servedAtOnce reports whether an order serves a search without waiting for a build.
func (s *sqlSession) servedAtOnce(search string) bool {
	s.t.Helper()
	return strings.Contains(s.run("EXPLAIN ANALYZE "+search), "in the order of")
}

// storedOrder returns a shard whose table has an order with a checkpoint. It must run in fake time.
func storedOrder(t *testing.T, fs vfs.FS, indexes string) *sqlShard {
	db := openWithCache(t, fs)
	s := db.session()
	if s.run(tenants + "; " + indexes); strings.Contains(indexes, "near") {
		db.ready("near")
	}
	s.awaitOrdered(tenantSearch)
	time.Sleep(3 * time.Second)
	return db
}

// TestOrderOutlivesCrashes crashes a shard at drawn moments of writes, prepared transactions and checkpoints.
// The first search after each start has the order, which is never built again, and finds what a scan does.
func TestOrderOutlivesCrashes(t *testing.T) {
	for seed, indexes := range []string{"", "CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_cosine_ops); ANALYZE v"} {
		synctest.Test(t, func(t *testing.T) {
			fs, random := syncedRoot(t), rand.New(rand.NewPCG(uint64(seed), 3))
			db := storedOrder(t, fs, indexes)
			defer func() { closeShard(t, db.Shard) }()
			file := fmt.Sprint(db.orderFiles())
			for round := range 12 {
				s, prepared := db.session(), round%3 == 1
				for range 1 + random.IntN(5) {
					s.run(drawnWrite(random))
					if time.Sleep(time.Duration(random.IntN(1500)) * time.Millisecond); random.IntN(3) == 0 {
						mustFlush(t, db)
					}
				}
				if round == 5 {
					s.run("INSERT INTO v (id, tenant, e) SELECT g, 100 + g % 60, " + scattered + " FROM generate_series(5001, 9500) g")
				}
				if prepared {
					s.run("BEGIN; " + drawnWrite(random) + "; PREPARE TRANSACTION 'p'")
					mustFlush(t, db)
				}
				crash := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (round % 2), RNG: random})
				if closeShard(t, db.Shard); round%4 != 3 {
					fs = crash
				}
				db = openWithCache(t, fs)
				if s = db.session(); prepared {
					s.run("COMMIT PREPARED 'p'")
				}
				if time.Sleep(time.Second); !s.servedAtOnce(tenantSearch) || fmt.Sprint(db.orderFiles()) != file {
					t.Fatalf("round %d: the order in %s has not served; there is %q in %v", round, file, db.orders(), db.orderFiles())
				}
				for tenant := range 7 {
					s.same(fmt.Sprintf("SELECT id FROM v WHERE tenant = %d ORDER BY e <=> '[1,1,1,1,1,1,1,1]', id LIMIT 180", tenant))
				}
			}
		})
	}
}

// TestOrderOutlivesKillsAtEachStep takes what a crash would leave before each write and sync of an order's file, from its build
// on, and flips a bit in every third. Each shard that starts from these finds what a scan does, at once
// and after it has an order again.
func TestOrderOutlivesKillsAtEachStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, random := syncedRoot(t), rand.New(rand.NewPCG(1, 4))
		steps := make(chan *vfs.MemFS, 1000)
		db := storedOrder(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, ordersDir) {
				steps <- fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (len(steps) % 3), RNG: rand.New(rand.NewPCG(uint64(len(steps)), 1))})
			}
			return nil
		})), "")
		for range 4 {
			db.session().run(drawnWrite(random))
			mustFlush(t, db)
			time.Sleep(2 * time.Second)
		}
		closeShard(t, db.Shard)
		if close(steps); len(steps) < 20 {
			t.Fatalf("the order's file had %d steps", len(steps))
		}
		t.Logf("%d steps", len(steps))
		for crash := range steps {
			if dir := crash.PathJoin(db.opts.Dir, ordersDir); len(steps)%3 == 0 {
				flipBits(t, crash, dir, random)
			}
			db := openWithCache(t, crash)
			s := db.session()
			s.same(tenantSearch)
			time.Sleep(2 * time.Minute) // a damaged part may have ended the order
			s.awaitOrdered(tenantSearch)
			s.same(tenantSearch, strings.Replace(tenantSearch, "= 3", "= 59", 1))
			closeShard(t, db.Shard)
		}
	})
}

// flipBits flips one bit in each file of a directory, which need not exist.
func flipBits(t *testing.T, fs vfs.FS, dir string, random *rand.Rand) {
	names, _ := fs.List(dir)
	for _, name := range names {
		f, err := fs.OpenReadWrite(fs.PathJoin(dir, name), vfs.WriteCategoryUnspecified)
		succeed(t, err)
		info, err := f.Stat()
		if succeed(t, err); info.Size() > 0 {
			at, b := random.Int64N(info.Size()), []byte{0}
			_, err = f.ReadAt(b, at)
			succeed(t, err)
			_, err = f.WriteAt([]byte{b[0] ^ 16}, at)
			succeed(t, err)
		}
		succeed(t, f.Close())
	}
}

func mustFlush(t *testing.T, db *sqlShard) {
	t.Helper()
	succeed(t, db.store().Flush())
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func drawnWrite(random *rand.Rand) string {
	first := random.IntN(3200)
	where := fmt.Sprintf(" WHERE id BETWEEN %d AND %d", first, first+random.IntN(150))
	return []string{
		"DELETE FROM v" + where + " AND id % 4 = 0", "UPDATE v SET tenant = (tenant + id) % 60" + where,
		"UPDATE v SET e = e * '[1,-1,2,1,1,-2,1,1]'" + where, "UPDATE v SET m = NULL" + where,
		fmt.Sprintf(`INSERT INTO v (id, tenant, e) SELECT id, id %% 60, %s FROM generate_series(%d, %d) id, LATERAL (SELECT id + %f AS g) x
			ON CONFLICT (id) DO UPDATE SET e = excluded.e, tenant = excluded.tenant`, scattered, first, first+150, random.Float64()),
	}[random.IntN(5)]
}

// TestUnusableCheckpointIsRebuilt starts a shard whose order cannot be trusted. It builds the order again without a
// search, and finds the rows that the checkpoint lacks.
func TestUnusableCheckpointIsRebuilt(t *testing.T) {
	for name, spoil := range map[string]func(*testing.T, *sqlShard, string){
		"missing": func(t *testing.T, db *sqlShard, path string) { succeed(t, db.opts.FS.Remove(path)) },
		"damaged": func(t *testing.T, db *sqlShard, path string) {
			f, err := db.opts.FS.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
			succeed(t, err)
			info, err := f.Stat()
			succeed(t, err)
			_, err = f.WriteAt(make([]byte, info.Size()), 0)
			succeed(t, err)
			succeed(t, f.Close())
		},
		"followed by an older release": func(t *testing.T, db *sqlShard, _ string) {
			defer vectorHost{db.Shard}.PauseApply()()
			var b storage.Batch
			b.Put([]byte("oa"), make([]byte, 16))
			succeed(t, db.store().WriteDerived(&b))
			mustFlush(t, db)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs := syncedRoot(t)
				db := storedOrder(t, fs, "")
				before := db.orderFiles()
				spoil(t, db, fs.PathJoin(db.opts.Dir, ordersDir, before[0]))
				crash := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
				if closeShard(t, db.Shard); name == "missing" {
					crash = fs
				}
				db = openWithCache(t, crash)
				defer closeShard(t, db.Shard)
				time.Sleep(5 * time.Second)
				if now := db.orderFiles(); len(now) != 1 || now[0] == before[0] || !db.session().servedAtOnce(tenantSearch) {
					t.Errorf("the order in %v has become %q in %v", before, db.orders(), now)
				}
				db.session().same(tenantSearch)
			})
		})
	}
}

// TestCheckpointOfFormerDefinition restarts before the order has noticed that its column has another type.
func TestCheckpointOfFormerDefinition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := syncedRoot(t)
		db := storedOrder(t, fs, "")
		db.session().run("ALTER TABLE v ALTER tenant TYPE numeric")
		mustFlush(t, db)
		crash := crashed(fs)
		closeShard(t, db.Shard)
		db = openWithCache(t, crash)
		defer closeShard(t, db.Shard)
		db.session().same(tenantSearch)
	})
}

// An order outlives the drop of a column that it does not use, as that of a former embedding, and ends with one that it does.
func TestOrderOutlivesDroppedColumn(t *testing.T) {
	for _, used := range []string{"tenant", "e"} {
		synctest.Test(t, func(t *testing.T) {
			fs := syncedRoot(t)
			db := storedOrder(t, fs, "")
			defer func() { closeShard(t, db.Shard) }()
			file := fmt.Sprint(db.orderFiles())
			db.session().run("ALTER TABLE v DROP m; UPDATE v SET tenant = 3 WHERE id % 90 = 1")
			for range 2 {
				if time.Sleep(3 * time.Second); !db.session().servedAtOnce(tenantSearch) || fmt.Sprint(db.orderFiles()) != file {
					t.Fatalf("the order in %s has not served; there is %q in %v", file, db.orders(), db.orderFiles())
				}
				db.session().same(tenantSearch)
				mustFlush(t, db)
				crash := crashed(fs)
				closeShard(t, db.Shard)
				fs, db = crash, openWithCache(t, crash)
			}
			db.session().run("ALTER TABLE v DROP " + used)
			if time.Sleep(time.Minute); len(db.orderFiles()) > 0 {
				t.Errorf("without %s, there is %q", used, db.orders())
			}
		})
	}
}

// TestStandbyKeepsAnnouncedOrders gives a standby the data of a primary. It builds the order of that without a search.
func TestStandbyKeepsAnnouncedOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary := storedOrder(t, syncedRoot(t), "")
		stored := exported(t, primary.Shard)
		closeShard(t, primary.Shard)
		standby := &sqlShard{Shard: openStandby(t, syncedRoot(t))}
		defer closeShard(t, standby.Shard)
		succeed(t, standby.Import(t.Context(), stored.at, stored.all))
		time.Sleep(5 * time.Second)
		file := fmt.Sprint(standby.orderFiles())
		if time.Sleep(time.Minute); standby.orders() != "(tenant)" || fmt.Sprint(standby.orderFiles()) != file {
			t.Errorf("the standby has %q in %v, and had %s", standby.orders(), standby.orderFiles(), file)
		}
	})
}

// TestOrdersFollowMovedRows copies a table to a shard that has none of its rows. The first search there has the source's order,
// also after a crash.
func TestOrdersFollowMovedRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const indexes = "CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_cosine_ops); ANALYZE v"
		source, fs := storedOrder(t, syncedRoot(t), indexes), syncedRoot(t)
		defer closeShard(t, source.Shard)
		target := openWithCache(t, fs)
		table, _, _ := strings.Cut(tenants, ";")
		target.session().run(table + "; " + indexes)
		target.ready("near")
		copyWithLists(t, source, target, 1)
		time.Sleep(5 * time.Second)
		mustFlush(t, target)
		crash := crashed(fs)
		for _, restart := range []bool{false, true} {
			if restart {
				target = openWithCache(t, crash)
			}
			s := target.session()
			if s.run("ANALYZE v"); !s.servedAtOnce(tenantSearch) {
				t.Errorf("the target has the orders %q", target.orders())
			}
			s.same(tenantSearch)
			closeShard(t, target.Shard)
		}
	})
}

// TestEndedOrderIsWithdrawn holds that an order which nobody uses leaves nothing, and does not return with a restart.
func TestEndedOrderIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := syncedRoot(t)
		db := storedOrder(t, fs, "")
		db.session().run("SET helios.vector_orders = off; " + tenantSearch)
		time.Sleep(6 * time.Minute)
		closeShard(t, db.Shard)
		db = openWithCache(t, fs)
		defer closeShard(t, db.Shard)
		time.Sleep(5 * time.Second)
		if db.orders() != "" || len(db.orderFiles()) > 0 || derivedPairs(t, db.Shard, 'o') > 0 {
			t.Errorf("it has left %q, %v and %d pairs", db.orders(), db.orderFiles(), derivedPairs(t, db.Shard, 'o'))
		}
	})
}

// Updates that keep a row's vector and tenant add no code to a tenant's search, behind an old snapshot or after a crash.
// Each snapshot gets its own columns.
func TestOrderKeepsMembersOfUpdatedRows(t *testing.T) {
	for _, x := range []struct{ dims, indexes string }{
		{"300", "CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v"}, {"300", ""}, {"8", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs, vector := syncedRoot(t), strings.Replace(wideVector, "300", x.dims, 1)
			db := openWithCache(t, fs)
			defer func() { closeShard(t, db.Shard) }()
			s, old := db.session(), db.session()
			s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, n int, e vector(" + x.dims + "), other vector(300));" +
				"INSERT INTO v SELECT id, id % 8, 0, " + vector + " FROM generate_series(1, 1200) id; " + x.indexes)
			if x.indexes != "" {
				db.ready("near")
			}
			search := "SELECT id, n FROM v WHERE tenant = 3 ORDER BY e <-> array_fill(0.1, '{" + x.dims + "}')::vector, id LIMIT 5"
			codes := func(s *sqlSession) string {
				time.Sleep(3 * time.Second)
				s.same(search)
				return regexp.MustCompile(`in the order of .*: codes=\d+`).FindString(s.run("EXPLAIN ANALYZE " + search))
			}
			s.awaitOrdered(search)
			old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
			want := codes(old)
			for _, update := range []string{"n = n + 1", "n = n + 1, e = e::text::vector", "n = id WHERE id % 3 = 0"} {
				s.run("UPDATE v SET " + update)
				if got, before := codes(s), codes(old); got != want || before != want {
					t.Errorf("%v, %s: %q, and %q at the old snapshot; want %q", x, update, got, before, want)
				}
			}
			old.run("COMMIT")
			mustFlush(t, db)
			crash := crashed(fs)
			closeShard(t, db.Shard)
			db = openWithCache(t, crash)
			if s = db.session(); codes(s) != want {
				t.Errorf("%v, after a crash: %q, want %q", x, codes(s), want)
			}
			for _, update := range []string{"tenant = 3 WHERE id % 16 = 1", "e = e * e WHERE id % 2 = 1", "n = 0", "tenant = 11 - tenant"} {
				s.run("UPDATE v SET " + update)
				codes(s)
			}
			if x.dims == "300" { // a patch can also move a vector to another column
				s.run("UPDATE v SET other = e, e = NULL WHERE id % 3 = 0")
				s.run("UPDATE v SET e = other, other = NULL WHERE id % 3 = 0")
				codes(s)
			}
		})
	}
}

// A member gets no end if its version is collected before the next one's note is resolved. It must do no harm once its row
// has no vector.
func TestOrderWithStaleMemberOfRowWithoutVector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openWithCache(t, syncedRoot(t))
		defer closeShard(t, db.Shard)
		s := db.session()
		s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered +
			" FROM generate_series(1, 2000) g; CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
		db.ready("near")
		search := "SELECT id FROM v WHERE tenant = 3 ORDER BY e <-> '[1,0,1,0,1,0,1,0]', id LIMIT 5"
		s.awaitOrdered(search)
		s.run("UPDATE v SET e = NULL WHERE id IN (" + search + ")")
		db.collectNow()
		s.same(search)
		if !s.servedAtOnce(search) {
			t.Error("no order serves the search")
		}
	})
}
