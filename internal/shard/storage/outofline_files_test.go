package storage

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/base/threshold"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
	"github.com/heliosdb/helios/wal"
)

// diskMeter is a readCounter that also counts written bytes, and the requests that a disk would get for value files:
// each read-ahead, and each read that the last read-ahead of its file does not cover.
type diskMeter struct {
	readCounter
	written, requests atomic.Int64
	calls             atomic.Int64 // reads of value files
}

type meteredFile struct {
	vfs.File
	disk *diskMeter

	mu       sync.Mutex
	from, to int64 // what is read ahead
}

func (d *diskMeter) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, category)
	return &meteredFile{File: f, disk: d}, err
}

func (d *diskMeter) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.readCounter.Open(name, opts...)
	if !strings.HasSuffix(name, valueFileExt) {
		return f, err
	}
	return &meteredFile{File: f, disk: d}, err
}

func (f *meteredFile) Write(b []byte) (int, error) {
	f.disk.written.Add(int64(len(b)))
	return f.File.Write(b)
}

func (f *meteredFile) Prefetch(offset, length int64) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if offset < f.from || offset > f.to {
		f.from, f.to = offset, offset
	}
	if offset+length > f.to {
		f.to = offset + length
		f.disk.requests.Add(1)
	}
	return nil
}

func (f *meteredFile) ReadAt(b []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.disk.calls.Add(1); offset < f.from || offset+int64(len(b)) > f.to {
		f.disk.requests.Add(1)
	}
	return f.File.ReadAt(b, offset)
}

const randomRowBytes = 3300

// randomTable is a store with memtables and levels of a sixteenth, which gets rows under random keys.
type randomTable struct {
	*Store
	t      *testing.T
	disk   *diskMeter
	random *rand.ChaCha8
	lsn    wal.LSN
	rows   []Version // Value has the first bytes
}

// withRandomTable runs f in a bubble, where synctest.Wait awaits all compactions.
func withRandomTable(t *testing.T, f func(t *testing.T, r *randomTable)) {
	if threshold.Checks {
		t.Skip("the counts are those of a release's thresholds")
	}
	synctest.Test(t, func(t *testing.T) {
		r := &randomTable{t: t, disk: &diskMeter{readCounter: readCounter{FS: vfs.NewMem()}}, random: rand.NewChaCha8([32]byte{7})}
		r.open(func(*pebble.Options) {})
		defer func() { closeTest(t, r.Store) }()
		f(t, r)
	})
}

func (r *randomTable) open(tune func(*pebble.Options)) {
	if r.Store != nil {
		closeTest(r.t, r.Store)
	}
	s, err := Open(Options{FS: r.disk, Dir: "db", CacheBytes: 4 << 20, memTableBytes: 1 << 20, tune: func(o *pebble.Options) {
		o.LBaseMaxBytes, o.TargetFileSizes[0] = 4<<20, 512<<10
		tune(o)
	}})
	noError(r.t, err)
	r.Store = s
}

func (r *randomTable) commit(b *Batch, by Summarizer) {
	r.lsn++
	mustApply(r.t, r.Store, r.lsn, Commit(hlc.Timestamp(r.lsn), b).Summarized(by))
	synctest.Wait()
}

// insert adds rows to a table, which has a name of regionBytes, and flushes. With a Summarizer they are out of line.
func (r *randomTable) insert(table string, rows int, by Summarizer) {
	value := make([]byte, randomRowBytes)
	for range rows / 50 {
		var b Batch
		for range 50 {
			key := binary.BigEndian.AppendUint64([]byte(table), r.random.Uint64())
			_, _ = r.random.Read(value)
			b.Put(key, value)
			r.rows = append(r.rows, Version{Key: key, Time: hlc.Timestamp(r.lsn + 1), Value: bytes.Clone(value[:32])})
		}
		r.commit(&b, by)
	}
	r.flushAll()
}

func (r *randomTable) flushAll() {
	noError(r.t, r.Flush())
	synctest.Wait()
}

