package shard

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/heliosdb/helios/internal/shard/record"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestRowsArriveInTheirLists copies a table between two shards. The target's index needs no
// training and codes no row, and the first search finds its rows in the cache.
func TestRowsArriveInTheirLists(t *testing.T) {
	source, target := openSQL(t, syncedRoot(t)), openSQL(t, syncedRoot(t))
	defer closeShard(t, source.Shard)
	defer closeShard(t, target.Shard)
	from, to := source.session(), target.session()
	const table, index = "CREATE TABLE v (id int PRIMARY KEY, note text, e vector(4))", "CREATE INDEX near ON v USING hnsw (e vector_l2_ops)"
	from.run(table)
	from.run("INSERT INTO v SELECT i, 'row ' || i, ARRAY[sin(i), sin(i * 2.3), sin(i * 3.7), sin(i * 5.9)]::vector FROM generate_series(1, 3000) i")
	from.run(index)
	to.run(table)
	to.run(index)
	lists, ix := source.ready("near").View().Lists(), target.ready("near")
	copyWithLists(t, source, target, 1)
	if n := target.vectors.Recoded.Load(); n > 0 {
		t.Errorf("the target has coded %d rows again", n)
	}
	if v := ix.View(); lists < 10 || v.Lists() != lists || v.Rows() != 3000 || v.Unlisted() != 0 {
		t.Errorf("%d rows in %d lists, and %d in none; the source has %d lists", v.Rows(), v.Lists(), v.Unlisted(), lists)
	}

	const search = "SELECT id, note FROM v ORDER BY e <-> '[0.1,0.2,0.3,0.4]' LIMIT 5"
	if plan := to.run("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "rows read=0") {
		t.Errorf("the first search reads rows:\n%s", plan)
	}
	from.run("SET helios.vector_exact = on")
	if got, want := to.run(search), from.run(search); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// TestRowsArriveWithFineCodes copies more vectors than the target can cache. Its first searches read
// about as few rows as those of the source, whose backfill has cached fine codes.
func TestRowsArriveWithFineCodes(t *testing.T) {
	open := func() (*sqlShard, *sqlSession) {
		s := sqlOn(t, openSlots(t, syncedRoot(t), testSlots, func(o *Options) {
			// Storing and packing the lists would evict and replace the copy's codes, at a moment of their own.
			o.VectorCacheBytes, o.StoredLists = 1500<<10, func() bool { return false }
		}))
		t.Cleanup(func() { closeShard(t, s.Shard) })
		session := s.session()
		session.run("CREATE TABLE v (id int PRIMARY KEY, e vector(256))")
		return s, session
	}
	vector := func(i string) string {
		return "ARRAY(SELECT sin((" + i + " % 10 * 256 + d) ^ 2) + sin((" + i + " * 256 + d) ^ 2) / 2 FROM generate_series(1, 256) d)::vector"
	}
	source, from := open()
	target, to := open()
	from.run("INSERT INTO v SELECT i, " + vector("i") + " FROM generate_series(10, 3009) i")
	for _, s := range []*sqlSession{from, to} {
		s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	}
	lists, ix := source.ready("near").View().Lists(), target.ready("near")
	if copyWithLists(t, source, target, 2); ix.View().Lists() > lists {
		t.Errorf("a copy that started again has left %d lists, and the source has %d", ix.View().Lists(), lists)
	}

	rowsRead := func(s *sqlSession) (sum int) {
		for i := 5000; i < 5010; i++ {
			plan := s.run("EXPLAIN ANALYZE SELECT id FROM v ORDER BY e <-> " + vector(strconv.Itoa(i)) + " LIMIT 5")
			_, read, _ := strings.Cut(plan, "rows read=")
			var n int
			if _, err := fmt.Sscan(read, &n); err != nil {
				t.Fatalf("%v in\n%s", err, plan)
			}
			sum += n
		}
		return sum
	}
	got, want := rowsRead(to), rowsRead(from)
	if t.Logf("rows read: target=%d source=%d", got, want); got > 2*want {
		t.Errorf("ten searches read %d rows on the target, and %d on the source", got, want)
	}
}

// copyWithLists copies table v as a move does, to a target that owns its slots afterwards. Only the last
// of the attempts gets to the rows.
func copyWithLists(t *testing.T, source, target *sqlShard, attempts int) {
	t.Helper()
	target.turnUnits(2, record.UnitGone)
	rel, err := target.Catalog().Resolve([]string{"public"}, []string{"v"})
	if err != nil {
		t.Fatal(err)
	}
	tb, err := target.table(t.Context(), target.Catalog(), rel)
	if err != nil {
		t.Fatal(err)
	}
	var units []uint32
	for _, u := range slots() {
		units = append(units, u.N)
	}
	fetch := func(_ context.Context, ranges [][2][]byte, each func(storage.Version)) error {
		for _, r := range ranges {
			if err := EachToCopy(source.Shard, r[0], r[1], func(v storage.Version) error { each(v); return nil }); err != nil {
				return err
			}
		}
		return nil
	}
	release, err := AdoptLists(t.Context(), target.Shard, slots(), fetch) // for the orders; it adopts no list of slots
	if release(); err != nil {
		t.Fatal(err)
	}
	for range attempts {
		release, err := target.vectors.Adopt(t.Context(), tb.Table, tb.Vectors[0], units, fetch)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(release)
	}
	if err := target.Ingest(t.Context(), source.versions()); err != nil {
		t.Fatal(err)
	}
	target.turnUnits(3, record.UnitOwned)
}
