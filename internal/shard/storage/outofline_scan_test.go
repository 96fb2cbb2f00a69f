package storage

import (
	"bytes"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
)

// scanAll compares a scan with the table's rows, and returns its error.
func (r *randomTable) scanAll() error {
	slices.SortFunc(r.rows, func(a, b Version) int { return bytes.Compare(a.Key, b.Key) })
	sn := r.Snapshot(r.Visible(), nil)
	defer sn.Close()
	it, rows := sn.Scan(nil, nil, false), 0
	for ; it.Next(); rows++ {
		if v := it.Version(); !bytes.Equal(v.Key, r.rows[rows].Key) || len(v.Value) != randomRowBytes || !bytes.HasPrefix(v.Value, r.rows[rows].Value) {
			r.t.Fatalf("row %d is wrong", rows)
		}
	}
	err := it.Close()
	if held := r.valueFiles.windowBytes.Load(); err == nil && rows != len(r.rows) || held != 0 {
		r.t.Errorf("a scan has returned %d of %d rows, and left %d bytes of windows", rows, len(r.rows), held)
	}
	return err
}

type discardingTaker struct{}

func (discardingTaker) Part([]byte, bool) error { return nil }
func (discardingTaker) Put(_, _ []byte) error   { return nil }

func TestScansReadValueFilesThroughWindows(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		const rows = 4000
		r.insert("table", rows, firstBytes{})
		for name, scan := range map[string]func() error{
			"scan": r.scanAll,
			"move": func() error {
				it := r.Versions(Export{Base: true})
				for it.Next() {
				}
				return it.Close()
			},
			"base backup": func() error { return r.Export(func(Position) error { return nil }, nil, discardingTaker{}) },
		} {
			calls := r.disk.calls.Load()
			read := r.disk.during(func() { noError(t, scan()) })
			if calls = r.disk.calls.Load() - calls; calls > rows/3 || read > rows*randomRowBytes*11/10 {
				t.Errorf("a %s of %d rows has read %d bytes in %d calls", name, rows, read, calls)
			}
		}
		r.valueFiles.windowBudget = 3 * windowBytes
		noError(t, r.scanAll())
	})
}

func TestWindowsOnCompressedAndRewrittenFiles(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.insert("table", 1000, firstBytes{})
		var b Batch
		for i, v := range r.rows[:900] {
			if i%3 == 0 { // leaves a third of the first files as garbage
				b.Put(v.Key, append(bytes.Clone(v.Value), make([]byte, randomRowBytes-len(v.Value))...))
			}
		}
		r.commit(&b, firstBytes{})
		r.flushAll()
		noError(t, r.scanAll())
		_, err := r.Collect(t.Context(), r.Visible())
		noError(t, err)
		r.flushAll()
		noError(t, r.db.Compact(t.Context(), prefixOf(spaceValues, nil), endOf(spaceValues, nil), false))
		if r.flushAll(); r.db.Metrics().Compact.BlobFileRewriteCount == 0 {
			t.Error("no value file was rewritten")
		}
		noError(t, r.scanAll())
	})
}

func TestWindowLeavesDamageToPebble(t *testing.T) {
	withRandomTable(t, func(t *testing.T, r *randomTable) {
		r.insert("table", 200, firstBytes{})
		noError(t, simworld.Invert(r.disk.FS, simworld.Glob(r.disk.FS, "db/*.blob")[0], func(size int) int { return size / 2 }, 1))
		r.open(func(*pebble.Options) {})
		if err := r.scanAll(); !integrity.IsDamage(err) {
			t.Errorf("the scan has ended with %v", err)
		}
	})
}
