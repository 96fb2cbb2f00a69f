package storage

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
)

// TestFrozen holds that two stores fed the same records agree at the same position, whatever
// each has cleaned up and goes on to write; that ranges add up to the whole; and that a changed
// value, an intent or a meta row shows.
func TestFrozen(t *testing.T) {
	a, b := openTest(t, vfs.NewMem()), openTest(t, vfs.NewMem())
	defer closeTest(t, a)
	defer closeTest(t, b)
	ts := fill(t, a, 300)
	fill(t, b, 300)
	if removed, err := b.Collect(t.Context(), ts); err != nil || removed == 0 {
		t.Fatalf("GC removed %d, %v", removed, err)
	}
	sum := func(s *Store, limit uint64) (all, rest Digest) {
		t.Helper()
		f, err := s.Freeze()
		if err != nil {
			t.Fatal(err)
		}
		mustApply(t, s, s.Applied().LSN+1, Pass(0))
		parts := 0
		for lo := []byte(nil); parts == 0 || lo != nil; parts++ {
			var d Digest
			if d, lo, err = f.Rows(lo, nil, limit); err != nil {
				t.Fatal(err)
			}
			all = all.Add(d)
		}
		if limit < 1000 && parts < 5 {
			t.Errorf("%d parts of %d bytes", parts, limit)
		}
		if rest, err = f.Rest(); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		return all, rest
	}
	whole, _ := sum(a, 1<<40)
	if other, _ := sum(b, 100); other != whole || whole.Rows == 0 {
		t.Errorf("%v and %v", whole, other)
	}
	mustApply(t, b, b.Applied().LSN+1, Commit(ts+1, batchOf(func(b *Batch) { b.PutMeta([]byte("k"), []byte("v")) })))
	again, rest := sum(b, 1<<40)
	if again != whole || rest.Rows != 1 {
		t.Errorf("with a meta row: %v, %v", again, rest)
	}
	mustApply(t, b, b.Applied().LSN+1, Prepare("g", hlc.Timestamp(ts+2), batchOf(func(b *Batch) { b.Put([]byte("key00"), nil) })))
	if again, rest = sum(b, 1<<40); again.Hi == whole.Hi || again.Intents != 1 || rest.Rows != 2 {
		t.Errorf("with an intent: %v (%d), %v", again, again.Intents, rest)
	}
	f, err := b.Freeze()
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close() //nolint:errcheck // closeTest sees what is left open
	mustApply(t, b, b.Applied().LSN+1, Resolve("g", 0, nil))
	for _, wanted := range []bool{true, false} {
		var got []string
		err := f.Intents(func([]byte) bool { return wanted }, func(in Intent) { got = append(got, in.GID+" "+string(in.Key)) })
		if err != nil || wanted != slices.Equal(got, []string{"g key00"}) {
			t.Errorf("wanted: %v: the intents before it was resolved are %q, %v", wanted, got, err)
		}
	}
	if again, _ = sum(b, 1<<40); again != whole {
		t.Errorf("after the intent: %v, want %v", again, whole)
	}
	mustApply(t, b, b.Applied().LSN+1, Commit(ts+3, batchOf(func(b *Batch) { b.Put([]byte("key00"), []byte("x")) })))
	if again, _ = sum(b, 1<<40); again.Hi == whole.Hi {
		t.Error("a new value does not show")
	}
}
