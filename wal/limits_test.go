package wal

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"
)

// TestWrittenLogIsReadable draws the sizes of segments, anew for each start, and records that just fit, or exceed
// them. Recovery, readers and the file check must accept all that was appended.
func TestWrittenLogIsReadable(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		fs, records := vfs.NewMem(), 0
		for term := uint32(1); term <= 3; term++ {
			space := rapid.IntRange(pageBytes, 3*pageBytes).Draw(rt, "segment")
			l, err := Open(Options{FS: fs, Dir: "log", SegmentBytes: int64(dataOffset + space), TailBytes: 1})
			if err != nil {
				rt.Fatal(err)
			}
			mustAppend(t, l, term, TypeTermStart, nil)
			sizes := []int{0, space - 2*HeaderBytes, space - HeaderBytes, space - HeaderBytes + 1, 3 * space}
			for range 3 {
				mustAppend(t, l, term, TypeTxn, make([]byte, rapid.SampledFrom(sizes).Draw(rt, "size")))
			}
			mustFlush(t, l)
			files, _ := logFiles{l}.Files()
			for _, f := range files {
				noError(t, logFiles{l}.Check(f.Name, func(int) error { return nil }))
			}
			if records += 4; len(readAll(t, l, 0)) != records {
				rt.Errorf("not all of %d records are read", records)
			}
			closeTest(t, l)
		}
	})
}
