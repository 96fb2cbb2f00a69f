package shard

import (
	"fmt"
	"regexp"
	"strconv"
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
		s.awaitOrdered(search(filter, 18))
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
