package shard

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/test/vectordata"
)

// TestSearchBesideLargeCommit searches while a transaction of more rows than a search holds is decided, and not yet
// resolved. The index or the order still serves, and the transaction's rows count. The clock stands still, so the shard
// does not resolve the commit by itself.
func TestSearchBesideLargeCommit(t *testing.T) {
	synctest.Test(t, searchBesideLargeCommit)
}

func searchBesideLargeCommit(t *testing.T) {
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

// Beside a commit that has written every row, a search reads the vectors of few.
func TestSearchBesideLargeCommitReadsFewVectors(t *testing.T) {
	synctest.Test(t, searchBesideLargeCommitReadsFewVectors)
}

func searchBesideLargeCommitReadsFewVectors(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, tenant int, n int, e vector(256))")
	data, vectors := vectordata.NewEmbeddings(256, 1), make([]string, 2001)
	for i := range vectors {
		vector, _ := data.At(i)
		vectors[i] = "'" + strings.ReplaceAll(fmt.Sprint(vector), " ", ",") + "'::vector"
	}
	s.run("INSERT INTO v SELECT i, i % 100, 0, e FROM unnest(ARRAY[" + strings.Join(vectors[1:], ",") + "]) WITH ORDINALITY u(e, i)")
	s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	for i, change := range []string{"UPDATE v SET n = n + 1", "UPDATE v SET e = w.e, tenant = w.tenant FROM v w WHERE w.id = 2001 - v.id"} {
		gid := fmt.Sprintf("hx:1:%d:1", i+1)
		db.sessionOf(RouterRole).run("BEGIN; " + change + "; PREPARE TRANSACTION '" + gid + "'")
		logCommitted(t, db.Shard, gid)
		for _, search := range []string{
			"SELECT id, n FROM v ORDER BY e <-> $ LIMIT 5", "SELECT id, n FROM v WHERE tenant + 0 = 3 ORDER BY e <-> $ LIMIT 30",
		} {
			search = strings.Replace(search, "$", vectors[0], 1)
			_, counts, _ := strings.Cut(s.run("EXPLAIN ANALYZE "+search), "Prepared rows: ")
			var all, read int
			if _, err := fmt.Sscanf(counts, "%d, of which read=%d", &all, &read); err != nil || all != 2000 || read > 400 {
				t.Errorf("%s; %.60s: %q, %v", change, search, counts, err)
			}
			s.same(search)
		}
		db.sessionOf(RouterRole).run("COMMIT PREPARED '" + gid + "'")
	}
}
