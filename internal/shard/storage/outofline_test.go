package storage

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// firstBytes summarizes every long value by its beginning.
type firstBytes struct{}

const testLayout, summaryBytes = 7, 12

func (firstBytes) Summarize(dst, _, value []byte) ([]byte, Layout) {
	return append(dst, value[:summaryBytes]...), testLayout
}

// checkNoOrphans requires that stubs and out-of-line values correspond, and returns their number.
func checkNoOrphans(t rapid.TB, s *Store) int {
	it, err := s.newIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	var referenced, stored []string
	for ok := it.SeekGE(prefixOf(spaceData, nil)); ok && it.Key()[0] != spaceDerived; ok = it.Next() {
		if k := it.Key(); k[0] == spaceValues {
			stored = append(stored, string(k))
		} else if stub, _, _ := it.stub(); stub.ref != 0 {
			referenced = append(referenced, string(stub.ref.appendKey(nil, userKey(k[:split(k)]))))
		}
	}
	slices.Sort(referenced)
	slices.Sort(stored)
	if err := s.closeIter(it); err != nil || !slices.Equal(referenced, stored) {
		t.Fatalf("stubs refer to %x, stored are %x: %v", referenced, stored, err)
	}
	return len(stored)
}

func compareSummaries(rt *rapid.T, sn *Snapshot, want []Version) {
	layout := rapid.SampledFrom([]Layout{testLayout, testLayout + 1, AnyLayout}).Draw(rt, "layout")
	it := sn.Scan(nil, nil, false)
	defer it.Close()
	it.Summaries(layout)
	for _, v := range want {
		if !it.Next() {
			rt.Fatalf("no row %x: %v", v.Key, it.Err())
		}
		got, summary := it.Version().Value, v.Value
		if layout != testLayout+1 && len(summary) >= OutOfLineBytesMin {
			summary = summary[:summaryBytes]
		}
		if inLine := v.Time > sn.store.Visible() && bytes.Equal(got, v.Value); !inLine && !bytes.Equal(got, summary) {
			rt.Fatalf("row %x is %q, want %q", v.Key, got, summary)
		}
		if whole, err := it.Whole(); err != nil || !bytes.Equal(whole, v.Value) || it.WholeLen() != len(whole) {
			rt.Fatalf("row %x whole is %q of length %d: %v", v.Key, whole, it.WholeLen(), err)
		}
	}
}

// compareCommitted reads each version twice, the second time with cached commit times.
func compareCommitted(rt *rapid.T, s *Store, all []Version) {
	l, err := s.Lookup()
	if err != nil {
		rt.Fatal(err)
	}
	defer l.Close()
	for _, v := range slices.Concat(all, all) {
		if got, ok, err := l.Committed(v.Key, v.Time); err != nil || ok == v.Tombstone || ok && show([]Version{got}) != show([]Version{v}) {
			rt.Fatalf("Committed(%x, %d) = %v, %t, %v", v.Key, v.Time, got, ok, err)
		}
	}
}

// Committed returns an intent only if that belongs to the commit which its caller names.
func TestCommittedAmongIntents(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	var lsn wal.LSN
	apply := func(e Effect) { lsn++; mustApply(t, s, lsn, e.Summarized(firstBytes{})) }
	put := func(key, text string) *Batch {
		return batchOf(func(b *Batch) { b.Put([]byte(key), fmt.Appendf(nil, "%-3000s", text)) })
	}
	lookup := func() *Lookup {
		l, err := s.Lookup()
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	expect := func(l *Lookup, key string, ts hlc.Timestamp, want string) {
		t.Helper()
		v, ok, err := l.Committed([]byte(key), ts)
		if got := string(bytes.TrimSpace(v.Value)); err != nil || got != want || ok != (want != "") || ok && (v.Time != ts || len(v.Value) != 3000) {
			t.Errorf("Committed(%s, %d) = %q of %d, %t, %v; want %q", key, ts, got, v.Time, ok, err, want)
		}
	}
	apply(Commit(1, put("deleted", "first")))
	apply(Prepare("aborted", 2, put("row", "aborted")))
	early := lookup()
	defer early.Close()
	apply(Resolve("aborted", 0, nil))
	apply(Prepare("entries", 3, put("entry", "second")))
	apply(Prepare("rows", 4, put("row", "second")))
	apply(Prepare("deletions", 5, batchOf(func(b *Batch) { b.Delete([]byte("deleted")) })))
	apply(Resolve("entries", 6, nil))
	apply(Prepare("later", 7, put("other", "undecided")))
	between := lookup()
	defer between.Close()

	expect(early, "row", 6, "")
	expect(between, "row", 6, "second")
	expect(between, "deleted", 1, "first")
	expect(between, "deleted", 6, "")
	expect(between, "other", 6, "")
}

// Nodes may differ in what they store out of line, and must still compare as equal.
func TestDigestsIgnoreWhereValuesAre(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		with, without, h := openTest(t, vfs.NewMem()), openTest(t, vfs.NewMem()), newHistory()
		for lsn := range wal.LSN(20) {
			effect := h.next(rt).effect(rt)
			mustApply(t, with, lsn+1, effect)
			mustApply(t, without, lsn+1, effect.Summarized(nil))
		}
		describe := func(s *Store) (text string) {
			defer closeTest(t, s)
			f, err := s.Freeze()
			if err != nil {
				rt.Fatal(err)
			}
			rows, _, err := f.Rows(nil, nil, 1<<30)
			err = errors.Join(err, f.Intents(func([]byte) bool { return true }, func(in Intent) { text += fmt.Sprint(in) }), f.Close())
			if err != nil {
				rt.Fatal(err)
			}
			return text + rows.String()
		}
		if a, b := describe(with), describe(without); a != b {
			rt.Fatalf("out of line: %s\nin line: %s", a, b)
		}
	})
}

