package storage

import (
	"context"
	"encoding/binary"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// TestReopenWithNewerVersions holds that a store which was closed, opened and then given
// 150,000 newer versions, or cleaned of as many old ones, searches few memtables: a read
// looks into every one of them.
func TestReopenWithNewerVersions(t *testing.T) {
	const rows, newer, perRecord = 20_000, 150_000, 25
	id := func(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }
	key := func(i int) []byte { return id(i * 2654435761 % rows) }
	value := make([]byte, 200)
	lsn := wal.LSN(0)
	write := func(s *Store, from int) {
		lsn++
		mustApply(t, s, lsn, Commit(hlc.Timestamp(lsn), batchOf(func(b *Batch) {
			for i := range perRecord {
				b.Put(key(from+i), value)
			}
		})))
	}
	fs := vfs.NewMem()
	s := openTest(t, fs)
	for i := 0; i < rows; i += perRecord {
		write(s, i)
	}
	flushAndCompact(t, s)
	closeTest(t, s)

	worst := func(t *testing.T, change func(s *Store, look func())) {
		synctest.Test(t, func(t *testing.T) {
			s := openTest(t, fs)
			defer closeTest(t, s)
			most := int64(0)
			change(s, func() {
				synctest.Wait() // flushes that were started are through
				most = max(most, s.Stats().MemTables)
			})
			if most > rampMemTables+1 {
				t.Errorf("%d memtables at once, want at most %d", most, rampMemTables+1)
			}
			if err := s.Flush(); err != nil {
				t.Fatal(err)
			}
		})
	}
	t.Run("newer versions", func(t *testing.T) {
		worst(t, func(s *Store, look func()) {
			for i := 0; i < newer; i += perRecord {
				write(s, i)
				look()
			}
		})
	})
	t.Run("clean-up", func(t *testing.T) {
		worst(t, func(s *Store, look func()) {
			removed := 0
			for lo := range rows / 1000 {
				n, err := s.sweepAll(context.Background(), id(1000*lo), id(1000*lo+1000), s.Visible(), nil)
				if err != nil {
					t.Fatal(err)
				}
				removed += n
				look()
			}
			if removed < newer-rows {
				t.Errorf("removed %d versions", removed)
			}
		})
	})
}