// fetchAll reads each row once, in random key order as searches do, and returns the bytes read for each.
func (r *randomTable) fetchAll() int64 {
	l, err := r.Lookup()
	noError(r.t, err)
	defer l.Close()
	return r.disk.during(func() {
		for _, i := range rand.New(r.random).Perm(len(r.rows)) {
			want := r.rows[i]
			if v, ok, err := l.Committed(want.Key, want.Time); !ok || len(v.Value) != randomRowBytes || !bytes.HasPrefix(v.Value, want.Value) {
				r.t.Fatalf("row %x has %d bytes: %v", want.Key, len(v.Value), err)
			}
		}
	}) / int64(len(r.rows))
}

// separated returns the share of a key space's entries whose values are in value files.
func (r *randomTable) separated(space byte) float64 {
	levels, err := r.db.SSTables(pebble.WithProperties())
	noError(r.t, err)
	var apart, all uint64
	for _, tables := range levels {
		for _, t := range tables {
			if t.Smallest.UserKey[0] == space {
				apart, all = apart+t.Properties.NumValuesInBlobFiles, all+t.Properties.NumEntries
			}
		}
	}
	return float64(apart) / float64(all)
}

func (r *randomTable) wantDisk(times float64) {
	r.t.Helper()
	if got, live := r.Stats().DiskBytes, len(r.rows)*randomRowBytes; float64(got) > times*float64(live) {
		r.t.Errorf("%d bytes of rows take %d on disk", live, got)
	}
}

func TestValueDepthFor(t *testing.T) {
	for _, test := range []struct {
		cacheMB     int64
		files, want int
	}{{16, 1000, valueDepth}, {64, 8000, valueDepth}, {128, 16_000, 3 * valueDepth}, {1024, 100_000, 3 * valueDepth}, {1024, 2 * valueDepth, valueDepth}} {
		if got := valueDepthFor(test.cacheMB<<20, test.files); got != test.want {
			t.Errorf("%+v: the depth is %d", test, got)
		}
	}
	each := int64(smallBlockBytes) + windowBytes + 4<<10
	if windows := depthCacheBytes / windowCacheShare / each; windows < int64(valueDepth) {
		t.Errorf("a scan has %d windows for %d files", windows, valueDepth)
	}
}

func TestRandomInsertsWriteValuesOnce(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		const step = 8000
		for range 3 {
			before := r.disk.written.Load()
			r.insert("table", step, firstBytes{})
			if each := (r.disk.written.Load() - before) / step; each > randomRowBytes*3/2 {
				t.Errorf("up to %d rows, %d bytes were written for each", len(r.rows), each)
			}
		}
		r.wantDisk(1.1)
		if each := r.fetchAll(); each > 8000 {
			t.Errorf("%d bytes were read for a row", each)
		}

		sn, before := r.Snapshot(r.Visible(), nil), r.disk.requests.Load()
		defer sn.Close()
		it, rows := sn.Scan(nil, nil, false), int64(0)
		for it.Next() {
			rows++
		}
		noError(t, it.Close())
		if requests := r.disk.requests.Load() - before; rows != 3*step || requests > rows/8 {
			t.Errorf("a scan of %d rows in %d files has made %d requests", rows, r.db.Metrics().BlobFiles.LiveCount, requests)
		}
	})
}

func TestSizeOfValuesInFiles(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.insert("table", 16000, firstBytes{})
		for _, width := range []byte{2, 8, 32, 100, 200} {
			lo, hi, want := append([]byte("table"), 40), append([]byte("table"), 40+width), 0.0
			for _, v := range r.rows {
				if bytes.Compare(lo, v.Key) <= 0 && bytes.Compare(v.Key, hi) < 0 {
					want += randomRowBytes
				}
			}
			if got, err := r.Size(lo, hi); err != nil || float64(got) < 0.9*want || float64(got) > 1.1*want {
				t.Errorf("%.0f bytes are estimated at %d: %v", want, got, err)
			}
		}
	})
}

// Rows that are not out of line end up among their keys, also in a store whose flushes separate them.
func TestOtherValuesReturnToTheirTables(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		if r.insert("texts", 200, nil); r.separated(spaceData) != 0 {
			t.Error("a store without out-of-line values has separated rows")
		}
		r.insert("table", 50, firstBytes{})
		if r.insert("texts", 8000, nil); r.separated(spaceData) > 0.2 {
			t.Errorf("%.2f of the rows are in value files", r.separated(spaceData))
		}
		levels, err := r.db.SSTables(pebble.WithProperties())
		noError(t, err)
		for _, table := range slices.Concat(levels...) {
			if p := table.Properties; p.NumDataBlocks > 2 && p.DataSize/p.NumDataBlocks < uint64(blockBytes)/2 {
				t.Errorf("table %d has %d bytes in %d blocks", table.FileNum, p.DataSize, p.NumDataBlocks)
			}
		}
	})
}

