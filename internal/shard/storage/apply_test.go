package storage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
)

// everyNth writes every nth of some keys.
func everyNth(from, n, end int, value string) *Batch {
	return batchOf(func(b *Batch) {
		for i := from; i < end; i += n {
			b.Put(fmt.Appendf(nil, "k%04d", i), []byte(value))
		}
	})
}

// valuesAt counts the rows at a timestamp by their values.
func valuesAt(t *testing.T, s *Store, ts hlc.Timestamp) string {
	t.Helper()
	sn := s.Snapshot(ts, nil)
	defer sn.Close()
	counts := map[string]int{}
	for _, v := range collect(t, sn.Scan(nil, nil, false)) {
		counts[string(v.Value)]++
	}
	return fmt.Sprint(counts)
}

// TestManyIntents prepares and resolves more keys than are got one by one, between other rows and
// intents, close together and far apart.
func TestManyIntents(t *testing.T) {
	const keys = 2000
	for _, step := range []int{2, 20} {
		s := openTest(t, vfs.NewMem())
		mustApply(t, s, 1, Commit(10, everyNth(0, 1, keys, "old")))
		mustApply(t, s, 2, Prepare("a", 20, everyNth(0, step, keys, "a")))
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		mustApply(t, s, 3, Prepare("b", 21, everyNth(1, step, keys, "b")))
		late := everyNth(keys, 1, keys+2*fewIntents, "c")
		late.Put([]byte("k0001"), nil)
		if err := s.Apply(Position{Term: 1, LSN: 4}, Prepare("c", 22, late)); !errors.Is(err, ErrIntent) {
			t.Errorf("a key of another transaction: %v", err)
		}
		mustApply(t, s, 4, Resolve("a", 30, nil))
		mustApply(t, s, 5, Resolve("b", 0, nil))
		want := fmt.Sprint(map[string]int{"a": keys / step, "old": keys - keys/step})
		if got := valuesAt(t, s, 40); got != want {
			t.Errorf("every %d: %s, want %s", step, got, want)
		}
		closeTest(t, s)
	}
}

// TestCommitsTogether applies several records at once: each keeps its own time.
func TestCommitsTogether(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	first, second, end := Commit(10, everyNth(0, 1, 3, "a")), Commit(20, everyNth(2, 1, 4, "b")), Position{Term: 1, LSN: 2}
	if err := s.Apply(end, first, Resolve("x", 20, nil)); !errors.Is(err, ErrEffect) || s.Visible() != 0 {
		t.Errorf("with a resolve: %v, visible is %v", err, s.Visible())
	}
	if err := s.Apply(end, first, second); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprintln(valuesAt(t, s, 10), valuesAt(t, s, 20), s.Applied() == end, uint64(s.Visible()))
	if want := "map[a:3] map[a:2 b:2] true 20\n"; got != want {
		t.Errorf("%swant %s", got, want)
	}
}

// TestDataApart holds that no table has both the applied position and rows.
func TestDataApart(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	mustApply(t, s, 1, Commit(10, everyNth(0, 1, 10, "a")))
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	levels, err := s.db.SSTables()
	if err != nil {
		t.Fatal(err)
	}
	for _, level := range levels {
		for _, table := range level {
			if lo, hi := table.Smallest.UserKey, table.Largest.UserKey; lo[0] < spaceData && hi[0] == spaceData {
				t.Errorf("a table reaches from %q to %q", lo, hi)
			}
		}
	}
}
