package storage

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
)

// storeWithTombstones returns a store with the keys a1, a3 and z, and between them the Pebble tombstones
// that collecting 20,000 deleted keys below "m" leaves.
func storeWithTombstones(t *testing.T) *Store {
	s := openTest(t, vfs.NewMem())
	t.Cleanup(func() { closeTest(t, s) })
	mustApply(t, s, 1, Commit(1, batchOf(func(b *Batch) {
		for _, key := range []string{"a1", "a3", "z"} {
			b.Put([]byte(key), []byte(key))
		}
	})))
	b, random := s.db.NewBatch(), rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		key := fmt.Appendf(nil, "m%x%x", random.Uint64(), random.Uint64())
		if err := b.Delete(appendTime(prefixOf(spaceData, key), 1), nil); err != nil {
			t.Fatal(err)
		}
	}
	holder := s.db.NewSnapshot() // or a compaction could drop them
	t.Cleanup(func() { _ = holder.Close() })
	if err := b.Commit(pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestLookupsStopAtTheirKeys looks for keys, present and absent, just before another table's tombstones.
func TestLookupsStopAtTheirKeys(t *testing.T) {
	s := storeWithTombstones(t)
	sn := s.Snapshot(10, nil)
	defer sn.Close()
	for _, keys := range [][]string{{"b", "c", "d"}, {"a0", "a1", "a2", "a3", "a4", "a5"}, {"a1", "a3", "a4", "a1", "a3"}, {"b", "a3", "b", "a1"}} {
		l, err := s.Lookup()
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		r, err := sn.Reader()
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		for _, key := range keys {
			_, looked, lookErr := l.At([]byte(key), hlc.Max)
			_, _, read, readErr := r.Get([]byte(key))
			if want := key == "a1" || key == "a3"; looked != want || read != want || lookErr != nil || readErr != nil {
				t.Errorf("%v: %s: found %t and %t: %v, %v", keys, key, looked, read, lookErr, readErr)
			}
		}
		for _, it := range []*cursor{l.seeker.it, r.seeker.it} {
			if steps := it.Stats().ForwardStepCount[pebble.InternalIterCall]; steps > 2*len(keys) {
				t.Errorf("%v: %d steps", keys, steps)
			}
		}
	}
}

// TestPurgeOfTombstones drops a table whose rows have all been collected.
func TestPurgeOfTombstones(t *testing.T) {
	s := storeWithTombstones(t)
	if found, err := s.Purge([]byte("m"), []byte("n")); !found || err != nil {
		t.Errorf("a range of tombstones is left as it is: %v", err)
	}
	if found, err := s.Purge([]byte("x"), []byte("y")); found || err != nil {
		t.Errorf("an empty range is purged: %v", err)
	}
}
