package storage

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestScratchKeepsValuesOfAnyLength(t *testing.T) {
	s, err := OpenScratch(vfs.NewMem(), "open", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var drafts []Draft
	for i, n := range []int{loggedBytesMin, 0, loggedBytesMin - 1, 3 * scratchBatch, 1, 5000} {
		drafts = append(drafts, Draft{Key: []byte{byte(i)}, Value: bytes.Repeat([]byte{byte(i + 1)}, n), Number: i})
	}
	for part := range slices.Chunk(drafts, 3) {
		if err := s.Write(slices.Values(part)); err != nil {
			t.Fatal(err)
		}
	}
	all := func(int) bool { return true }
	scan := s.Scan(nil, nil, false, all)
	defer scan.Close()
	for _, want := range drafts {
		if got, ok, err := s.Find(want.Key, all); !ok || !bytes.Equal(got.Value, want.Value) {
			t.Errorf("Find(%x): %d bytes, %v", want.Key, len(got.Value), err)
		}
		if !scan.Next() || !bytes.Equal(scan.Draft().Value, want.Value) {
			t.Errorf("scan at %x: %d bytes, %v", want.Key, len(scan.Draft().Value), scan.Err())
		}
	}
	if _, err := s.values.file.WriteAt([]byte{0}, 9); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Find(drafts[0].Key, all); err == nil {
		t.Error("a damaged value was read")
	}
}
