package shard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/test/slowdisk"
	"github.com/heliosdb/helios/internal/test/vectordata"
	"github.com/heliosdb/helios/wal"
)

// largeTable is a table v whose cache holds the one-bit codes of its lists and of its order, and little else.
type largeTable struct {
	*sqlShard
	disk    *slowdisk.Disk
	data    *vectordata.Embeddings
	queries int
}

const uncachedRows, uncachedDims = 12_000, 384

func smallVectorCache(o *Options) { o.VectorCacheBytes = 260 * uncachedRows }

// newLargeTable must run in fake time.
func newLargeTable(t *testing.T) *largeTable {
	l := &largeTable{disk: &slowdisk.Disk{FS: vfs.NewMem()}, data: vectordata.NewEmbeddings(uncachedDims, 1)}
	l.sqlShard = sqlOn(t, openSlots(t, l.disk, testSlots, smallVectorCache))
	s := l.session()
	s.run(fmt.Sprintf("CREATE TABLE v (id int PRIMARY KEY, tenant int, note text, e vector(%d)); CREATE INDEX ON v (tenant)", uncachedDims))
	l.insert(0, uncachedRows)
	s.run("CREATE INDEX near ON v USING hnsw (e vector_cosine_ops); ANALYZE v")
	l.ready("near")
	s.awaitOrdered(l.search("WHERE tenant = 1"))
	time.Sleep(10 * time.Second)
	return l
}

func (l *largeTable) literal(n int) string {
	v, _ := l.data.At(n)
	return "'" + strings.ReplaceAll(fmt.Sprintf("%.3f", v), " ", ",") + "'"
}

func (l *largeTable) insert(first, count int) {
	var rows []string
	for n := first; n < first+count; n++ {
		rows = append(rows, fmt.Sprintf("(%d, %d, 'row %[1]d', %[3]s)", n, n%5, l.literal(n)))
	}
	for some := range slices.Chunk(rows, 2000) {
		l.session().run("INSERT INTO v VALUES " + strings.Join(some, ","))
	}
}

// search returns a search with a new query.
func (l *largeTable) search(where string) string {
	l.queries++
	return fmt.Sprintf("SELECT id, note FROM v %s ORDER BY e <=> %s LIMIT 10", where, l.literal(-1-l.queries))
}

// restart empties the caches, and waits until they are warm.
func (l *largeTable) restart(t *testing.T) {
	mustFlush(t, l.sqlShard)
	closeShard(t, l.Shard)
	l.disk.Bytes.Store(0)
	l.sqlShard = sqlOn(t, openSlots(t, l.disk, testSlots, smallVectorCache))
	time.Sleep(5 * time.Second)
}

// TestReadsOfLargeTable counts what searches read from a slow disk, and holds that nothing else reads the table's vectors.
func TestReadsOfLargeTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLargeTable(t)
		defer func() { closeShard(t, l.Shard) }()
		readsNoVectors := func(what string) {
			if read := l.disk.Bytes.Swap(0); read > uncachedRows*uncachedDims { // a quarter of the vectors
				t.Errorf("%s has read %d bytes", what, read)
			}
		}
		l.restart(t)
		readsNoVectors("a start")
		l.checkSearches(t, "", 30)
		l.restart(t)
		l.checkSearches(t, "WHERE tenant = 2", 25)

		l.restart(t)
		l.disk.Bytes.Store(0)
		l.session().run("SET helios.recall_target = 0.9999; " + l.search(""))
		readsNoVectors("a search of all codes, as by a recall check,")
		l.insert(uncachedRows, 700)
		l.session().run(l.search("WHERE tenant = 2"))
		time.Sleep(5 * time.Second)
		readsNoVectors("a bulk commit")

		l.StepDown()
		term, floor := l.log.LastTerm()+1, uint64(l.Floor(0))
		end, err := l.log.Append(term, wal.TypeTermStart, 0, 0, func(wal.LSN) (uint64, []byte, error) { return floor, nil, nil })
		succeed(t, err)
		succeed(t, l.log.WaitFlushed(t.Context(), end))
		time.Sleep(5 * time.Second)
		l.Permit(term)
		succeed(t, l.Lead(t.Context(), term))
		if !l.session().servedAtOnce(l.search("WHERE tenant = 2")) {
			t.Error("no order serves the first search of a term")
		}
		time.Sleep(5 * time.Second)
		readsNoVectors("a promotion")

		stored, disk := exported(t, l.Shard), &slowdisk.Disk{FS: vfs.NewMem()}
		standby := openStandby(t, disk, smallVectorCache)
		succeed(t, standby.Import(t.Context(), stored.at, stored.all))
		time.Sleep(20 * time.Second)
		succeed(t, standby.store().Flush())
		closeShard(t, standby)
		l.disk = disk
		disk.Bytes.Store(0)
		standby = openStandby(t, disk, smallVectorCache)
		defer closeShard(t, standby)
		time.Sleep(20 * time.Second)
		if readsNoVectors("a standby's warming"); standby.vectors.Cache.Used() < 200*uncachedRows {
			t.Errorf("the standby has cached %d bytes", standby.vectors.Cache.Used())
		}
	})
}