const loadRows = 1000

func loadBatch() *Batch {
	return batchOf(func(b *Batch) {
		for i := range loadRows {
			b.Put(fmt.Appendf(nil, "row%04d", i), fmt.Appendf(nil, "%-3000d", i))
		}
	})
}

func applyLoad(t *testing.T, s *Store, lsn wal.LSN) {
	mustApply(t, s, lsn, Prepare("load", hlc.Timestamp(lsn), loadBatch()).Summarized(firstBytes{}))
	mustApply(t, s, lsn+1, Resolve("load", hlc.Timestamp(lsn+1), nil))
}

func TestBulkLoadWritesValuesOnce(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	before, _, _ := s.read(keyFormat)
	applyLoad(t, s, 1)
	if after, _, _ := s.read(keyFormat); before[0] != 2 || after[0] != 3 {
		t.Errorf("the format went from %d to %d, want from 2 to 3", before[0], after[0])
	}
	loaded := loadBatch().Size()
	if tables, written := s.db.Metrics().Levels[6].TablesIngested, s.flushes.written.Load(); tables != 1 || int(written) > loaded/10 {
		t.Errorf("%d tables were ingested at the lowest level, and %d of %d bytes went to memtables", tables, written, loaded)
	}
	if size, err := s.Size([]byte("row"), []byte("rox")); err != nil || int(size) < loaded*9/10 {
		t.Errorf("Size = %d, %v for %d bytes", size, err, loaded)
	}
	applyLoad(t, s, 3)
	if _, err := s.Collect(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
	if n := checkNoOrphans(t, s); n != loadRows {
		t.Errorf("%d values after an overwrite and a collection, want %d", n, loadRows)
	}
}

// TestUpsertsAmongLoadedRows prepares a few wide rows between loaded ones. Their values are written once, and
// reading them reads no block of their neighbours.
func TestUpsertsAmongLoadedRows(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	applyLoad(t, s, 1)
	key := func(i int) []byte { return fmt.Appendf(nil, "row%04d+", 50*i) }
	batch, before := batchOf(func(b *Batch) {
		for i := range loadRows / 50 {
			b.Put(key(i), fmt.Appendf(nil, "%-3000d", i))
		}
	}), s.flushes.written.Load()
	mustApply(t, s, 3, Prepare("upsert", 3, batch).Summarized(firstBytes{}))
	mustApply(t, s, 4, Resolve("upsert", 4, nil).Summarized(firstBytes{}))
	if written := s.flushes.written.Load() - before; int(written) > batch.Size()*3/2 {
		t.Errorf("%d bytes went to memtables for %d", written, batch.Size())
	}
	l, err := s.Lookup()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for i := range loadRows / 50 {
		if v, ok, err := l.Committed(key(i), 4); err != nil || !ok || len(v.Value) != 3000 {
			t.Fatalf("row %d has %d bytes: %v", i, len(v.Value), err)
		}
	}
	if read := l.seeker.it.values.Stats().InternalStats.BlockBytes; read > uint64(64<<10) {
		t.Errorf("%d bytes of blocks were read", read)
	}
}

// The range tombstone is still in a memtable when the table is ingested.
func TestLoadAfterRangeDeletion(t *testing.T) {
	fs := vfs.NewCrashableMem()
	replay := func(s *Store) {
		applyLoad(t, s, 1)
		mustApply(t, s, 3, Commit(3, batchOf(func(b *Batch) { b.DeleteRange([]byte("row"), []byte("rox")) })))
		applyLoad(t, s, 4)
		if n := checkNoOrphans(t, s); n != loadRows {
			t.Errorf("%d values, want %d", n, loadRows)
		}
	}
	for range 3 {
		s := openTest(t, fs)
		replay(s)
		fs = fs.CrashClone(vfs.CrashCloneCfg{})
		closeTest(t, s)
	}
}

func TestFailedIngestionFallsBack(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpOpen} {
		s := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind && strings.HasSuffix(op.Path, ingestFile) {
				return errorfs.ErrInjected
			}
			return nil
		})))
		applyLoad(t, s, 1)
		if n, tables := checkNoOrphans(t, s), s.db.Metrics().Ingest.Count; n != loadRows || tables != 0 {
			t.Errorf("operation %v fails: %d values and %d ingestions", kind, n, tables)
		}
		closeTest(t, s)
	}
}

// A release that knows no out-of-line values must refuse a store as soon as one is durable.
func TestFormatPrecedesIngestion(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openTest(t, fs)
	defer closeTest(t, s)
	applyLoad(t, s, 1)
	crashed := openTest(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	defer closeTest(t, crashed)
	if format, _, err := crashed.read(keyFormat); err != nil || !crashed.HasOutOfLine() || format[0] != formatOutOfLine {
		t.Errorf("after a crash: format %x, out-of-line values %t, %v", format, crashed.HasOutOfLine(), err)
	}
}
