package wal

import (
	"bytes"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestLargeRecordShowsProgress: a record of several sync steps is synced in steps, DiskOps grows
// from each sync to the next, and the record reads back whole.
func TestLargeRecordShowsProgress(t *testing.T) {
	var watched atomic.Pointer[Log]
	var seen []uint64 // DiskOps at each sync; only the writer appends
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if l := watched.Load(); l != nil && op.Kind == errorfs.OpFileSyncData {
			seen = append(seen, l.diskOps.Load())
		}
		return nil
	}))
	l := mustOpen(t, Options{FS: fs, Dir: "wal", SegmentBytes: 3 * syncStepBytes})
	start := mustAppend(t, l, 1, TypeTermStart, nil)
	mustFlush(t, l)
	watched.Store(l)
	large := bytes.Repeat([]byte("0123456"), int(2*syncStepBytes+1000)/7)
	mustAppend(t, l, 1, TypeTxn, large)
	mustFlush(t, l)
	watched.Store(nil)
	if len(seen) != 3 || seen[0] >= seen[1] || seen[1] >= seen[2] {
		t.Errorf("DiskOps at the syncs: %v, want three growing values", seen)
	}
	closeTest(t, l)
	l = mustOpen(t, Options{FS: fs, Dir: "wal", SegmentBytes: 3 * syncStepBytes})
	defer closeTest(t, l)
	if got := readAll(t, l, start); len(got) != 1 || !bytes.Equal(got[0].Payload, large) {
		t.Errorf("read %d records, want the large one unchanged", len(got))
	}
}
