package storage

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tallyFile counts what is written to it, and fails each write with err.
type tallyFile struct {
	vfs.File
	writes, bytes, synced int
	err                   error
}

func (f *tallyFile) Write(p []byte) (int, error) {
	f.writes, f.bytes = f.writes+1, f.bytes+len(p)
	return len(p), f.err
}

func (f *tallyFile) Sync() error                { f.synced = f.bytes; return nil }
func (f *tallyFile) SyncData() error            { return f.Sync() }
func (f *tallyFile) SyncTo(int64) (bool, error) { return true, f.Sync() }
func (f *tallyFile) Close() error               { return f.Sync() }

func TestSyncsCoverBufferedWrites(t *testing.T) {
	for name, end := range map[string]func(vfs.File) error{
		"Sync": vfs.File.Sync, "SyncData": vfs.File.SyncData, "Close": vfs.File.Close,
		"SyncTo": func(f vfs.File) error { _, err := f.SyncTo(1); return err },
	} {
		for _, fault := range []error{nil, errors.New("the disk is full")} {
			disk := &tallyFile{err: fault}
			f := newBufferedFile(disk)
			for range 10 {
				if _, err := f.Write([]byte("block")); err != nil {
					t.Fatal(err)
				}
			}
			if err := end(f); !errors.Is(err, fault) || disk.writes != 1 || fault == nil && disk.synced != 50 {
				t.Errorf("%s with fault %v: %v, after %+v", name, fault, err, disk)
			}
		}
	}
}
