package shard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestSearchBesideLargeCommit searches while a transaction of more rows than a search holds is decided, and not yet
// resolved. The index or the order still serves, and the transaction's rows count.
func TestSearchBesideLargeCommit(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, e vector(8)); INSERT INTO v SELECT g, g % 20, " + scattered + "" +
		" FROM generate_series(1, 4000) g")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	var searches []string
	for _, op := range []string{"<->", "<=>"} { // the second has no index
		for _, where := range []string{"tenant = 3", "true"} {
			searches = append(searches, fmt.Sprintf("SELECT id, tenant FROM v WHERE %s"+
				" ORDER BY e %s '[1,0,1,0,1,0,1,0]', id LIMIT 20", where, op))
		}
	}
	s.awaitOrdered(searches[2])
	s.awaitOrdered(searches[3])
	db.sessionOf(RouterRole).run(`BEGIN; DELETE FROM v WHERE id % 5 = 0;
		UPDATE v SET tenant = 3, e = e * '[1,-1,1,1,-1,1,1,1]' WHERE id % 3 = 0;
		INSERT INTO v SELECT g, g % 20, ` + scattered + " FROM generate_series(4001, 7000) g; PREPARE TRANSACTION 'hx:1:1:1'")
	logCommitted(t, db.Shard, "hx:1:1:1")
	s.expect("SELECT count(*) FROM v", "6200")
	for _, search := range searches {
		if plan := s.run("EXPLAIN ANALYZE " + search); !strings.Contains(plan, "codes=") {
			t.Error(plan)
		}
	}
	s.same(searches...)
	s.run("BEGIN; INSERT INTO v SELECT g, g % 20, " + scattered + " FROM generate_series(7001, 11500) g")
	s.same(searches...)
}
