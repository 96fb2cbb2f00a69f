package storage

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
)

// sectorGuardFS is a file system that takes an unreadable sector of a table or value file for damage. A disk reports one
// as EIO, which Pebble passes on unmarked.
type sectorGuardFS struct {
	vfs.FS
	watch *damageWatch
}

func (g sectorGuardFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := g.FS.Open(name, opts...)
	if err != nil || !strings.HasSuffix(name, tableExt) && !strings.HasSuffix(name, valueFileExt) {
		return f, err
	}
	return &sectorGuardFile{File: f, name: name, watch: g.watch}, nil
}

type sectorGuardFile struct {
	vfs.File
	name  string
	watch *damageWatch
}

// ReadAt tries a read that fails with EIO once more, and then reports the damage.
func (f *sectorGuardFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	if err == nil || !errors.Is(err, syscall.EIO) {
		return n, err
	}
	if n, err = f.File.ReadAt(b, offset); !errors.Is(err, syscall.EIO) {
		return n, err
	}
	cause := fmt.Errorf("%w: the disk cannot read %d bytes at offset %d (input/output error)", ErrCorrupt, len(b), offset)
	return n, f.watch.report(&integrity.Error{File: f.name, Cause: cause})
}
