package shard

import (
	"fmt"
	"testing"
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
