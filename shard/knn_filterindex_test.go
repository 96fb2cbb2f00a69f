package shard

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestFilterIndexNarrowsSearch searches for another tenant each time, in a table whose vectors exceed the
// cache. A btree or an inverted index on the filter spares the reads of other tenants' rows.
func TestFilterIndexNarrowsSearch(t *testing.T) {
	db := openWithCache(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, old := db.session(), db.session()
	s.run(`CREATE TABLE v (id int PRIMARY KEY, tenant int, plain int, tags int[], e vector(3));
		INSERT INTO v SELECT g, g % 20, g % 20, ARRAY[g % 20], ARRAY[g * 7919 % 1009, g * 6101 % 997, g * 5381 % 991]::vector FROM generate_series(1, 10000) g`)
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX ON v USING gin (tags); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	search := func(filter string, tenant int) string {
		return fmt.Sprintf("SELECT id FROM v WHERE "+filter+" ORDER BY e <-> '[%[1]d0,500,300]' LIMIT 5", tenant)
	}
	counts := regexp.MustCompile(`rows read=(\d+)`)
	reads := func(filter string) (sum int) {
		for tenant := range 10 {
			plan := s.run("EXPLAIN ANALYZE " + search(filter, tenant))
			m := counts.FindStringSubmatch(plan)
			if m == nil {
				t.Fatalf("%s does not search the index:\n%s", filter, plan)
			}
			n, _ := strconv.Atoi(m[1])
			sum += n
			s.same(search(filter, tenant))
		}
		return sum
	}
	unindexed := reads("plain = %d")
	for _, filter := range []string{"tenant = %d", "tags @> ARRAY[%d]", "tenant IN (%d, 19) AND id %% 3 > 0"} {
		got := reads(filter)
		if t.Log(filter, got, unindexed); 3*got > unindexed {
			t.Errorf("%s reads %d rows, and %d without an index", filter, got, unindexed)
		}
	}

	old.run("BEGIN ISOLATION LEVEL REPEATABLE READ")
	before := old.run(search("tenant = %d", 14))
	for _, change := range []string{
		"UPDATE v SET tenant = 15 - tenant % 2 WHERE tenant IN (14, 15) AND id % 3 = 0", "DELETE FROM v WHERE id % 7 = 0",
		"BEGIN; UPDATE v SET tenant = 14 WHERE id % 200 = 1", "PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'",
	} {
		s.run(change)
		s.same(search("tenant = %d", 14), search("tenant = %d", 15))
		old.expect(search("tenant = %d", 14), before)
	}
	old.run("COMMIT")
}

// TestFilterSetIsRemembered holds that searches for one tenant soon read no entries of its btree, and that the
// index learns nothing from a transaction's own rows or an old snapshot.
func TestFilterSetIsRemembered(t *testing.T) {
	db := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) {
		o.VectorCacheBytes, o.StoredLists = 300<<10, func() bool { return false }
	}))
	defer closeShard(t, db.Shard)
	s, writer, old := db.session(), db.session(), db.session()
	s.run(`CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(64));
		INSERT INTO v SELECT g, g % 20, (ARRAY[g, g % 7] || array_fill(0, '{62}'))::vector FROM generate_series(1, 4000) g`)
	s.run("CREATE INDEX ON v (tenant); CREATE INDEX near ON v USING hnsw (e vector_l2_ops); ANALYZE v")
	db.ready("near")
	search := func(at int) string {
		return fmt.Sprintf("SELECT id FROM v WHERE tenant = 0 ORDER BY e <-> '[%d%s]' LIMIT 2", at, strings.Repeat(",0", 63))
	}
	narrows := func(s *sqlSession, at int) bool {
		return strings.Contains(s.run("EXPLAIN ANALYZE "+search(at)), "filter keys=")
	}
	old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	s.run("UPDATE v SET tenant = 0 WHERE id = 3001")
	writer.run("BEGIN; UPDATE v SET tenant = 1 WHERE id = 3200; UPDATE v SET tenant = 0 WHERE id = 3201")
	if got := []bool{narrows(old, 110), narrows(old, 310), narrows(writer, 510)}; slices.Contains(got, false) {
		t.Errorf("the first searches have built a set: %v", got)
	}
	writer.run("ROLLBACK")
	for at := 710; at < 2800; at += 200 {
		if narrows(s, at) {
			t.Errorf("the search at %d has built a set again", at)
		}
		s.same(search(at + 3))
	}
	s.expect(search(3007), "3001|3000")
	old.expect(search(3007), "3000|3020")
	s.expect(search(3202), "3200|3220")
	old.run("COMMIT")

	s.run("DELETE FROM v WHERE tenant = 0 AND id > 100")
	if plan := s.run("EXPLAIN ANALYZE " + search(3000)); !strings.Contains(plan, "matches few rows") {
		t.Errorf("after most matches have gone:\n%s", plan)
	}
}
