package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
	"github.com/heliosdb/helios/wal"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func numberedKey(i int) []byte { return fmt.Appendf(nil, "r0001 %05d", i) }

// smallStore returns the files of a closed store with 20 rows, of which one is in a value file.
func smallStore(t *testing.T) *vfs.MemFS {
	fs := vfs.NewCrashableMem()
	s, err := Open(Options{FS: fs, Dir: "db", separateBytes: 50})
	noError(t, err)
	mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range 20 {
			b.Put(numberedKey(i), noise(1+i/19*100))
		}
	})))
	flushStore(t, s)
	closeTest(t, s)
	return fs
}

// readRows opens a store and counts its rows.
func readRows(opts Options) (rows int, err error) {
	s, err := Open(opts)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	sn := s.Snapshot(1, nil)
	defer sn.Close()
	it := sn.Scan(nil, nil, false)
	for it.Next() {
		rows++
	}
	return rows, errors.Join(it.Err(), it.Close())
}

// checkFile opens a store and checks one file.
func checkFile(opts Options, name string) error {
	s, files, err := openPebble(opts)
	if err != nil {
		return err
	}
	defer s.Close()
	return files.Check(path.Base(name), func(int) error { return nil })
}

// TestFlipsAreFound flips bits all over each file. No read may panic or miss a row, and the check must locate the bit.
func TestFlipsAreFound(t *testing.T) {
	intact := smallStore(t)
	for _, pattern := range []string{"db/*.sst", "db/*.blob", "db/MANIFEST-*"} {
		names := simworld.Glob(intact, pattern)
		name := names[len(names)-1]
		text, err := integrity.ReadFile(intact, name)
		noError(t, err)
		for at := 0; at < len(bytes.TrimRight(text, "\x00")); at += 1 + len(text)/150 {
			fs := intact.CrashClone(vfs.CrashCloneCfg{})
			noError(t, simworld.Invert(fs, name, func(int) int { return at }, 1<<(at%8)))
			monitor, err := integrity.Open(fs, "db", slog.New(slog.DiscardHandler))
			noError(t, err)
			opts := Options{FS: fs, Dir: "db", Integrity: monitor, noCompactions: true, readOnly: true}
			if rows, err := readRows(opts); err == nil && rows != 20 || err != nil && !(integrity.IsDamage(err) && monitor.Damaged()) {
				t.Fatalf("%s at %d: %d rows, %v", name, at, rows, err)
			}
			err = checkFile(opts, name)
			e, _ := errors.AsType[*integrity.Error](err)
			if want := (integrity.Flip{Offset: int64(at), Written: text[at]}); e == nil || e.File != name || e.Flip == nil || *e.Flip != want {
				t.Errorf("%s at %d of %d: the check returns %v", name, at, len(text), err)
			}
		}
	}
}

// TestDamagedStoreTakesWrites flushes more often than may wait for a compaction, which cannot succeed.
func TestDamagedStoreTakesWrites(t *testing.T) {
	fs := smallStore(t)
	tables := simworld.Glob(fs, "db/*.sst")
	noError(t, simworld.Invert(fs, tables[len(tables)-1], func(int) int { return 10 }, 1))
	s := openTest(t, fs)
	defer closeTest(t, s)
	for i := 2; i < 2*stallSublevels; i++ {
		mustApply(t, s, wal.LSN(i), Commit(hlc.Timestamp(i), batchOf(func(b *Batch) {
			b.Put(numberedKey(0), nil)
			b.Put(numberedKey(30), nil)
		})))
		flushStore(t, s)
	}
	if !s.watch.damaged.Load() {
		t.Error("no compaction has found the damage")
	}
}

// TestWritesWaitForCompactions holds that a healthy store stalls, and goes on after a compaction.
func TestWritesWaitForCompactions(t *testing.T) {
	s, err := Open(Options{FS: vfs.NewMem(), Dir: "db", noCompactions: true})
	noError(t, err)
	defer closeTest(t, s)
	for i := 1; i <= stallSublevels; i++ {
		mustApply(t, s, wal.LSN(i), Pass(hlc.Timestamp(i)))
		flushStore(t, s)
	}
	compacted := make(chan error, 1)
	go func() {
		compacted <- s.compact(context.Background(), prefixOf(0, nil), endOf(spaceDerived, nil), false)
	}()
	if noError(t, s.admit(1)); s.Stats().ReadAmp >= stallSublevels {
		t.Error("a write was admitted before the compaction")
	}
	noError(t, <-compacted)
}

// crashingTaker keeps what a loss of power leaves once a number of bytes have arrived, and then fails.
type crashingTaker struct {
	counter
	after int
	crash func()
}

func (c *crashingTaker) Put(key, value []byte) error {
	if c.bytes >= c.after {
		c.crash()
		return context.Canceled
	}
	return c.counter.Put(key, value)
}

// TestImportResumes loses power four times during an import. Each may cost a tenth of the bytes.
func TestImportResumes(t *testing.T) {
	const rows, rowBytes = 4000, 10_000
	source, fs := vfs.NewMem(), vfs.NewCrashableMem()
	donor := openTest(t, source)
	defer closeTest(t, donor)
	mustApply(t, donor, 1, Commit(1, batchOf(func(b *Batch) {
		for i := range rows {
			b.Put(numberedKey(i), make([]byte, rowBytes))
		}
	})))
	noError(t, donor.Checkpoint("checkpoint"))
	var start, next []byte
	sent, crashes := 0, 0
	for done := false; !done; {
		taker := &crashingTaker{after: rows * rowBytes / 4, crash: func() {
			fs, start, crashes = fs.CrashClone(vfs.CrashCloneCfg{}), next, crashes+1
		}}
		err := ResumeImport(Options{FS: fs, Dir: "db"}, start, func(key []byte) error { next = bytes.Clone(key); return nil },
			func(has func(func(Part) error) error, to Taker) error {
				parts := make(chan Part, rows)
				noError(t, has(func(p Part) error { parts <- p; return nil }))
				taker.Taker = to
				return ExportCheckpoint(Options{FS: source, Dir: "checkpoint"}, start, func(Position) error { return nil },
					func() (Part, error) { return <-parts, nil }, taker)
			})
		done, sent, next = err == nil, sent+taker.bytes, start
		if !done && !errors.Is(err, context.Canceled) || sent > rows*rowBytes*(10+crashes)/10 {
			t.Fatalf("%d bytes were sent with %d crashes: %v", sent, crashes, err)
		}
	}
	copied := openTest(t, fs)
	defer closeTest(t, copied)
	if dumped(t, copied) != dumped(t, donor) {
		t.Error("the copy differs")
	}
}
