package shard

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/cluster/shardproto"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/types"
)

// leaver is in the keys and the texts of the rows to erase. It has no part that a compressor could take from elsewhere.
const leaver = "Zq9Kx7Wv3Jy5Qz1"

// filesWithLeaver returns the tables and value files of the store, and the files of orders, that have the text.
func (db *sqlShard) filesWithLeaver(t *testing.T) (names []string) {
	fs := db.opts.FS
	mustFlush(t, db)
	for _, dir := range []string{fs.PathJoin(db.opts.Dir, db.Stores.name), fs.PathJoin(db.opts.Dir, ordersDir)} {
		all, _ := fs.List(dir) // there may be no orders
		for _, name := range all {
			f, err := fs.Open(fs.PathJoin(dir, name))
			if err != nil || strings.HasPrefix(name, "MANIFEST") {
				continue
			}
			data, err := io.ReadAll(f)
			if succeed(t, errors.Join(err, f.Close())); bytes.Contains(data, []byte(leaver)) {
				names = append(names, name)
			}
		}
	}
	return names
}

func (db *sqlShard) keepers(t *testing.T, table string) string {
	rel, err := db.Catalog().Resolve([]string{"public"}, []string{table})
	succeed(t, err)
	done, err := erase(t.Context(), db.Shard, shardproto.Erasure{Tables: []types.OID{rel.OID}})
	succeed(t, err)
	var names []string
	for _, k := range done.Keepers {
		names = append(names, k.Name)
	}
	return strings.Join(names, "; ")
}

// VACUUM FULL erases rows, the entries of their indexes, the packs of their lists and their statistics.
func TestVacuumFullErases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := sqlOn(t, openSlots(t, vfs.NewMem(), testSlots, func(o *Options) { o.VectorCacheBytes = 256 << 10 }))
		defer closeShard(t, db.Shard)
		s := db.session()
		s.run(`CREATE TABLE v (k text PRIMARY KEY, tenant int, body text, e vector(8)); CREATE INDEX ON v (body);
			INSERT INTO v SELECT m || g, g % 50, m, ` + scattered + ` FROM generate_series(1, 3000) g,
				LATERAL (SELECT CASE g % 50 WHEN 3 THEN '` + leaver + `' ELSE 'stays' END) x(m)`)
		s.run("CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
		db.ready("near")
		s.run("ANALYZE v")
		time.Sleep(10 * time.Second)
		if db.filesWithLeaver(t) == nil {
			t.Fatal("no file has the rows")
		}
		s.run("DELETE FROM v WHERE tenant = 3")
		s.expect("VACUUM FULL v", "")
		if names := db.filesWithLeaver(t); names != nil {
			t.Errorf("%v have deleted rows", names)
		}
		succeed(t, db.store().EachDerived([]byte{tablecodec.IndexPrefix(0)[0]}, nil, func(key, value []byte) error {
			if bytes.Contains(key, []byte(leaver)) || bytes.Contains(value, []byte(leaver)) {
				return errors.New("a stored list has a deleted row")
			}
			return nil
		}))
		s.expect("SELECT count(*) FROM v", "2940")
		s.same("SELECT k FROM v ORDER BY e <-> '[0,0,0,0,0,0,0,0]' LIMIT 1")
	})
}

func TestVacuumFullNamesWhatKeepsRows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSQL(t, vfs.NewMem())
		defer closeShard(t, db.Shard)
		s, reader := db.session(), db.session()
		s.run("CREATE TABLE v (k int PRIMARY KEY, body text); INSERT INTO v VALUES (1, '" + leaver + "')")
		began := time.Now()
		if got := db.keepers(t, "v"); got != "" || time.Since(began) > horizonBehind*time.Millisecond/2 {
			t.Errorf("without deleted rows it took %v, and names %q", time.Since(began), got)
		}
		reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM v")
		s.run("DELETE FROM v")
		if got := db.keepers(t, "v"); !strings.Contains(got, "the snapshot of session") {
			t.Errorf("beside an old snapshot: %q", got)
		}
		reader.expect("SELECT body FROM v", leaver)
		reader.run("COMMIT")
		if got := db.keepers(t, "v"); got != "" || db.filesWithLeaver(t) != nil {
			t.Errorf("after that snapshot: %q, %v", got, db.filesWithLeaver(t))
		}
	})
}

// A router's request is a statement, whose snapshot may precede a deletion that the erasure has to wait for.
func TestEraseOutlivesItsOwnSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSQL(t, vfs.NewMem())
		defer closeShard(t, db.Shard)
		s, other := db.session(), db.session()
		s.run("CREATE TABLE v (k int PRIMARY KEY, body text); INSERT INTO v VALUES (1, '" + leaver + "')")
		time.AfterFunc(time.Second, func() { other.run("DELETE FROM v") })
		s.expect(`SELECT pg_sleep(2) IS NOT NULL AND
			helios.erase(json_build_object('tables', ARRAY['v'::regclass::bigint])::text) NOT LIKE '%snapshot%'`, "t")
		if names := db.filesWithLeaver(t); names != nil {
			t.Errorf("%v have deleted rows", names)
		}
	})
}

// A damaged store that was set aside keeps its rows until an operator deletes it.
func TestVacuumFullNamesFilesSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		files, err := integrity.Open(fs, "data", slog.New(slog.DiscardHandler))
		succeed(t, err)
		db := sqlOn(t, openSlots(t, fs, testSlots, func(o *Options) { o.Integrity = files }))
		defer closeShard(t, db.Shard)
		db.session().run("CREATE TABLE v (k int PRIMARY KEY)")
		succeed(t, fs.MkdirAll("data/set-aside/20000101T000000.000/db", 0o700))
		if got := db.keepers(t, "v"); !strings.Contains(got, "set-aside") {
			t.Errorf("beside a damaged store: %q", got)
		}
		succeed(t, fs.RemoveAll("data/set-aside"))
		if got := db.keepers(t, "v"); got != "" {
			t.Errorf("after its deletion: %q", got)
		}
	})
}

// A finished comparison of the nodes keeps no rows.
func TestVacuumFullAfterComparison(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openSQL(t, vfs.NewMem())
		defer closeShard(t, db.Shard)
		s := db.session()
		s.run("CREATE TABLE v (k int PRIMARY KEY, body text); INSERT INTO v VALUES (1, '" + leaver + "')")
		mustFlush(t, db)
		comparison, err := db.Checkpoint(t.Context())
		succeed(t, err)
		comparison.End(t.Context())
		s.run("DELETE FROM v")
		if got := db.keepers(t, "v"); got != "" || db.filesWithLeaver(t) != nil {
			t.Errorf("%q keeps the rows in %v", got, db.filesWithLeaver(t))
		}
	})
}
