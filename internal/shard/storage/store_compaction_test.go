package storage

import (
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// flushDenseBlocks flushes, and counts the blocks of the new tables for whose deletions Pebble would compact
// them early. The store must not compact by itself.
func flushDenseBlocks(t *testing.T, s *Store) (dense uint64) {
	t.Helper()
	count := func() (n uint64) {
		levels, err := s.db.SSTables(pebble.WithProperties())
		if err != nil {
			t.Fatal(err)
		}
		for _, table := range levels[0] {
			n += table.Properties.NumTombstoneDenseBlocks
		}
		return n
	}
	before := count()
	flushStore(t, s)
	return count() - before
}

// TestEarlyCompactions checks that the deletions of resolved intents cause none, and that those of collected rows do.
func TestEarlyCompactions(t *testing.T) {
	const rows = 20_000
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "store", noCompactions: true})
	if err != nil {
		t.Fatal(err)
	}
	defer closeTest(t, s)
	key := func(i int) []byte { // a table, a slot and an id
		return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32([]byte("r0001"), uint32(i%341)), uint64(i)*7919)
	}
	for i := range rows / 10 {
		gid, at := fmt.Sprint("g", i), hlc.Timestamp(2*i+1)
		mustApply(t, s, wal.LSN(at), Prepare(gid, at, batchOf(func(b *Batch) {
			for j := range 10 {
				b.Put(key(10*i+j), []byte("narrow row"))
			}
		})))
		mustApply(t, s, wal.LSN(at+1), Resolve(gid, at+1, nil))
	}
	if dense := flushDenseBlocks(t, s); dense > 0 {
		t.Errorf("resolved intents left %d blocks that ask for a compaction", dense)
	}
	mustApply(t, s, rows, Commit(rows, batchOf(func(b *Batch) {
		for i := range rows {
			b.Delete(key(i))
		}
	})))
	flushStore(t, s)
	if _, err := s.Collect(t.Context(), rows); err != nil {
		t.Fatal(err)
	}
	if flushDenseBlocks(t, s) == 0 {
		t.Error("the deletions of all rows ask for no compaction")
	}
}

// TestCompactGarbage deletes a share of a table's rows, spread over all its keys, in a store that is then idle, or has a
// trickle of deletions.
func TestCompactGarbage(t *testing.T) {
	const rows = 20_000
	for _, c := range []struct {
		every   int
		shrinks bool

		trickle, full bool
	}{
		{every: 1, shrinks: true},
		{every: 2, shrinks: true},
		{every: 2, shrinks: true, trickle: true},
		{every: 8},
		{every: 8, shrinks: true, full: true},
		{every: 50},
		{every: 200, full: true},
	} {
		s, err := Open(Options{FS: vfs.NewMem(), Dir: "store", noCompactions: true})
		if err != nil {
			t.Fatal(err)
		}
		key := func(i int) []byte { return binary.BigEndian.AppendUint64([]byte("r0001"), uint64(i)) }
		mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
			for i := range rows {
				value := sha512.Sum512(key(i))
				b.Put(key(i), value[:])
			}
		})))
		flushStore(t, s)
		before, _ := s.Size(nil, nil)
		mustApply(t, s, 2, Commit(2, batchOf(func(b *Batch) {
			for i := 0; i < rows; i += c.every {
				b.Delete(key(i))
			}
		})))
		if _, err := s.Collect(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		for round, want := range []bool{false, c.shrinks} { // the first round finds the garbage still growing
			if c.trickle {
				at := 3 + round
				mustApply(t, s, wal.LSN(at), Commit(hlc.Timestamp(at), batchOf(func(b *Batch) { b.Delete(key(1 + 2*round)) })))
				_, err := s.Collect(t.Context(), hlc.Timestamp(at))
				noError(t, err)
			}
			noError(t, s.compactGarbage(t.Context(), c.full))
			most := before - before/uint64(c.every)*2/3
			if size, err := s.Size(nil, nil); err != nil || (size < most) != want || (s.Stats().CompactionsCount > 0) != want {
				t.Errorf("one in %d, round %d: %d of %d bytes are left (%v)", c.every, round, size, before, err)
			}
		}
		closeTest(t, s)
	}
}
