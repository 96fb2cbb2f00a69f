package shard

import "testing"

// TestCatalogsShareRelations holds that the catalogs which are kept have what is in a table once,
// however many definitions of other things come after it.
func TestCatalogsShareRelations(t *testing.T) {
	fs := syncedRoot(t)
	s := openSQL(t, fs)
	defer func() { closeShard(t, s.Shard) }()
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 1 + 1)")
	before, _ := s.Catalog().Relation("public", "t")
	a.run("CREATE TABLE u (id int PRIMARY KEY)")
	now, _ := s.Catalog().Relation("public", "t")
	if now != before {
		t.Error("a table that has not changed was read again")
	}
	a.run("CREATE TYPE mood AS ENUM ('sad')")
	a.run("ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'")
	if now, _ = s.Catalog().Relation("public", "t"); now == before || &now.Columns[0] != &before.Columns[0] {
		t.Error("after a type has changed a table needs a new address, by which it is compiled again, but not new columns")
	}
	a.run("ALTER TABLE t ADD COLUMN m int")
	if now, _ = s.Catalog().Relation("public", "t"); len(now.Columns) != 3 || len(before.Columns) != 2 {
		t.Errorf("%d columns after one was added to %d", len(now.Columns), len(before.Columns))
	}
}