// checkSearches holds the mean reads of some searches, their rounds and their recall.
func (l *largeTable) checkSearches(t *testing.T, where string, most int64) {
	const count = 60
	s := l.session()
	l.disk.Delay.Store(int64(time.Millisecond))
	for range 10 { // they notice the slow disk, and read the store's index blocks
		s.run(l.search(where))
	}
	l.disk.Reads.Store(0)
	l.disk.Bytes.Store(0)
	var rounds []int
	results := map[string]string{}
	for range count {
		search, began := l.search(where), time.Now()
		results[search] = s.run(search)
		rounds = append(rounds, int(time.Since(began)/time.Millisecond))
	}
	reads, bytes, found := l.disk.Reads.Load()/count, l.disk.Bytes.Load()/count, 0
	l.disk.Delay.Store(0)
	s.run("SET helios.vector_exact = on")
	for search, got := range results {
		for row := range strings.SplitSeq(s.run(search), "|") {
			if slices.Contains(strings.Split(got, "|"), row) {
				found++
			}
		}
	}
	slices.Sort(rounds)
	t.Logf("%q: %d reads of %d bytes, rounds %v, %d of %d rows", where, reads, bytes, rounds, found, 10*count)
	if reads > most || bytes > 400_000 || reads < 6 || rounds[count*95/100-1] > 3 || found < 10*count*95/100 {
		t.Errorf("%q is too dear or misses rows", where)
	}
}

// TestPresumedMembers gives an order members that snapshots do not see, and of whose ends it knows nothing. Searches that
// presume them visible still return what a scan does.
func TestPresumedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLargeTable(t)
		defer closeShard(t, l.Shard)
		s, old := l.session(), l.session()
		var searches []string
		for id := 1; id < 200; id += 5 { // the nearest row of each is deleted or changed
			searches = append(searches, fmt.Sprintf("SELECT id, note FROM v WHERE tenant = 1 ORDER BY e <=> %s LIMIT 1", l.literal(id)))
		}
		old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM v LIMIT 1")
		s.run("DELETE FROM v WHERE id < 70; UPDATE v SET note = 'new' WHERE id < 140; UPDATE v SET tenant = 2 WHERE id BETWEEN 140 AND 200")
		check := func(s *sqlSession) {
			t.Helper()
			for _, search := range searches {
				if !s.servedAtOnce(search) {
					t.Fatal("no order serves the search")
				}
				got := s.run(search)
				id, _, _ := strings.Cut(strings.ReplaceAll(got, ",", " "), " ")
				s.expect("SELECT id, note FROM v WHERE tenant = 1 AND id = "+id, got)
			}
		}
		time.Sleep(2 * time.Second)
		check(old)
		old.run("COMMIT")

		// Some units leave and return, the newest versions first.
		leaving := slots()[:len(slots())/3]
		var newest, former []storage.Version
		var last string
		for _, v := range l.versions() {
			if tablecodec.UnitOfRowKey(v.Key) > leaving[len(leaving)-1].N {
				continue
			}
			if string(v.Key) == last {
				former = append(former, v)
			} else {
				newest, last = append(newest, v), string(v.Key)
			}
		}
		l.turnUnits(2, record.UnitGone, leaving...)
		succeed(t, l.DropUnits(t.Context(), leaving))
		for _, versions := range [][]storage.Version{newest, former} {
			succeed(t, l.Ingest(t.Context(), versions))
			time.Sleep(2 * time.Second)
		}
		l.turnUnits(3, record.UnitOwned, leaving...)
		check(s)
	})
}
