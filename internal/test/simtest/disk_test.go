package simtest

import (
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// disk is a machine's disk in one life. It can be told to take the power away just
// before one of the next changes that are made to it, which is where bugs of durability
// live. It never waits: who sleeps with a lock in hand would stop the bubble's clock.
type disk struct {
	vfs.FS
	mem   *memFS
	left  atomic.Int64 // changes until the power goes; 0 or less: it stays
	yield atomic.Int64 // how often a sync lets others run: a slow disk
	off   func()
	full  *atomic.Bool

	failure atomic.Pointer[ioFailure] // nil: no change is going to fail
	failed  atomic.Bool               // one has failed, so the node may exit
}

// ioFailure makes one change to a kind of file fail. Later changes succeed, so that a node which tries
// again, or takes a second sync as proof of the first, gets away with it until the power goes.
type ioFailure struct {
	inPath string
	left   atomic.Int64 // changes until then
}

// spillFiles is in the paths of sorts and of large transactions. A node must survive their failure.
const spillFiles = "/open/"

func newDisk(mem *vfs.MemFS, off func()) *disk {
	d := &disk{mem: &memFS{MemFS: mem}, off: off}
	d.FS = errorfs.Wrap(d.mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			for range d.yield.Load() {
				runtime.Gosched()
			}
		}
		if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
			return nil
		}
		if d.left.Add(-1) == 0 {
			d.off()
		}
		if f := d.failure.Load(); f != nil && strings.Contains(op.Path, f.inPath) && f.left.Add(-1) == 0 {
			d.failed.Store(f.inPath != spillFiles)
			return syscall.EIO
		}
		return nil
	}))
	return d
}

// GetDiskUsage reports a large disk, which is empty or full.
func (d *disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if d.full.Load() {
		return vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 200 << 20}, nil
	}
	return vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 40}, nil
}

// memFS keeps CrashClone from running during Link or Lock. Both take MemFS's read lock twice, so
// CrashClone, which takes the write lock, could deadlock with them.
type memFS struct {
	*vfs.MemFS
	mu sync.Mutex
}

func (fs *memFS) Link(oldname, newname string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.MemFS.Link(oldname, newname)
}

func (fs *memFS) Lock(name string) (io.Closer, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.MemFS.Lock(name)
}

func (fs *memFS) CrashClone(cfg vfs.CrashCloneCfg) *vfs.MemFS {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.MemFS.CrashClone(cfg)
}
