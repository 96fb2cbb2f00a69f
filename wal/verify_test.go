package wal

import (
	"bytes"
	"errors"
	"log/slog"
	"path"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/heliosdb/helios/internal/shard/integrity"
	"github.com/heliosdb/helios/internal/test/simworld"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// writeSegments writes a log of several segments, and returns its end.
func writeSegments(t *testing.T, fs vfs.FS, dir string, records int) LSN {
	l, err := Open(Options{FS: fs, Dir: dir, SegmentBytes: minSegmentBytes})
	noError(t, err)
	defer closeTest(t, l)
	mustAppend(t, l, 1, TypeTermStart, nil)
	for range records {
		mustAppend(t, l, 1, TypeTxn, bytes.Repeat([]byte{1}, 1500))
	}
	return l.End()
}

// TestFlipsAreLocated flips a bit in each byte of the state, and of the first bytes of each segment's header and records.
func TestFlipsAreLocated(t *testing.T) {
	intact := vfs.NewCrashableMem()
	writeSegments(t, intact, "log", 4)
	for _, name := range append(simworld.Glob(intact, "log/*.wal"), "log/state") {
		text, err := integrity.ReadFile(intact, name)
		noError(t, err)
		for at := range min(len(text), dataOffset+2*HeaderBytes) {
			if len(text) > dataOffset && at >= headerBytes && at < dataOffset {
				continue
			}
			fs := intact.CrashClone(vfs.CrashCloneCfg{})
			noError(t, simworld.Invert(fs, name, func(int) int { return at }, 1<<(at%3)))
			monitor, err := integrity.Open(fs, "log", slog.New(slog.DiscardHandler))
			noError(t, err)
			l, err := Open(Options{FS: fs, Dir: "log", SegmentBytes: minSegmentBytes, Integrity: monitor})
			if err == nil {
				if err = (logFiles{l}).Check(path.Base(name), func(int) error { return nil }); monitor.LogIntactFrom() == 0 {
					t.Errorf("%s at %d: nothing was reported", name, at)
				}
				closeTest(t, l)
			}
			e, _ := errors.AsType[*integrity.Error](err)
			want := integrity.Flip{Offset: int64(at), Written: text[at]}
			if !errors.Is(err, ErrDamaged) || e == nil || e.File != name || e.Flip == nil || *e.Flip != want {
				t.Fatalf("%s at %d: %v", name, at, err)
			}
		}
	}
}

// TestAdoptSurvivesFailures fails each write of an adoption in turn, loses power, and repeats the adoption.
func TestAdoptSurvivesFailures(t *testing.T) {
	intact, base := vfs.NewCrashableMem(), Base{Chain: chainStart}
	writeSegments(t, intact, "log", 3)
	end := writeSegments(t, intact, "other", 7)
	for writes, done := int32(0), false; !done; writes++ {
		mem := intact.CrashClone(vfs.CrashCloneCfg{})
		failing := &errorfs.Toggle{Injector: errorfs.ErrInjected.If(errorfs.And(errorfs.Writes, errorfs.OnIndex(writes)))}
		l, err := Open(Options{FS: errorfs.Wrap(mem, failing), Dir: "log", SegmentBytes: minSegmentBytes})
		noError(t, err)
		failing.On()
		adopted := l.Adopt(base, "other") == nil
		done, mem = adopted && writes > 60, mem.CrashClone(vfs.CrashCloneCfg{})
		_ = l.Close() // it may have failed
		l, err = Open(Options{FS: mem, Dir: "log", SegmentBytes: minSegmentBytes})
		if noError(t, err); !adopted {
			noError(t, l.Adopt(base, "other"))
		}
		if records := readAll(t, l, 0); len(records) != 8 || mustAppend(t, l, 1, TypeTxn, nil) != end+HeaderBytes {
			t.Errorf("failure %d: the log has %d records", writes, len(records))
		}
		closeTest(t, l)
	}
}
