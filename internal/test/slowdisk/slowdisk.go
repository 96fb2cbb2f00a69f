// Package slowdisk counts and delays what a shard reads from the files of its store and its orders.
package slowdisk

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Disk wraps a file system. It is safe for concurrent use.
type Disk struct {
	vfs.FS
	Reads, Bytes atomic.Int64
	Delay        atomic.Int64 // of each read, in nanoseconds
}

type file struct {
	vfs.File
	disk *Disk
}

func (d *Disk) counted(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f, d}, nil
}

// Open counts the reads of the store's tables and blob files.
func (d *Disk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if !strings.HasSuffix(name, ".sst") && !strings.HasSuffix(name, ".blob") {
		return d.FS.Open(name, opts...)
	}
	return d.counted(d.FS.Open(name, opts...))
}

// OpenReadWrite counts the reads of the orders' files.
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	if !strings.Contains(name, "orders") {
		return d.FS.OpenReadWrite(name, category, opts...)
	}
	return d.counted(d.FS.OpenReadWrite(name, category, opts...))
}

func (f file) ReadAt(p []byte, offset int64) (int, error) {
	f.disk.Reads.Add(1)
	f.disk.Bytes.Add(int64(len(p)))
	time.Sleep(time.Duration(f.disk.Delay.Load()))
	return f.File.ReadAt(p, offset)
}
