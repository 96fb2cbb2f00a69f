package storage

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestShortRangesArePointDeletions erases keys one range each. Beyond the budget, only the long
// range, and the one that a record of the same Pebble batch has written into, may become tombstones.
func TestShortRangesArePointDeletions(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	mustApply(t, s, 1, Commit(10, everyNth(0, 1, 2100, "a")))
	mustApply(t, s, 2, Commit(20, everyNth(0, 1, 2100, "b")))
	erase := batchOf(func(b *Batch) {
		for i := range 2050 {
			b.DeleteRange(fmt.Appendf(nil, "k%04d", i), fmt.Appendf(nil, "k%04d\x00", i))
		}
		b.DeleteRange([]byte("k2060"), []byte("k2090"))
	})
	if err := s.Apply(Position{Term: 1, LSN: 4}, Commit(30, everyNth(2049, 1, 2051, "c")), Commit(40, erase)); err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(valuesAt(t, s, 10), valuesAt(t, s, 40)), "map[a:20]map[b:19 c:1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		t.Fatal(err)
	}
	var tombstones uint64
	for _, level := range levels {
		for _, table := range level {
			tombstones += table.Properties.NumRangeDeletions
		}
	}
	if tombstones > uint64(tombstonesPerFlush+2) {
		t.Errorf("%d range tombstones, want at most %d", tombstones, tombstonesPerFlush+2)
	}
}
