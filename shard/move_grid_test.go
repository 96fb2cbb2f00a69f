package shard

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/heliosdb/helios/internal/cluster/placement"
	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestMovesIgnoreEmptyTables counts the key ranges that a move reads, at a number of empty tables and at ten times that.
func TestMovesIgnoreEmptyTables(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a := s.session()
	a.run("CREATE TABLE t (id int PRIMARY KEY)")
	a.run("INSERT INTO t VALUES (1), (2), (3)")
	tables := 0
	for _, size := range []int{10, 100} {
		for ; tables < size; tables++ {
			a.run(fmt.Sprintf("CREATE TABLE empty%d (id int PRIMARY KEY)", tables))
		}
		grids, _, err := MoveGrids{s.Shard}.ToCopy(slots())
		if err != nil || len(grids) != 1 || len(grids[0].Tables) != size+1 {
			t.Fatalf("the grids are %v, %v", grids, err)
		}
		if ranges, err := (MoveGrids{s.Shard}).Occupied(grids[0]); err != nil || len(ranges) == 0 || len(ranges) > 3 {
			t.Errorf("with %d empty tables %d ranges are copied, %v", size, len(ranges), err)
		}
		before := s.Stats().Store.RangesScanned
		d, err := s.Digest(t.Context(), slots(), 0, s.Visible())
		if scanned := s.Stats().Store.RangesScanned - before; err != nil || d.Rows != 3 || scanned > 10 {
			t.Errorf("with %d empty tables the digest scans %d ranges for %d rows, %v", size, scanned, d.Rows, err)
		}
	}
}

// TestDigestsOfManyTables compares the digests of some slots with those of each pair of a table and a slot, for a small
// grid and for one that is scanned as a whole.
func TestDigestsOfManyTables(t *testing.T) {
	s := openSQL(t, syncedRoot(t))
	defer closeShard(t, s.Shard)
	a, tables := s.session(), 0
	units := slices.DeleteFunc(slots(), func(u placement.Unit) bool { return u.N%4 == 1 })
	for _, size := range []int{2, 20, 200} {
		for ; tables < size; tables++ {
			a.run(fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, n int)", tables))
			a.run(fmt.Sprintf("INSERT INTO t%d SELECT generate_series(%[1]d, %[1]d + 9), 0", tables))
		}
		since := s.Visible()
		for i := 0; i < size; i += 7 {
			a.run(fmt.Sprintf("UPDATE t%d SET n = n + 1", i))
			a.run(fmt.Sprintf("DELETE FROM t%d WHERE id %% 5 = 0", i))
		}
		at := s.Visible()
		a.run("UPDATE t0 SET n = -1")
		want, err := s.store().Changes(s.Ranges(units), since, at)
		if got, failure := s.Digest(t.Context(), units, since, at); cmp.Or(err, failure) != nil || got != want || got.Rows == 0 {
			t.Errorf("the changes of %d tables are %v, want %v: %v", size, got, want, cmp.Or(err, failure))
		}
		want = storage.Digest{}
		for _, r := range s.Ranges(units) {
			d, failure := s.store().Digest(r[0], r[1], at)
			want, err = want.Add(d), cmp.Or(err, failure)
		}
		if got, failure := s.Digest(t.Context(), units, 0, at); cmp.Or(err, failure) != nil || got != want {
			t.Errorf("the rows of %d tables are %v, want %v: %v", size, got, want, cmp.Or(err, failure))
		}
	}
}
