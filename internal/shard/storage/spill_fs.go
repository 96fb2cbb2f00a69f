package storage

import (
	"errors"
	"io"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// scratchFS is the file system of a Scratch, whose store is never opened again. It syncs nothing, and keeps
// Pebble's metadata files in memory: Pebble panics if it cannot write its manifest, so a full disk would otherwise
// stop the node instead of failing one transaction.
type scratchFS struct{ vfs.FS }

// isMetadata reports whether Pebble reads a file only when it opens a store: its manifest, markers, options
// and its log, which is empty.
func (u scratchFS) isMetadata(name string) bool {
	base := u.PathBase(name)
	return strings.HasPrefix(base, "MANIFEST-") || strings.HasPrefix(base, "marker.") || strings.HasSuffix(base, ".dbtmp") || strings.HasSuffix(base, ".log")
}

// Create creates a file that is never synced. A metadata file is kept in memory, and no directory lists it.
func (u scratchFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if u.isMetadata(name) {
		return vfs.NewMem().Create("metadata", category)
	}
	f, err := u.FS.Create(name, category)
	if err != nil {
		return nil, err // Pebble closes any file that it gets
	}
	return unsyncedFile{f}, nil
}

func (u scratchFS) Rename(old, name string) error {
	if u.isMetadata(old) {
		return nil
	}
	return u.FS.Rename(old, name)
}

// OpenDir returns a dummy directory, which takes no descriptor. Pebble opens a directory only to sync it.
func (scratchFS) OpenDir(string) (vfs.File, error) { return vfs.NewMem().OpenDir("/") }

// Link moves a table that Pebble ingests, since nobody needs its old name. The Link of Pebble's
// in-memory file system can deadlock with a simulated crash.
func (u scratchFS) Link(old, name string) error { return u.FS.Rename(old, name) }

// Remove removes a file and ignores a missing one, such as metadata or a name that Link has moved.
func (u scratchFS) Remove(name string) error {
	if err := u.FS.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Lock does nothing: nobody else knows the directory.
func (scratchFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error                { return nil }
func (unsyncedFile) SyncData() error            { return nil }
func (unsyncedFile) SyncTo(int64) (bool, error) { return false, nil }
