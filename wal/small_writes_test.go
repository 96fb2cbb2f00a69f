package wal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// steadyOptions are those of a log that is steady from the second small group on.
func steadyOptions(fs vfs.FS, dir string) Options {
	return Options{FS: fs, Dir: dir, SegmentBytes: dataOffset + 8*pageBytes, steadyAfter: 1}
}

func mustOpen(t testing.TB, o Options) *Log {
	t.Helper()
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// commit writes a record of so many bytes as a group, and gives its LSN.
func commit(t *testing.T, l *Log, size int) LSN {
	t.Helper()
	at := l.End()
	mustAppend(t, l, 0, TypeTxn, bytes.Repeat([]byte{byte(size) | 1}, size-HeaderBytes))
	mustFlush(t, l)
	return at
}

// segmentBytes are those of the only segment after a crash.
func segmentBytes(t *testing.T, fs *vfs.MemFS) (raw []byte) {
	edit(t, fs, func(b []byte) []byte { raw = slices.Clone(b); return b })
	return raw
}

// Whichever sectors of a steady group reach the disk, all but the group before it are proven durable; and
// that one, too, once it is whole.
func TestSteadyGroupsKeepTheProof(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := mustOpen(t, steadyOptions(fs, "wal"))
	defer closeTest(t, l)
	starts := []LSN{commit(t, l, 50), commit(t, l, 50)}
	rng := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{500, pageBytes - 600, smallBytes, 50, smallBytes, smallBytes, 3000, 50, 50} {
		before := segmentBytes(t, fs)
		starts = append(starts, commit(t, l, size))
		if l.disk.segment.steady == nil {
			t.Fatalf("a group of %d bytes is not steady", size)
		}
		refused := func(damaged LSN, torn bool) {
			t.Helper()
			_, err := Open(steadyOptions(edit(t, fs, func(b []byte) []byte {
				for at := 0; torn && at < len(b); at += 512 {
					if rng.IntN(2) == 0 {
						copy(b[at:at+512], before[at:])
					}
				}
				b[dataOffset+damaged+HeaderBytes] ^= 1
				return b
			}), "wal"))
			if damage, ok := errors.AsType[*DamageError](err); !ok || damage.LSN != damaged {
				t.Fatalf("after a group of %d bytes: Open = %v, want damage at %v", size, err, damaged)
			}
		}
		refused(starts[len(starts)-2], false)
		for range 8 {
			refused(starts[len(starts)-3], true)
		}
	}
}

// A large group runs over the last steady mark: by then the head of the segment has one.
func TestProofOutlivesSteadiness(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := mustOpen(t, steadyOptions(fs, "wal"))
	defer closeTest(t, l)
	for range 5 {
		commit(t, l, 500)
	}
	l.disk.Lock()
	defer l.disk.Unlock()
	if done, _, err := l.tryWriteSteady([][]byte{make([]byte, smallBytes+1)}); done || err != nil {
		t.Fatalf("a large group: %v, %v", done, err)
	}
	crashed := edit(t, fs, func(b []byte) []byte { clear(b[dataOffset+l.End()-1:]); return b })
	if _, err := Open(steadyOptions(crashed, "wal")); !errors.Is(err, ErrDamaged) {
		t.Errorf("Open = %v, want ErrDamaged", err)
	}
}

func TestPayloadIsNoMark(t *testing.T) {
	fs := vfs.NewCrashableMem()
	l := mustOpen(t, steadyOptions(fs, "wal"))
	defer closeTest(t, l)
	forged := make([]byte, pageBytes-HeaderBytes)
	putMark(forged[len(forged)-markBytes:], 0, 1000)
	mustAppend(t, l, 0, TypeTxn, forged)
	mustFlush(t, l)
	closeTest(t, mustOpen(t, steadyOptions(edit(t, fs, func(b []byte) []byte { b[dataOffset+HeaderBytes] ^= 1; return b }), "wal")))
}

// On a real disk writes past the page cache take turns with others, and with reads.
func TestSteadyOnDisk(t *testing.T) {
	o := steadyOptions(nil, t.TempDir())
	o.TailBytes = 1
	var sizes []int
	for range 2 {
		l := mustOpen(t, o)
		for _, size := range []int{50, 700, 3000, 900, smallBytes, 6000, 50, 51, 2000, smallBytes, 60} {
			commit(t, l, size)
			sizes = append(sizes, size)
			var got []int
			for _, r := range readAll(t, l, 0) {
				got = append(got, int(r.length()))
			}
			if !slices.Equal(got, sizes) {
				t.Fatalf("read records of %v bytes, wrote %v", got, sizes)
			}
		}
		closeTest(t, l)
	}
}
