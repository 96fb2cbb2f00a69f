package simworld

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

// Disk is a machine's disk in one life. It can be told to take the power away just
// before one of the next changes that are made to it, which is where bugs of durability
// live. It never waits: who sleeps with a lock in hand would stop the bubble's clock.
type Disk struct {
	vfs.FS
	mem     *memFS
	options DiskOptions
	left    atomic.Int64 // changes until the power goes; 0 or less: it stays

	failure atomic.Pointer[ioFailure] // nil: no change is going to fail
	failed  atomic.Pointer[ioFailure] // the last one that struck
}

// DiskOptions describes a Disk. The zero value is a fast disk with plenty of free space.
type DiskOptions struct {
	Yields   int         // how often a sync lets others run: a slow disk
	Full     func() bool // whether it is below the floor of free space; nil: never
	PowerOff func()      // called when the count of PowerOffWithin runs out
}

// ioFailure makes one change to a kind of file fail.
type ioFailure struct {
	inPath string
	left   atomic.Int64 // changes until then
}

// NewDisk returns a disk that holds the given files.
func NewDisk(files *vfs.MemFS, o DiskOptions) *Disk {
	d := &Disk{mem: &memFS{MemFS: files}, options: o}
	d.FS = errorfs.Wrap(d.mem, errorfs.InjectorFunc(d.inject))
	return d
}

func (d *Disk) inject(op errorfs.Op) error {
	switch op.Kind {
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		for range d.options.Yields {
			runtime.Gosched()
		}
	}
	if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
		return nil
	}
	if d.left.Add(-1) == 0 {
		d.options.PowerOff()
	}
	if f := d.failure.Load(); f != nil && strings.Contains(op.Path, f.inPath) && f.left.Add(-1) == 0 {
		d.failed.Store(f)
		return syscall.EIO
	}
	return nil
}

// PowerOffWithin calls DiskOptions.PowerOff before the last of so many changes.
func (d *Disk) PowerOffWithin(changes int64) { d.left.Store(changes) }

// FailWithin fails the last of so many changes to files whose path contains a text. Later changes
// succeed, so that a node which tries again, or takes a second sync as proof of the first, gets away
// with it until the power goes.
func (d *Disk) FailWithin(changes int64, inPath string) {
	f := &ioFailure{inPath: inPath}
	f.left.Store(changes)
	d.failure.Store(f)
}

// Failed reports whether a change has failed, and the text that FailWithin was given for the last one.
func (d *Disk) Failed() (inPath string, failed bool) {
	if f := d.failed.Load(); f != nil {
		return f.inPath, true
	}
	return "", false
}

// CrashClone returns the files that a loss of power would leave now. The disk's files must come from
// vfs.NewCrashableMem.
func (d *Disk) CrashClone(cfg vfs.CrashCloneCfg) *vfs.MemFS { return d.mem.CrashClone(cfg) }

// GetDiskUsage reports a large disk, which is empty or full.
func (d *Disk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if d.options.Full != nil && d.options.Full() {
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
