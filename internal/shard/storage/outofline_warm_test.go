package storage

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
)

// insertPrepared is insert by transactions that are prepared first, whose values do not name their commit times.
func (r *randomTable) insertPrepared(table string, rows int) {
	value := make([]byte, randomRowBytes)
	for range rows / 50 {
		var b Batch
		gid := fmt.Sprint("t", r.lsn)
		for range 50 {
			key := binary.BigEndian.AppendUint64([]byte(table), r.random.Uint64())
			_, _ = r.random.Read(value)
			b.Put(key, value)
			r.rows = append(r.rows, Version{Key: key, Time: hlc.Timestamp(r.lsn + 2), Value: append([]byte{}, value[:32]...)})
		}
		mustApply(r.t, r.Store, r.lsn+1, Prepare(gid, hlc.Timestamp(r.lsn+1), &b).Summarized(firstBytes{}))
		mustApply(r.t, r.Store, r.lsn+2, Resolve(gid, hlc.Timestamp(r.lsn+2), nil))
		r.lsn += 2
		synctest.Wait()
	}
	r.flushAll()
}

// TestWarmValues fetches rows after a start. Once the store is warm, each costs one read, and passes the block cache by.
func TestWarmValues(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		const rows, fetched = 8000, 200
		r.insertPrepared("table", rows)
		for i := range fetched {
			r.rows[i] = r.rows[i*rows/fetched]
		}
		r.rows = r.rows[:fetched]
		calls := func(warm bool) int64 {
			r.open(func(*pebble.Options) {})
			if synctest.Wait(); warm {
				if read := r.disk.during(func() { noError(t, r.WarmValues(t.Context(), nil, nil, math.MaxInt64, nil)) }); read > rows*randomRowBytes/5 {
					t.Errorf("warming has read %d bytes", read)
				}
			}
			before := r.disk.calls.Load()
			r.fetchAll()
			return r.disk.calls.Load() - before
		}
		cold, warm := calls(false), calls(true)
		if t.Logf("%d reads, and %d after warming", cold, warm); warm > fetched*21/20 || cold < fetched*3/2 {
			t.Errorf("%d rows take %d reads, and %d after warming", fetched, cold, warm)
		}
		cached := r.db.Metrics().BlockCache.Size
		if r.fetchAll(); r.db.Metrics().BlockCache.Size != cached || r.valueFiles.indexBytes.Load() == 0 {
			t.Error("lookups have read values through the block cache")
		}
		files := r.valueFiles
		if r.open(func(*pebble.Options) {}); files.indexBytes.Load() != 0 || files.openBytes.Load() != 0 {
			t.Errorf("a closed store counts %d bytes of indexes, and %d of files", files.indexBytes.Load(), files.openBytes.Load())
		}
	})
}

// TestWarmValuesSkipsLoadedRows warms a table whose values are in its tables, where reading the keys would read them all.
func TestWarmValuesSkipsLoadedRows(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		var b Batch
		value := make([]byte, randomRowBytes)
		for i := range uint64(4000) {
			_, _ = r.random.Read(value)
			b.Put(binary.BigEndian.AppendUint64([]byte("table"), i), value)
		}
		r.commit(&b, firstBytes{})
		r.flushAll()
		r.open(func(*pebble.Options) {})
		if read := r.disk.during(func() { noError(t, r.WarmValues(t.Context(), nil, nil, math.MaxInt64, nil)) }); read > 2*inPlaceBytesMax {
			t.Errorf("warming has read %d bytes", read)
		}
	})
}

// TestLookupPastCache reads values from compressed, rewritten and damaged files while lookups bypass the block cache.
func TestLookupPastCache(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.insert("table", 1000, firstBytes{})
		r.valueFiles.bypassFrom = 0
		r.fetchAll()
		var b Batch
		for i := 0; i < 900; i += 3 { // leaves a third of the first files as garbage
			b.Put(r.rows[i].Key, append(r.rows[i].Value[:32:32], make([]byte, randomRowBytes-32)...))
			r.rows[i].Time = hlc.Timestamp(r.lsn + 1)
		}
		r.commit(&b, firstBytes{})
		r.flushAll()
		_, err := r.Collect(t.Context(), r.Visible())
		noError(t, err)
		r.flushAll()
		noError(t, r.db.Compact(t.Context(), prefixOf(spaceValues, nil), endOf(spaceValues, nil), false))
		if r.flushAll(); r.db.Metrics().Compact.BlobFileRewriteCount == 0 {
			t.Error("no value file was rewritten")
		}
		r.fetchAll()

		for _, name := range simworld.Glob(r.disk.FS, "db/*.blob") {
			noError(t, simworld.Invert(r.disk.FS, name, func(size int) int { return size / 2 }, 1))
		}
		r.open(func(*pebble.Options) {})
		r.valueFiles.bypassFrom = 0
		l, err := r.Lookup()
		noError(t, err)
		defer l.Close()
		for _, want := range r.rows {
			if _, _, err = l.Committed(want.Key, want.Time); err != nil {
				break
			}
		}
		if !integrity.IsDamage(err) {
			t.Errorf("lookups in damaged files end with %v", err)
		}
	})
}
