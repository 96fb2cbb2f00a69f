package storage

import (
	"errors"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestScratchOnFullDisk fills the disk before each change that a scratch makes to it, among them those
// of its compactions. Its transaction must get the error: nothing may panic, keep running or stay on the disk.
func TestScratchOnFullDisk(t *testing.T) {
	for room, filled := int64(0), true; filled; room++ {
		synctest.Test(t, func(t *testing.T) {
			var changes atomic.Int64
			disk := vfs.NewMem()
			err := useScratch(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				takesRoom := []errorfs.OpKind{errorfs.OpMkdirAll, errorfs.OpOpenDir, errorfs.OpCreate, errorfs.OpRename, errorfs.OpFileWrite, errorfs.OpFileWriteAt}
				if slices.Contains(takesRoom, op.Kind) && changes.Add(1) > room {
					return syscall.ENOSPC
				}
				return nil
			})))
			time.Sleep(time.Minute)
			if filled = changes.Load() > room; err != nil && (!filled || !errors.Is(err, syscall.ENOSPC)) {
				t.Errorf("with room for %d changes: %v", room, err)
			}
			if left, _ := disk.List("/"); len(left) > 0 {
				t.Errorf("with room for %d changes, %v is left", room, left)
			}
		})
	}
}

// useScratch writes enough overlapping tables for a compaction, and finds the last change.
func useScratch(fs vfs.FS) error {
	s, err := OpenScratch(fs, "/scratch", nil)
	if err != nil {
		return err
	}
	defer s.Close()
	last := 4 * flushesMerged
	for n := range last + 1 {
		if err := s.Write(slices.Values([]Draft{{Key: []byte("a"), Number: n, Value: make([]byte, 2000)}, {Key: []byte("z"), Number: n, Deleted: true}})); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	d, _, err := s.Find([]byte("a"), func(int) bool { return true })
	if err == nil && d.Number != last {
		return errors.New("the last change is missing")
	}
	return err
}
