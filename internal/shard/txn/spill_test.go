package txn

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/internal/shard/storage"
)

// TestSpillFails breaks the disk while a transaction moves its changes to files: what it takes back
// then is not committed, and what it had before is.
func TestSpillFails(t *testing.T) {
	const (
		mb   = 1 << 20
		many = 41 // MB: more than a scratch keeps in memory
	)
	var (
		broken atomic.Bool
		writes atomic.Int64
	)
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
			return nil
		}
		if writes.Add(1); broken.Load() {
			return syscall.ENOSPC
		}
		return nil
	}))
	s, err := storage.Open(storage.Options{FS: vfs.NewMem(), Dir: "db"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	tx := New(1, s, NewLocks(time.Second, nil), Options{MaxBytes: (many - 1) * mb, Spill: func() (*storage.Scratch, error) {
		return storage.OpenScratch(disk, "scratch", nil)
	}})
	defer tx.End()
	value := make([]byte, mb)
	load := func(name string) (err error) {
		for i := 0; i < many && err == nil; i++ {
			err = tx.Put(fmt.Appendf(nil, "table-%s%02d", name, i), value)
		}
		return err
	}
	if err := load("a"); err != nil || !tx.Spilled() {
		t.Fatalf("the first load: %v, in files: %v", err, tx.Spilled())
	}
	for before := int64(-1); before < writes.Load(); time.Sleep(100 * time.Millisecond) { // its last flush
		before = writes.Load()
	}
	tx.Savepoint("s")
	broken.Store(true)
	if err := load("b"); err == nil {
		t.Fatal("a broken disk took all")
	}
	broken.Store(false)
	tx.RollbackTo("s")
	if err := tx.Put([]byte("table-c"), value); err != nil {
		t.Fatal(err)
	}
	if _, there, err := tx.Newest([]byte("table-b00")); there || err != nil {
		t.Errorf("a row that was rolled back is there: %v %v", there, err)
	}
	var got []string
	err = tx.Parts(nil, nil, mb, func(b *storage.Batch) error {
		for op := range b.Ops() {
			got = append(got, string(op.Key[:len("table-a")]))
		}
		return nil
	})
	want := append(slices.Repeat([]string{"table-a"}, many), "table-c")
	if !slices.Equal(got, want) || err != nil {
		t.Errorf("committed %v, %v", got, err)
	}
}

// TestSharedStoreOutlivesFailure fills the disk at each write of one transaction's spill in turn. Another user of the
// same store must keep its changes, spill more, and remove the files when it ends.
func TestSharedStoreOutlivesFailure(t *testing.T) {
	for failed, fit := true, int64(0); failed; fit++ {
		var room atomic.Int64
		room.Store(math.MaxInt64)
		disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && room.Add(-1) < 0 {
				return syscall.ENOSPC
			}
			return nil
		}))
		budget := NewBudget(1 << 30)
		budget.held.Store(2 << 30)
		locks := NewLocks(time.Second, budget)
		o := Options{MaxBytes: 1, Spill: func() (*storage.Scratch, error) { return storage.OpenSmallScratch(disk, "scratch", nil) }}
		stays, fails := New(1, nil, locks, o), New(2, nil, locks, o)
		put := func(tx *Tx, key string) error { return tx.Put([]byte(key), bytes.Repeat([]byte(key), 2000)) }
		if err := put(stays, "a"); err != nil {
			t.Fatal(err)
		}
		room.Store(fit)
		failed = put(fails, "b") != nil
		room.Store(math.MaxInt64)
		fails.End()
		var got string
		err := errors.Join(put(stays, "c"), stays.Parts(nil, nil, 1, func(b *storage.Batch) error {
			for op := range b.Ops() {
				got += string(op.Value)
			}
			return nil
		}))
		if err != nil || got != strings.Repeat("a", 2000)+strings.Repeat("c", 2000) {
			t.Errorf("after %d writes: %d bytes, %v", fit, len(got), err)
		}
		stays.End()
		if left, _ := disk.List(""); len(left) > 0 || budget.Held() != 2<<30 {
			t.Errorf("after %d writes: files %v are left, and %d bytes", fit, left, budget.Held()-2<<30)
		}
	}
}
