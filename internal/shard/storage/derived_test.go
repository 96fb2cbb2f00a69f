package storage

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func derivedOf(t *testing.T, s *Store) (all string) {
	t.Helper()
	err := s.EachDerived(nil, nil, func(key, value []byte) error {
		all += string(key) + "=" + string(value) + " "
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// TestDerived holds that derived data change with their records, outlive a restart, and are discarded
// once a build that does not maintain them has applied a record.
func TestDerived(t *testing.T) {
	fs := vfs.NewMem()
	s := openTest(t, fs)
	defer func() { closeTest(t, s) }()
	reopen := func(want string) {
		t.Helper()
		flushStore(t, s)
		closeTest(t, s)
		if s = openTest(t, fs); derivedOf(t, s) != want {
			t.Fatalf("got %q, want %q", derivedOf(t, s), want)
		}
	}
	err := s.WriteDerived(batchOf(func(b *Batch) {
		for _, key := range []string{"a", "b1", "b2", "c"} {
			b.Put([]byte(key), []byte("1"))
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
	reopen("a=1 b1=1 b2=1 c=1 ")
	mustApply(t, s, 1, Pass(5).WithDerived(batchOf(func(b *Batch) {
		b.Delete([]byte("a"))
		b.DeleteRange([]byte("b"), []byte("c"))
		b.Put([]byte("c"), []byte("2"))
	})))
	reopen("c=2 ")
	mustApply(t, s, 2, Pass(6))
	reopen("c=2 ")
	s.apply.hasDerived = false // as in an earlier release
	mustApply(t, s, 3, Pass(7))
	reopen("")
}

// TestDerivedAreNoValues holds that a start does not take derived data for out-of-line values. It would
// then misjudge which ranges have any, and a range deletion would leave them behind.
func TestDerivedAreNoValues(t *testing.T) {
	fs := vfs.NewMem()
	s := openTest(t, fs)
	defer func() { closeTest(t, s) }()
	reopen := func() {
		flushStore(t, s)
		closeTest(t, s)
		s = openTest(t, fs)
	}
	if err := s.WriteDerived(batchOf(func(b *Batch) { b.Put([]byte("a"), []byte("1")) })); err != nil {
		t.Fatal(err)
	}
	if reopen(); s.HasOutOfLine() {
		t.Error("a store with only derived data has out-of-line values")
	}
	applyLoad(t, s, 1)
	reopen()
	mustApply(t, s, 3, Commit(3, batchOf(func(b *Batch) { b.DeleteRange([]byte("row0001"), []byte("rox")) })))
	if n := checkNoOrphans(t, s); n != 1 {
		t.Errorf("%d values, want 1", n)
	}
}
