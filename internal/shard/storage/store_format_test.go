package storage

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestRefusedStoreIsNotConverted: Helios' version is checked before Pebble raises its own format
// or writes any file.
func TestRefusedStoreIsNotConverted(t *testing.T) {
	const older = pebble.FormatColumnarBlocks
	fs := vfs.NewMem()
	db, err := pebble.Open("db", &pebble.Options{FS: fs, Comparer: comparer, FormatMajorVersion: older, DisableWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(db.Set(keyFormat, []byte{99, 0, 0, 0}, pebble.NoSync), db.Flush(), db.Close()); err != nil {
		t.Fatal(err)
	}
	files := func() []string {
		names, err := fs.List("db")
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(names)
		return names
	}
	before := files()
	if _, err := Open(Options{FS: fs, Dir: "db"}); !errors.Is(err, ErrFormat) {
		t.Errorf("Open = %v, want ErrFormat", err)
	}
	if after := files(); !slices.Equal(after, before) { // the format is in the name of a marker file
		t.Errorf("the files were %v and are %v", before, after)
	}
}

// TestPebbleFormatIsPinned: a new number needs a protocol version, a row in docs/format/README.md
// and a fixture.
func TestPebbleFormatIsPinned(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	if got := s.db.FormatMajorVersion(); got != 24 {
		t.Errorf("new stores have Pebble's format %d, want 24", got)
	}
}
