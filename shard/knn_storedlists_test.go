package shard

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/record"
)

// openWithCache opens a shard whose vector cache is so small that every index stores its lists.
func openWithCache(t *testing.T, fs vfs.FS, change ...func(*Options)) *sqlShard {
	small := []func(*Options){func(o *Options) { o.VectorCacheBytes = 256 << 10 }}
	return sqlOn(t, openSlots(t, fs, testSlots, append(small, change...)...))
}

// derivedPairs counts the derived data under a first byte: 'h' for headers, 'i' for lists.
func derivedPairs(t *testing.T, s *Shard, tag byte) (n int) {
	if err := s.store().EachDerived([]byte{tag}, []byte{tag + 1}, func(_, _ []byte) error { n++; return nil }); err != nil {
		t.Fatal(err)
	}
	return n
}

// awaitStored waits until so many indexes have stored lists.
func awaitStored(t *testing.T, s *Shard, indexes int) {
	for deadline := time.Now().Add(time.Minute); derivedPairs(t, s, 'h') != indexes; time.Sleep(time.Millisecond) {
		if s.vectors.Wake(); time.Now().After(deadline) {
			t.Fatalf("%d indexes have stored lists, want %d", derivedPairs(t, s, 'h'), indexes)
		}
	}
}

// awaitPacked waits until most lists of storedTable are packed.
func awaitPacked(t *testing.T, s *Shard) {
	for deadline := time.Now().Add(time.Minute); derivedPairs(t, s, 'i') > 1000; time.Sleep(time.Millisecond) {
		if s.vectors.Wake(); time.Now().After(deadline) {
			t.Fatalf("the lists have %d pairs", derivedPairs(t, s, 'i'))
		}
	}
}

const storedTable = `CREATE TABLE v (id int PRIMARY KEY, e vector(3));
	INSERT INTO v SELECT g, ARRAY[g % 101, g % 89, g % 67]::vector FROM generate_series(1, 3000) g;
	CREATE INDEX near ON v USING hnsw (e vector_l2_ops)`

// TestStoredListsLifeCycle follows an index from its conversion over a base backup to its DROP.
func TestStoredListsLifeCycle(t *testing.T) {
	var permitted atomic.Bool
	db := openWithCache(t, vfs.NewMem(), func(o *Options) { o.StoredLists = permitted.Load })
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(storedTable)
	db.ready("near")
	if n := derivedPairs(t, db.Shard, 'h') + derivedPairs(t, db.Shard, 'i'); n != 0 {
		t.Errorf("%d derived pairs before the protocol version permits them", n)
	}
	permitted.Store(true)
	awaitStored(t, db.Shard, 1)
	awaitPacked(t, db.Shard)
	s.same("SELECT id FROM v ORDER BY e <-> '[1,1,1]' LIMIT 25")
	db.sound()

	state, standby := exported(t, db.Shard), openStandby(t, syncedRoot(t))
	defer closeShard(t, standby)
	if err := standby.Import(t.Context(), state.at, state.all); err != nil {
		t.Fatal(err)
	}
	if all := standby.VectorIndexes(); len(all) != 1 || !all[0].Ready || all[0].Rows != 3000 {
		t.Errorf("right after a base backup the standby has %+v", all)
	}

	s.run("DROP INDEX near")
	awaitStored(t, db.Shard, 0)
	if db.VectorIndexes(); derivedPairs(t, db.Shard, 'i') != 0 { // it waits for the eviction
		t.Error("a dropped index keeps its lists")
	}
}

// TestStoredListsAgainstScan compares the index with a scan over random writes, prepared transactions,
// moves and crashes, at the newest snapshot and an older one.
func TestStoredListsAgainstScan(t *testing.T) {
	fs, random := syncedRoot(t), rand.New(rand.NewPCG(1, 2))
	smaller := func(o *Options) { o.VectorCacheBytes = 96 << 10 } // than the compact lists
	db := openWithCache(t, fs, smaller)
	defer func() { closeShard(t, db.Shard) }()
	s := db.session()
	s.run(storedTable)
	db.ready("near")
	awaitStored(t, db.Shard, 1)
	awaitPacked(t, db.Shard)
	if err := db.store().Flush(); err != nil {
		t.Fatal(err)
	}
	write := func() string {
		first := random.IntN(4000)
		if random.IntN(4) == 0 {
			return fmt.Sprintf("DELETE FROM v WHERE id BETWEEN %d AND %d", first, first+random.IntN(200))
		}
		return fmt.Sprintf(`INSERT INTO v SELECT g, CASE WHEN g %% 50 > 0 THEN ARRAY[g %% 13 + %d, g %% 17, g %% 19]::vector END FROM generate_series(%d, %d) g
			ON CONFLICT (id) DO UPDATE SET e = excluded.e`, random.IntN(40), first, first+random.IntN(200))
	}
	compare := func(s *sqlSession) {
		search := fmt.Sprintf("SELECT id FROM v ORDER BY e <-> '[%d,%d,%d]' LIMIT 300", random.IntN(60), random.IntN(40), random.IntN(40))
		got := s.run("SET helios.recall_target = 0.9999; " + search)
		if want := s.run("SET helios.vector_exact = on; " + search + "; RESET ALL"); got != want {
			t.Fatalf("%s\n got %s\nwant %s", search, got, want)
		}
	}
	for round := range 6 {
		old := db.session()
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
		for range 6 {
			s.run(write())
			compare(s)
			compare(old)
		}
		old.run("COMMIT")
		s.run("BEGIN; " + write() + "; PREPARE TRANSACTION 'p'")
		if round%2 == 0 {
			crash := crashed(fs)
			closeShard(t, db.Shard)
			fs, db = crash, openWithCache(t, crash, smaller)
			if s = db.session(); len(db.VectorIndexes()) != 1 || derivedPairs(t, db.Shard, 'h') != 1 {
				t.Fatal("the index is not open after a crash")
			}
		}
		compare(s)
		if s.run("COMMIT PREPARED 'p'"); round == 3 {
			if err := db.Ingest(t.Context(), db.moveAway()); err != nil {
				t.Fatal(err)
			}
			db.turnUnits(3, record.UnitOwned)
		}
		compare(s)
		s.expect("SELECT count(*) FROM v", fmt.Sprint(db.ready("near").View().Rows()))
		db.sound()
	}
	if plan := s.run("EXPLAIN ANALYZE SELECT id FROM v ORDER BY e <-> '[50,40,30]' LIMIT 600"); !strings.Contains(plan, "lists read=") {
		t.Errorf("no list is read from the store: %s", plan)
	}
}

// TestPackingScansTable packs a new index from one scan of its table, whose codes spill to a file.
func TestPackingScansTable(t *testing.T) {
	fs := vfs.NewMem()
	db := openWithCache(t, fs, func(o *Options) { o.TxSpillBytes = 32 << 10 })
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run(storedTable)
	db.ready("near")
	awaitStored(t, db.Shard, 1)
	awaitPacked(t, db.Shard)
	if reads := db.vectors.PackingReads.Load(); reads > 3000/4 {
		t.Errorf("packing has read %d of 3000 rows one by one", reads)
	}
	s.same("SELECT id FROM v ORDER BY e <-> '[1,1,1]' LIMIT 25")
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		left, _ := fs.List(fs.PathJoin(db.opts.Dir, spillDir))
		if len(left) == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("spill files %v remain", left)
		}
	}
}
