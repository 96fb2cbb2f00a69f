package storage

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// TestFlushFails holds that nobody waits for a flush that never comes, once the disk has failed,
// and that the store can be closed then.
func TestFlushFails(t *testing.T) {
	var broken atomic.Bool
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return syscall.EIO
		}
		return nil
	}))
	s, err := Open(Options{FS: disk, Dir: "store"})
	if err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, 10, Commit(1, batchOf(func(b *Batch) { b.Put([]byte("a"), []byte("1")) })))
	broken.Store(true)
	for range 2 {
		if err := s.Flush(); err == nil {
			t.Error("a flush to a broken disk succeeded")
		}
	}
	if err := s.Checkpoint("copy"); err == nil {
		t.Error("a checkpoint on a broken disk succeeded")
	}
	s.Close() //nolint:errcheck // its disk has failed
}

// TestSlowFlushFails fills the memory of a store while it is being flushed, and then fails that flush:
// who waits for room gets the error, and the store can be closed.
func TestSlowFlushFails(t *testing.T) {
	full := make(chan struct{})
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if ext := filepath.Ext(op.Path); op.Kind == errorfs.OpCreate && (ext == ".sst" || ext == ".blob") {
			<-full
			return syscall.ENOSPC
		}
		return nil
	}))
	s, err := Open(Options{FS: disk, Dir: "store"})
	if err != nil {
		t.Fatal(err)
	}
	value := noise(1 << 20)
	var applied atomic.Int64
	done := make(chan error, 1)
	go func() {
		for i := 1; ; i++ {
			if err := s.Apply(Position{LSN: wal.LSN(i)}, Commit(hlc.Timestamp(i), batchOf(func(b *Batch) { b.Put([]byte("a"), value) }))); err != nil {
				done <- err
				return
			}
			applied.Store(int64(i))
		}
	}()
	for before := int64(-1); before < applied.Load(); time.Sleep(time.Second) {
		before = applied.Load()
	}
	if got := applied.Load(); got > int64(2*memTablesMax*memTableBytes>>20) {
		t.Errorf("%d MB are in memory", got)
	}
	close(full)
	select {
	case err := <-done:
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("it ended with: %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("a record still waits for room")
	}
	s.Close() //nolint:errcheck // its disk has failed
}

// TestImportFillsDisk holds that a copy breaks off when the disk is full: Pebble would try its flush
// for ever, and let nobody write more.
func TestImportFillsDisk(t *testing.T) {
	const free = 8 << 20
	var written atomic.Int64
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && written.Load() > free {
			return syscall.ENOSPC
		}
		return nil
	}))
	value := noise(1 << 20)
	done := make(chan error, 1)
	go func() {
		done <- Import(Options{FS: disk, Dir: "store"}, nil, func(_ func(func(Part) error) error, to Taker) error {
			for i := range 200 {
				written.Add(int64(len(value)))
				if err := to.Put(prefixOf(spaceData, []byte{byte(i)}), value); err != nil {
					return err
				}
			}
			return errors.New("a full disk took 200 MB")
		})
	}()
	select {
	case err := <-done:
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("the copy ended with: %v", err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("the copy waits for room")
	}
}
