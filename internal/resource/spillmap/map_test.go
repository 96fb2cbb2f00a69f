package spillmap

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"weak"

	"pgregory.net/rapid"

	"github.com/heliosdb/helios/internal/resource/admission"
	"github.com/heliosdb/helios/types"
)

// disk counts what files in memory are asked to do.
type disk struct {
	open, written, read atomic.Int64
	full                bool
}

type memoryFile struct {
	disk   *disk
	data   []byte
	closed atomic.Bool
}

func (d *disk) files() *Files {
	return &Files{Gate: admission.NewGate(admission.Options{Create: func() (admission.File, error) {
		d.open.Add(1)
		return &memoryFile{disk: d}, nil
	}})}
}

func (f *memoryFile) Write(b []byte) (int, error) {
	if f.disk.full {
		return 0, syscall.ENOSPC
	}
	f.data = append(f.data, b...)
	f.disk.written.Add(int64(len(b)))
	return len(b), nil
}

func (f *memoryFile) ReadAt(b []byte, at int64) (int, error) {
	if f.closed.Load() {
		return 0, syscall.EBADF
	}
	f.disk.read.Add(int64(len(b)))
	return copy(b, f.data[at:]), nil
}

func (f *memoryFile) Close() error {
	f.closed.Store(true)
	f.disk.open.Add(-1)
	return nil
}

func weigh(row types.Row) (bytes int64) {
	for _, v := range row {
		bytes += int64(len(v.AsText()))
	}
	return bytes
}

// modelled is a map beside what it should hold.
type modelled struct {
	*Map
	want map[string]string
}

func (m modelled) check(t *rapid.T, lo, hi string, limit int) {
	var got, want []string
	for _, key := range slices.Sorted(maps.Keys(m.want)) {
		if key >= lo && (hi == "" || key < hi) && len(want) < limit {
			want = append(want, fmt.Sprint(key, m.want[key], len(m.want[key])))
		}
	}
	err := m.Ascend(lo, hi, func(key string, e Entry) bool {
		got = append(got, fmt.Sprint(key, e.Row[0].AsText(), int(e.Stamp)))
		return len(got) < limit
	})
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("from %q to %q: %.9q, %v; want %.9q", lo, hi, got, err, want)
	}
	e, found, err := m.Get(lo)
	if text, has := m.want[lo]; err != nil || found != has || has && e.Row[0].AsText() != text {
		t.Fatalf("key %q: found %v, %v", lo, found, err)
	}
}

func TestAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := new(disk)
		files, all := d.files(), []modelled{{New(weigh), map[string]string{}}}
		keys := rapid.StringMatching(`[a-d]{0,2}`)
		for step := range 150 {
			m, key := rapid.SampledFrom(all).Draw(t, "map"), keys.Draw(t, "key")
			switch op := rapid.IntRange(0, 19).Draw(t, "op"); {
			case op < 10:
				m.want[key] = strings.Repeat(fmt.Sprint(step), rapid.SampledFrom([]int{0, 1, 500, 3000}).Draw(t, "size"))
				m.Put(key, Entry{types.Row{types.Text(m.want[key])}, uint64(len(m.want[key]))})
			case op < 14:
				m.Delete(key)
				delete(m.want, key)
			case op < 19:
				d.full = op == 18
				if err := m.Spill(files); err != nil && (!d.full || types.CodeOf(err) != "53100") || err == nil && m.Bytes() != 0 {
					t.Fatalf("a spill leaves %d bytes: %v", m.Bytes(), err)
				}
			case len(all) < 3:
				all = append(all, modelled{m.Clone(), maps.Clone(m.want)})
			}
			m.check(t, key, keys.Draw(t, "hi"), rapid.IntRange(1, 20).Draw(t, "limit"))
		}
		for _, m := range all {
			m.check(t, "", "", 100)
		}
		if files.Close(); d.open.Load() > 0 {
			runtime.GC() // a cleanup may be closing one
			awaitOpen(t, d, 0)
		}
	})
}

func awaitOpen(t rapid.TB, d *disk, most int64) {
	for end := time.Now().Add(time.Minute); d.open.Load() > most; time.Sleep(time.Millisecond) {
		if runtime.GC(); time.Now().After(end) {
			t.Fatalf("%d files are open, want %d", d.open.Load(), most)
		}
	}
}

// TestCostsGrowSlowly counts the files, and the bytes for each entry, at a size and at ten times that.
func TestCostsGrowSlowly(t *testing.T) {
	measure := func(entries int64) (written, read int64) {
		d := new(disk)
		files, m, random := d.files(), New(weigh), rand.New(rand.NewPCG(1, 2))
		for range entries {
			key := fmt.Sprintf("%016x", random.Uint64())
			if _, found, err := m.Get(key); found || err != nil {
				t.Fatal(found, err)
			}
			if m.Put(key, Entry{Row: types.Row{types.Text(key)}}); m.Bytes() > 8<<10 {
				m = m.Clone() // as a statement does
				if err := m.Spill(files); err != nil {
					t.Fatal(err)
				}
			}
		}
		awaitOpen(t, d, 10)
		runtime.KeepAlive(m)
		return d.written.Load() / entries, d.read.Load() / entries
	}
	written, read := measure(5000)
	if moreWritten, moreRead := measure(50_000); moreWritten > 2*written || moreRead > 3*read {
		t.Errorf("an entry writes %d bytes and reads %d, and among ten times as many %d and %d", written, read, moreWritten, moreRead)
	}
}

// TestDroppedOwnerIsCollected drops an owner that has its Files and its map in one struct, as DISCARD TEMP does without
// Close, and the end of a session with it.
func TestDroppedOwnerIsCollected(t *testing.T) {
	for _, closes := range []bool{false, true} {
		d := new(disk)
		owner := &struct {
			files Files
			rows  *Map
		}{Files{Gate: d.files().Gate}, New(weigh)}
		owner.rows.Put("key", Entry{Row: types.Row{}})
		if err := owner.rows.Spill(&owner.files); err != nil {
			t.Fatal(err)
		}
		if closes {
			owner.files.Close()
		}
		dropped := weak.Make(owner)
		if runtime.GC(); dropped.Value() != nil {
			t.Errorf("the owner stays in memory; closed: %t", closes)
			continue
		}
		awaitOpen(t, d, 0)
	}
}
