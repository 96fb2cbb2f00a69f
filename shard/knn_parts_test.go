package shard

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// commitInParts prepares some statements in small parts, and decides to commit them. It returns the parts and their time.
func (db *sqlShard) commitInParts(t *testing.T, statements string) (parts []string, committed hlc.Timestamp) {
	const gid = "hx:1:1:1"
	db.session().run("CREATE TABLE small (id int PRIMARY KEY)")
	writer := db.sessionOf(RouterRole)
	writer.run("BEGIN; " + statements)
	db.session().run("INSERT INTO small VALUES (1)")
	writer.run("PREPARE TRANSACTION '" + gid + "'")
	logCommitted(t, db.Shard, gid)
	succeed(t, db.store().Prepared(func(p storage.Prepared) error {
		if p.GID != gid {
			parts = append(parts, p.GID)
		}
		return nil
	}))
	if len(parts) < 6 {
		t.Fatalf("the parts are %v", parts)
	}
	return parts, db.store().Visible()
}

// An index that is maintained after each resolved part of a load gets its lists, although it has entries before their rows.
func TestMaintenanceBetweenResolvedParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSQL(t, vfs.NewMem())
		defer closeShard(t, db.Shard)
		db.session().run("CREATE TABLE v (id int PRIMARY KEY, e vector(8)); CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
		db.ready("near")
		parts, committed := db.commitInParts(t, "INSERT INTO v SELECT g, "+scattered+" FROM generate_series(1, 8000) g")
		for _, part := range parts {
			succeed(t, db.pipeline.LogResolution(t.Context(), part, committed))
			db.vectors.Wake()
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		if status := db.VectorIndexes()[0]; status.Lists < 20 {
			t.Errorf("the index is %+v", status)
		}
	})
}

// A commit in parts is resolved in key order, so its index entries become versions before its rows do. A search through an
// order sees all of it after each part, also after a restart.
func TestSearchBetweenResolvedParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLargeTable(t)
		defer func() { closeShard(t, l.Shard) }()
		parts, committed := l.commitInParts(t, fmt.Sprintf(`UPDATE v SET note = 'changed' WHERE id < 6000; DELETE FROM v WHERE id >= 11000;
			INSERT INTO v VALUES (%d, 2, 'new', %s)`, uncachedRows, l.literal(-100)))
		search := "SELECT id, note FROM v WHERE tenant = 2 ORDER BY e <=> " + l.literal(-100) + " LIMIT 20"
		for i, part := range parts {
			succeed(t, l.pipeline.LogResolution(t.Context(), part, committed))
			if i == len(parts)*2/3 {
				mustFlush(t, l.sqlShard)
				closeShard(t, l.Shard)
				l.sqlShard = sqlOn(t, openSlots(t, l.disk, testSlots, smallVectorCache))
			}
			s := l.session()
			if s.same(search); !s.servedAtOnce(search) || !strings.Contains(s.run(search), "new") {
				t.Fatalf("after part %d of %d no order serves, or the new row is missing", i+1, len(parts))
			}
		}
	})
}

// The keys of a load that exceed their share of memory are not kept, and searches find its rows all the same.
func TestKeysOfLoadAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cacheBytes = 1 << 20
		db := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.VectorCacheBytes = cacheBytes }))
		defer closeShard(t, db.Shard)
		s := db.session()
		s.run(`CREATE TABLE v (k text PRIMARY KEY, e vector(2)); INSERT INTO v SELECT md5(g::text), ARRAY[g, 1]::vector FROM generate_series(1, 300) g;
			CREATE INDEX near ON v USING hnsw (e vector_l2_ops)`)
		db.ready("near")
		parts, committed := db.commitInParts(t, `DELETE FROM v WHERE k = md5('1'); UPDATE v SET e = '[0,0.25]' WHERE k = md5('200');
			INSERT INTO v SELECT repeat(md5(g::text), 4), ARRAY[-g, 0]::vector FROM generate_series(1, 8000) g`)
		rel, err := db.Catalog().Resolve([]string{"public"}, []string{"v"})
		succeed(t, err)
		table, err := vectorHost{db.Shard}.Table(t.Context(), db.Catalog(), rel)
		succeed(t, err)
		index, err := db.vectors.Index(t.Context(), table.Vectors[0])
		succeed(t, err)
		held := 0
		for _, keys := range index.View().Prepared() {
			held += len(strings.Join(keys.Listed, ""))
		}
		if held > cacheBytes/4 {
			t.Errorf("the index holds %d bytes of prepared keys", held)
		}
		for _, part := range parts {
			succeed(t, db.pipeline.LogResolution(t.Context(), part, committed))
			s.expect("SELECT e FROM v ORDER BY e <-> '[0,0]' LIMIT 4", "[0,0.25]|[-1,0]|[-2,0]|[2,1]")
		}
	})
}