func TestValuesInTablesAreConverted(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.open(func(o *pebble.Options) { // as release 0.5
			o.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy { return pebble.ValueSeparationPolicy{} }
			o.AllocatorSizeClasses = []int{-1 << 20, 32 << 10, 33 << 10}
		})
		if r.insert("table", 4000, firstBytes{}); r.separated(spaceValues) != 0 || r.fetchAll() < 16000 {
			t.Fatal("the store is not an old one")
		}
		r.open(func(*pebble.Options) {})
		r.insert("table", 8000, firstBytes{})
		if share, each := r.separated(spaceValues), r.fetchAll(); share < 0.9 || each > 8000 {
			t.Errorf("%.2f of the values are in value files, and %d bytes were read for a row", share, each)
		}
	})
}

// The rows of two tables share their value files.
func TestValueFilesGiveSpaceBack(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		for range 40 {
			r.insert("table", 100, firstBytes{})
			live := r.rows
			r.insert("drops", 100, firstBytes{})
			r.rows = live
		}
		_, err := r.Purge([]byte("drops"), []byte("dropt"))
		noError(t, err)
		r.flushAll()
		noError(t, r.Reclaim(t.Context(), []byte("drops"), []byte("dropt")))
		synctest.Wait()
		r.wantDisk(1.35)

		for round := range 40 { // replaces each row four times, in random key order
			var b Batch
			for _, v := range r.rows[:400] {
				b.Delete(v.Key)
			}
			r.commit(&b, nil)
			r.rows = r.rows[400:]
			r.insert("table", 400, firstBytes{})
			_, err := r.Collect(t.Context(), r.Visible())
			noError(t, err)
			if r.flushAll(); round%10 == 9 {
				r.wantDisk(2)
			}
		}
		r.fetchAll()
		checkNoOrphans(t, r.Store)
	})
}

// A compaction for garbage takes the deleted values out of the value files, however few they are in the store.
func TestCompactedValuesLeaveTheDisk(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.insert("other", 4000, firstBytes{})
		r.insert("table", 400, firstBytes{})
		var b Batch
		deleted := r.rows[4200:]
		for _, v := range deleted {
			b.Delete(v.Key)
		}
		r.commit(&b, nil)
		_, err := r.Collect(t.Context(), r.Visible())
		noError(t, err)
		for range 2 {
			noError(t, r.CompactGarbage(t.Context()))
		}
		r.flushAll()
		names, err := r.disk.List("db")
		noError(t, err)
		for _, name := range names {
			if !strings.HasSuffix(name, valueFileExt) {
				continue
			}
			text, err := integrity.ReadFile(r.disk, "db/"+name)
			noError(t, err)
			for _, v := range deleted {
				if bytes.Contains(text, v.Value) {
					t.Fatalf("%s still has row %x", name, v.Key)
				}
			}
		}
		r.rows = r.rows[:4200]
		r.fetchAll()
	})
}

// Pebble would rewrite each value file, since half of its values are gone.
func TestDamagedValueFileWithGarbage(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.insert("table", 400, firstBytes{})
		for _, name := range simworld.Glob(r.disk.FS, "db/*.blob") {
			for _, at := range []int{100, 7000, 14000, 21000, 28000, 35000, 42000, 49000} {
				noError(t, simworld.Invert(r.disk.FS, name, func(size int) int { return min(at, size/2) }, 1))
			}
		}
		b := r.db.NewBatch()
		for v := range slices.Chunk(r.rows, 2) {
			noError(t, deleteValue(b, v[0].Key, stub{ref: committedRef(v[0].Time), length: randomRowBytes}))
		}
		noError(t, r.Store.commit(b))
		r.flushAll()
		noError(t, r.db.Compact(t.Context(), prefixOf(spaceValues, nil), endOf(spaceValues, nil), false))
		if synctest.Wait(); !r.watch.damaged.Load() {
			t.Error("no rewrite has found the damage")
		}
		r.insert("later", 400, firstBytes{})
	})
}
