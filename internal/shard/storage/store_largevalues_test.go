package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// readCounter counts the bytes that are read from a file system.
type readCounter struct {
	vfs.FS
	bytes atomic.Int64
}

func (c *readCounter) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := c.FS.Open(name, opts...)
	return countedFile{f, c}, err
}

type countedFile struct {
	vfs.File
	c *readCounter
}

func (f countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.c.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

// during returns how many bytes f has read.
func (c *readCounter) during(f func()) int64 {
	before := c.bytes.Load()
	f()
	return c.bytes.Load() - before
}

// flushAndCompact flushes and compacts everything into the lowest level.
func flushAndCompact(t testing.TB, s *Store) {
	t.Helper()
	err := s.Flush()
	if err == nil {
		err = s.db.Compact(context.Background(), prefixOf(0, nil), endOf(spaceData, nil), true)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// noise is bytes that do not compress.
func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

// TestLargeNeighbour holds that a row of 20 MB costs those who look for keys beside it
// nothing, in memory, freshly flushed and compacted: neither for keys that are there nor for
// those that are not.
func TestLargeNeighbour(t *testing.T) {
	const rows, bound = 50, 4 << 20
	fs := &readCounter{FS: vfs.NewMem()}
	s := openTest(t, fs)
	defer closeTest(t, s)
	key := func(i int) []byte { return fmt.Appendf(nil, "row %04d", i) }
	large := noise(20 << 20)
	mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range rows {
			b.Put(key(10*i), noise(200))
		}
		b.Put(key(10*rows/2+5), large)
	})))
	look := func(state string) {
		t.Helper()
		read := fs.during(func() {
			for i := range rows {
				if _, ok, err := s.Newest(key(10*i + 4)); ok || err != nil {
					t.Fatalf("%s: an absent key: %v %v", state, ok, err)
				}
				if v, ok, err := s.Newest(key(10 * i)); !ok || err != nil || len(v.Value) != 200 {
					t.Fatalf("%s: a small row: %v %v", state, ok, err)
				}
			}
		})
		if read > bound {
			t.Errorf("%s: %d bytes were read for %d small rows and as many absent keys", state, read, rows)
		}
	}
	look("in memory")
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	look("flushed")
	flushAndCompact(t, s)
	look("compacted")
	if v, ok, err := s.Newest(key(10*rows/2 + 5)); !ok || err != nil || !bytes.Equal(v.Value, large) {
		t.Errorf("the large row: %v %v, %d bytes", ok, err, len(v.Value))
	}
	if err := s.Checkpoint("copy"); err != nil {
		t.Fatal(err)
	}
	c, err := Open(Options{FS: fs, Dir: "copy"})
	if err != nil {
		t.Fatal(err)
	}
	defer closeTest(t, c)
	if v, ok, err := c.Newest(key(10*rows/2 + 5)); !ok || err != nil || !bytes.Equal(v.Value, large) {
		t.Errorf("the large row in a checkpoint: %v %v, %d bytes", ok, err, len(v.Value))
	}
}

// TestAbsentKeys holds that bloom filters answer for keys that are not there: on the lowest
// level, too, no more than a few in a hundred look into a block of rows.
func TestAbsentKeys(t *testing.T) {
	const rows = 20_000
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range rows {
			b.Put(fmt.Appendf(nil, "row %08d", 2*i), []byte("a value"))
		}
	})))
	flushAndCompact(t, s)
	sn := s.Snapshot(1, nil)
	defer sn.Close()
	absent := map[string]func(key []byte) (bool, error){
		"Newest": func(key []byte) (bool, error) { _, ok, err := s.Newest(key); return ok, err },
		"Get":    func(key []byte) (bool, error) { _, ok, err := sn.Get(key); return ok, err },
	}
	for name, look := range absent {
		const looks = 1000
		before := s.db.Metrics().Filter
		for i := range looks {
			if ok, err := look(fmt.Appendf(nil, "row %08d", 2*i+1)); ok || err != nil {
				t.Fatalf("%s: %v %v", name, ok, err)
			}
		}
		after := s.db.Metrics().Filter
		if hits := after.Hits - before.Hits; hits < looks*95/100 {
			t.Errorf("%s: filters answered %d of %d", name, hits, looks)
		}
	}
}

// TestLargeValuesSurvive holds the promise of TestCrashLeavesAPrefix for values that lie
// apart from their keys: flushed, compacted, overwritten, and cut off by a crash with some
// of what was not synced.
func TestLargeValuesSurvive(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 4))
		fs := vfs.NewCrashableMem()
		s, err := Open(Options{FS: fs, Dir: "db", CacheBytes: 1 << 20, separateBytes: 64})
		if err != nil {
			t.Fatal(err)
		}
		value := func(lsn int) []byte { return bytes.Repeat([]byte{byte(lsn)}, 40+lsn%100) }
		const records, keys = 60, 7
		for lsn := 1; lsn <= records; lsn++ {
			mustApply(t, s, wal.LSN(lsn), Commit(hlc.Timestamp(lsn), batchOf(func(b *Batch) {
				b.Put([]byte{byte(lsn % keys)}, value(lsn))
			})))
			switch rng.IntN(12) {
			case 0:
				err = s.Flush()
			case 1:
				err = s.db.Compact(context.Background(), prefixOf(0, nil), endOf(spaceData, nil), false)
			case 2:
				_, err = s.Collect(context.Background(), hlc.Timestamp(max(lsn-keys, 1)))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		durable, err := s.DurableApplied()
		if err != nil {
			t.Fatal(err)
		}
		crashed := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		closeTest(t, s)
		s, err = Open(Options{FS: crashed, Dir: "db", separateBytes: 64})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		applied := s.Applied()
		if applied.LSN < durable.LSN {
			t.Fatalf("seed %d: applied %v, %v was durable", seed, applied.LSN, durable.LSN)
		}
		for k := range keys {
			last := int(applied.LSN) - (int(applied.LSN)-k+keys)%keys
			v, ok, err := s.Newest([]byte{byte(k)})
			if err != nil || ok != (last > 0) || (ok && !bytes.Equal(v.Value, value(last))) {
				t.Fatalf("seed %d: key %d after %v: %v %v, %d bytes", seed, k, applied.LSN, ok, err, len(v.Value))
			}
		}
		if err := errors.Join(s.db.CheckLevels(nil)); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		closeTest(t, s)
	}
}
