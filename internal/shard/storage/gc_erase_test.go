package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// filesWith returns the tables and value files that contain some bytes.
func filesWith(t *testing.T, s *Store, text []byte) (names []string) {
	t.Helper()
	all := map[string]bool{}
	if err := s.addFiles(all); err != nil {
		t.Fatal(err)
	}
	for name := range all {
		f, err := s.fs.Open(s.fs.PathJoin(s.dir, name))
		if err != nil {
			continue // a compaction has deleted it
		}
		data, err := io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(data, text) {
			names = append(names, name)
		}
	}
	return names
}

// TestErase deletes rows whose values share files with those of another table.
func TestErase(t *testing.T) {
	for _, size := range []int{40, 2 * separateBytes} {
		s, random := openTest(t, vfs.NewMem()), rand.NewChaCha8([32]byte{1})
		key := func(table byte, n int) []byte { return fmt.Appendf([]byte{'R', 0, 0, 0, table}, "%04d", n) }
		var secret []byte
		mustApply(t, s, 1, Commit(10, batchOf(func(b *Batch) {
			for i := range 40 {
				value := make([]byte, size)
				_, _ = random.Read(value) // it never fails
				if b.Put(key(byte(1+i/20), i), value); i == 7 {
					secret = value[8:32]
				}
			}
		})))
		if err := s.Flush(); err != nil || filesWith(t, s, secret) == nil {
			t.Fatalf("no file has the row: %v", err)
		}
		mustApply(t, s, wal.LSN(2), Commit(20, batchOf(func(b *Batch) { b.Delete(key(1, 7)) })))
		var newest hlc.Timestamp
		prefix := OverlayPrefix(key(1, 0))
		err := s.EachSuperseded(t.Context(), prefix, func(_, until hlc.Timestamp) { newest = max(newest, until) })
		if err != nil || newest != 20 {
			t.Fatalf("the last deletion is at %v: %v", newest, err)
		}
		reader := s.Snapshot(20, nil)
		open := reader.Scan(key(1, 0), key(3, 0), false)
		if _, err := s.Collect(t.Context(), 20); err != nil || !open.Next() {
			t.Fatal(err)
		}
		if err := s.Erase(t.Context(), [][]byte{prefix[:]}, 0); !errors.Is(err, ErrFilesInUse) {
			t.Errorf("beside an open scan: %v", err)
		}
		if err := errors.Join(open.Close(), s.Erase(t.Context(), [][]byte{prefix[:]}, time.Minute)); err != nil {
			t.Fatal(err)
		}
		if names := filesWith(t, s, secret); names != nil {
			t.Errorf("%v have the deleted value of %d bytes", names, size)
		}
		if rows := collect(t, reader.Scan(key(1, 0), key(3, 0), false)); len(rows) != 39 {
			t.Errorf("%d rows are left", len(rows))
		}
		reader.Close()
		closeTest(t, s)
	}
}
