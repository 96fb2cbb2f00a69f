package integrity

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/types"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, fs vfs.FS) *Monitor {
	must(t, errors.Join(fs.MkdirAll("data", 0o700), SyncDir(fs, "")))
	m, err := Open(fs, "data", slog.New(slog.DiscardHandler))
	must(t, err)
	return m
}

// TestLocate finds any single flip, and takes no two flips for one.
func TestLocate(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		data := rapid.SliceOfN(rapid.Byte(), 2, 2000).Draw(rt, "data")
		sum, at := crc32.Checksum(data, castagnoli), rapid.IntRange(0, len(data)-1).Draw(rt, "at")
		want := Flip{int64(100 + at), data[at], false}
		data[at] ^= 1 << rapid.IntRange(0, 7).Draw(rt, "bit")
		if got := Locate(data, 100, sum); got == nil || *got != want {
			rt.Fatalf("got %v, want %v", got, want)
		}
		if data[(at+1)%len(data)] ^= 1; Locate(data, 100, sum) != nil {
			rt.Fatal("two flips pass for one")
		}
	})
}

func TestStoppedCorrectsOneBit(t *testing.T) {
	fs := vfs.NewCrashableMem()
	m := open(t, fs)
	must(t, WriteNote(fs, "data/note", "value"))
	must(t, Flip{Written: '{' ^ 4}.correct(fs, "data/note"))
	starts := 0
	must(t, Restart(func() error {
		_, err := ReadNote[string](fs, "data/note")
		if starts++; starts == 1 && types.CodeOf(err) != "XX001" {
			t.Errorf("a damaged note: %v", err)
		}
		m.Stopped(err)
		return err
	}))
	if m = open(t, fs.CrashClone(vfs.CrashCloneCfg{})); starts != 2 || !m.Damaged() || m.Blocked() {
		t.Errorf("%d starts, damaged %v, blocked %v", starts, m.Damaged(), m.Blocked())
	}
}

// TestDoubtfulFlipWaits holds that a node first starts as blocked, and so looks for another copy.
func TestDoubtfulFlipWaits(t *testing.T) {
	fs, data := vfs.NewMem(), make([]byte, trustedSpanMax+1)
	sum := crc32.Checksum(data, castagnoli)
	data[7] = 1
	must(t, WriteLine(fs, "/large", data))
	var blocked []bool
	must(t, Restart(func() (err error) {
		m := open(t, fs)
		blocked = append(blocked, m.Blocked())
		if flip := Locate(ReadRange(fs, "/large", 0, len(data)), 0, sum); flip != nil {
			err = &Error{File: "/large", Cause: ErrChecksum, Flip: flip}
		}
		m.Stopped(err)
		m.Stopped(err) // several parts of a node may fail at once
		return err
	}))
	if !slices.Equal(blocked, []bool{false, true, false}) {
		t.Errorf("blocked at each start: %v", blocked)
	}
}

func TestFilesStayAside(t *testing.T) {
	fs := vfs.NewMem()
	m := open(t, fs)
	must(t, WriteNote(fs, "data/note", "value"))
	damage := &Error{File: "data/note", Cause: ErrChecksum}
	if err := Restart(func() error { m.Stopped(damage); return damage }); !IsDamage(err) || !open(t, fs).Blocked() {
		t.Fatalf("damage that cannot be corrected: %v", err)
	}
	must(t, m.SetAside([]string{"note"}))
	for _, want := range [][]string{{findingFile, asideDir}, {asideDir}} {
		got, _ := fs.List("data")
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("the directory has %v, want %v", got, want)
		}
		must(t, open(t, fs).Clear())
	}
}

// TestFormat1 reads the files in testdata, which are never rewritten.
func TestFormat1(t *testing.T) {
	m, err := Open(vfs.Default, "testdata", slog.New(slog.DiscardHandler))
	must(t, err)
	at, err := ReadNote[position](vfs.Default, m.path(checkFile))
	if must(t, err); !m.Blocked() || at.After != "store/000007.sst" || !at.Began.After(at.Checked) {
		t.Errorf("blocked %v, position %+v", m.Blocked(), at)
	}
}

// largeFiles is a Source of 100 files of 10 GB, and records when each is checked.
type largeFiles map[string][]time.Time

func (largeFiles) Files() (files []File, _ error) {
	for i := range 100 {
		files = append(files, File{fmt.Sprint(i), 10 << 30})
	}
	return files, nil
}

func (l largeFiles) Check(name string, _ func(int) error) error {
	l[name] = append(l[name], time.Now())
	return nil
}

// TestChecksSurviveRestarts restarts a node daily. It must still read each file within every week, only twice a
// week, and spread over the days.
func TestChecksSurviveRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day, week = 24 * time.Hour, 7 * 24 * time.Hour
		fs, files, began := vfs.NewMem(), largeFiles{}, time.Now()
		for i := range 21 {
			m := open(t, fs)
			m.Attach("store", files)
			ctx, cancel := context.WithTimeout(t.Context(), day)
			m.RunChecks(ctx, week, func(time.Duration, int) error { return nil })
			age, _ := m.CheckAge()
			if cancel(); i == 0 && len(files) > 40 || age > week {
				t.Errorf("day %d: %d files are checked, all %v ago", i, len(files), age)
			}
		}
		for i := range 100 {
			times, last := files[fmt.Sprint(i)], began
			for _, at := range append(times, time.Now()) {
				if at.Sub(last) > week || len(times) > 6 {
					t.Fatalf("file %d was checked at %v", i, times)
				}
				last = at
			}
		}
	})
}
