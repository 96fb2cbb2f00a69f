package shard

import (
	"fmt"
	"testing"
	"time"

	"github.com/heliosdb/helios/internal/shard/catalogcache"
	"github.com/heliosdb/helios/wal"
)

// TestCatalogsShareRelations holds that the catalogs which are kept have what is in a table once,
// however many definitions of other things come after it.
func TestCatalogsShareRelations(t *testing.T) {
	fs := syncedRoot(t)
	s := openSQL(t, fs)
	defer func() { closeShard(t, s.Shard) }()
	a := s.session()
	a.run("CREATE TYPE mood AS ENUM ('sad')")
	a.run("CREATE TABLE t (id int PRIMARY KEY, n mood DEFAULT 'sad')")
	before, _ := s.Catalog().Relation("public", "t")
	a.run("CREATE TABLE u (id int PRIMARY KEY)")
	now, _ := s.Catalog().Relation("public", "t")
	if now != before {
		t.Error("a table that has not changed was read again")
	}
	plain, _ := s.Catalog().Relation("public", "u")
	a.run("ALTER TYPE mood ADD VALUE 'blue'")
	if now, _ = s.Catalog().Relation("public", "u"); now != plain {
		t.Error("a table that uses no type or function of the database was copied")
	}
	if now, _ = s.Catalog().Relation("public", "t"); now == before || &now.Columns[0] != &before.Columns[0] {
		t.Error("after a type has changed a table needs a new address, by which it is compiled again, but not new columns")
	}
	a.run("ALTER TABLE t ADD COLUMN m int")
	if now, _ = s.Catalog().Relation("public", "t"); len(now.Columns) != 3 || len(before.Columns) != 2 {
		t.Errorf("%d columns after one was added to %d", len(now.Columns), len(before.Columns))
	}
}

// TestDefinitionsAreFlushed: a run of definitions does not pile up in one memtable, where reads of
// the catalog's mark would step over all of them.
func TestDefinitionsAreFlushed(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer func() { closeShard(t, s.Shard) }()
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	var halfway wal.LSN
	for i := range catalogcache.DefinitionsPerFlush {
		if i == catalogcache.DefinitionsPerFlush/2 {
			halfway = s.Applied()
		}
		a.run(fmt.Sprintf("COMMENT ON TABLE t IS '%d'", i))
	}
	for limit := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
		durable, err := s.store().DurableApplied()
		if durable.LSN > halfway {
			return
		}
		if err != nil || time.Now().After(limit) {
			t.Fatalf("the store is durable up to %v, want above %v: %v", durable.LSN, halfway, err)
		}
	}
}
