package shard

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/internal/shard/storage"
	"github.com/heliosdb/helios/internal/shard/tablecodec"
	"github.com/heliosdb/helios/internal/sql/catalog"
	"github.com/heliosdb/helios/internal/sql/exec"
	"github.com/heliosdb/helios/wal"
)

// check compares a table with its indexes, and returns what is wrong by index.
func (s *sqlSession) check(cat *catalog.Catalog, table *catalog.Relation) string {
	s.t.Helper()
	var found exec.TableCheck
	if err := json.Unmarshal([]byte(s.run(fmt.Sprintf("SELECT helios.check_table(%d)", table.OID))), &found); err != nil {
		s.t.Fatal(err)
	}
	var faults []string
	for _, x := range found.Indexes {
		rel, _ := cat.ByOID(x.OID)
		for _, f := range x.Faults(nil) {
			faults = append(faults, rel.Name+": "+f)
		}
	}
	return strings.Join(faults, "\n")
}

// sound holds that all indexes say what the rows do.
func (s *sqlShard) sound() {
	s.t.Helper()
	cat, client := s.Catalog(), s.session()
	for rel := range cat.Relations() {
		if rel.Kind != catalog.KindTable || rel.Virtual {
			continue
		}
		if faults := client.check(cat, rel); faults != "" {
			s.t.Errorf("%s: %s", rel.Name, faults)
		}
	}
}

// TestCheck holds that a check finds every way in which an index can differ from its table.
func TestCheck(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s := db.session()
	s.run("CREATE TABLE v (id int PRIMARY KEY, e vector(3), k int)")
	s.run("INSERT INTO v SELECT g, ARRAY[g % 101, g % 89, g % 67]::vector, g % 10 FROM generate_series(1, 2000) g")
	s.run("CREATE INDEX plain ON v (k) WHERE k < 5; CREATE INDEX near ON v USING hnsw (e vector_l2_ops)")
	db.ready("near")
	db.sound()

	cat := db.Catalog()
	rel, _ := cat.Relation("public", "v")
	tb, err := db.table(t.Context(), cat, rel)
	if err != nil {
		t.Fatal(err)
	}
	plain, near := tb.Indexes[0], tb.Vectors[0]
	entryOf := func(x *tablecodec.Index, id int) (key, value []byte) {
		t.Helper()
		sn := db.store().Snapshot(db.store().Visible(), skipIntents)
		defer sn.Close()
		prefix := tablecodec.TablePrefix(rel.StorageID())
		it := sn.Scan(prefix, tablecodec.PrefixEnd(prefix), false)
		defer it.Close()
		for it.Next() {
			row, err := tb.Decode(it.Version().Value, nil)
			if err != nil {
				t.Fatal(err)
			}
			if row[0].AsInt() != int64(id) {
				continue
			}
			e, _, err := tb.Entry(x, tablecodec.UnitOfRowKey(it.Version().Key), row)
			if err != nil {
				t.Fatal(err)
			}
			v, _, err := sn.Get(e.Key)
			if err != nil {
				t.Fatal(err)
			}
			return e.Key, v.Value
		}
		t.Fatalf("no row %d", id)
		return nil, nil
	}
	write := func(change func(*storage.Batch)) {
		t.Helper()
		var b storage.Batch
		change(&b)
		if _, err := db.pipeline.Log(t.Context(), wal.TypeIngest, func(hlc.Timestamp) ([]byte, error) { return b.Encode(), nil }); err != nil {
			t.Fatal(err)
		}
	}
	plainKey, _ := entryOf(plain, 12)
	nearKey, value := entryOf(near, 12)
	_, other := entryOf(near, 50)
	for _, c := range []struct {
		damage, repair func(*storage.Batch)
		want           string
	}{
		{
			func(b *storage.Batch) { b.Delete(plainKey) }, func(b *storage.Batch) { b.Put(plainKey, nil) },
			"plain: 1 of 1000 rows have no entry, such as (id)=(12)",
		},
		{
			func(b *storage.Batch) { b.Delete(nearKey) }, func(b *storage.Batch) { b.Put(nearKey, value) },
			"near: 1 of 2000 rows have no entry, such as (id)=(12)",
		},
		{
			func(b *storage.Batch) { b.Put(nearKey, other) }, func(b *storage.Batch) { b.Put(nearKey, value) },
			"near: 1 of 2000 rows have the entry of another vector, such as (id)=(12)",
		},
		{
			func(b *storage.Batch) { b.Put(append(nearKey, 7), value) }, func(b *storage.Batch) { b.Delete(append(nearKey, 7)) },
			"near: 1 entries have no row",
		},
	} {
		write(c.damage)
		if got := s.check(cat, rel); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
		write(c.repair)
		db.sound()
	}

	ix := db.ready("near")
	op := storage.Batch{}
	op.Delete(nearKey)
	db.vectors.Commit(&op, db.store().Visible()) // heard of by the index alone
	if got := s.check(cat, rel); got != "near: the in-memory index differs from the stored entries" || ix.View().Rows() != 1999 {
		t.Errorf("with a row that only the store has: %s", got)
	}
}

// TestCheckAtOldSnapshot checks at a snapshot whose catalog is no longer among the recent ones, and whose rows
// have changed since.
func TestCheckAtOldSnapshot(t *testing.T) {
	db := openSQL(t, vfs.NewMem())
	defer closeShard(t, db.Shard)
	s, old := db.session(), db.session()
	s.run(storedTable)
	ix := db.ready("near")
	cat := db.Catalog()
	rel, _ := cat.Relation("public", "v")
	old.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM v")
	at := db.Visible()
	s.run("UPDATE v SET e = e + e WHERE id <= 3; DELETE FROM v WHERE id = 4")
	for i := range catalogcache.Kept + 1 {
		s.run(fmt.Sprintf("CREATE TABLE later%d (id int)", i))
	}
	if faults := old.check(cat, rel); faults != "" {
		t.Error(faults)
	}
	if keys := slices.Collect(ix.View().Superseded(uint64(at))); len(keys) != 4 {
		t.Errorf("%d rows count as superseded, want 4", len(keys))
	}
}
