package storage

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

// TestCollectLeavesNoGarbage: amid any history, with flushes and restarts, Collect removes all that a
// full GC at the same horizon would, and nothing that can still be read.
func TestCollectLeavesNoGarbage(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		fs := vfs.NewMem()
		s, full := openTest(t, fs), openTest(t, vfs.NewMem())
		defer func() { closeTest(t, s); closeTest(t, full) }()
		h, horizon := newHistory(), hlc.Timestamp(1)
		for lsn := range rapid.IntRange(1, 40).Draw(rt, "records") {
			effect := h.next(rt).effect(rt)
			mustApply(t, s, wal.LSN(lsn+1), effect)
			mustApply(t, full, wal.LSN(lsn+1), effect)
			then := rapid.IntRange(0, 9).Draw(rt, "then")
			if then < 2 {
				flushStore(t, s)
			}
			if then == 0 {
				closeTest(t, s)
				s = openTest(t, fs)
			}
			if then < 6 {
				continue
			}
			horizon = hlc.Timestamp(rapid.Uint64Range(uint64(horizon), uint64(max(horizon, h.clock))).Draw(rt, "horizon"))
			got, err := s.Collect(t.Context(), horizon)
			want, fullErr := full.sweepAll(t.Context(), nil, nil, horizon, nil)
			if err != nil || fullErr != nil || got != want {
				rt.Fatalf("Collect removed %d (%v), GC %d (%v)", got, err, want, fullErr)
			}
			if err := s.CompactGarbage(t.Context()); err != nil {
				rt.Fatal(err)
			}
			e := Export{Above: horizon, Base: true}
			if got, want := show(export(rt, s, e)), show(export(rt, full, e)); got != want {
				rt.Fatalf("left\n%s, want\n%s", got, want)
			}
		}
	})
}

func flushStore(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
}

// TestCollectReadsWhatChanged: an idle store is not read at all, and one update costs a few blocks.
func TestCollectReadsWhatChanged(t *testing.T) {
	rows := 3 * collectStepKeys
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	key := func(i int) []byte { return fmt.Appendf(nil, "k%06d", i) }
	write := func(ts hlc.Timestamp, from, to int) {
		mustApply(t, s, wal.LSN(ts), Commit(ts, batchOf(func(b *Batch) {
			for i := from; i < to; i++ {
				b.Put(key(i), make([]byte, 100))
			}
		})))
		flushStore(t, s)
	}
	blocksRead := func(horizon hlc.Timestamp, garbage int) int64 {
		t.Helper()
		before := s.Stats()
		if got, err := s.Collect(t.Context(), horizon); got != garbage || err != nil {
			t.Fatalf("at %d: removed %d, %v; want %d", horizon, got, err, garbage)
		}
		after := s.Stats()
		return after.CacheHits + after.CacheMisses - before.CacheHits - before.CacheMisses
	}
	write(1, 0, rows)
	write(2, 0, rows)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Collect(cancelled, 2); err == nil {
		t.Error("a cancelled collection succeeded")
	}
	whole := blocksRead(2, rows) // the cancelled one has left its work
	flushStore(t, s)
	if err := s.db.Compact(t.Context(), prefixOf(spaceData, nil), endOf(spaceData, nil), false); err != nil {
		t.Fatal(err)
	}
	if got := blocksRead(10, 0); got != 0 {
		t.Errorf("an idle round read %d blocks", got)
	}
	s.TakeChanges()
	write(20, 1000, 1001)
	if got := blocksRead(19, 0); got != 0 {
		t.Errorf("a round below the only new version read %d blocks", got)
	}
	if got := blocksRead(20, 1); got > whole/10 {
		t.Errorf("a round after one update read %d blocks, one over all rows %d", got, whole)
	}

	mustApply(t, s, 21, Commit(21, batchOf(func(b *Batch) { b.DeleteRange(key(3000), key(3001)) })))
	changes := s.TakeChanges()
	for from, want := range map[int]bool{0: false, 1000: true, 2000: false, 3000: true, 4000: false} {
		if got, err := s.Touched(changes, key(from), key(from+1000)); got != want || err != nil {
			t.Errorf("keys from %d touched: %v, %v; want %v", from, got, err, want)
		}
	}
}

// TestCollectSkipsIntents: the resolved intents of a large commit cost the collector no reads.
func TestCollectSkipsIntents(t *testing.T) {
	blocksRead := func(effects ...Effect) int64 {
		s := openTest(t, vfs.NewMem())
		defer closeTest(t, s)
		for i, effect := range effects {
			mustApply(t, s, wal.LSN(i+1), effect)
			flushStore(t, s)
		}
		before := s.Stats()
		if removed, err := s.Collect(t.Context(), 30); removed != 0 || err != nil {
			t.Fatalf("Collect removed %d (%v)", removed, err)
		}
		after := s.Stats()
		return after.CacheHits + after.CacheMisses - before.CacheHits - before.CacheMisses
	}
	rows := batchOf(func(b *Batch) {
		for i := range 2000 {
			b.Put(serialKey(i), make([]byte, 3000))
		}
	})
	plain, resolved := blocksRead(Commit(20, rows)), blocksRead(Prepare("g", 10, rows), Resolve("g", 20, nil))
	if resolved > plain*5/4 {
		t.Errorf("%d blocks read after a two-phase commit, %d after a plain one", resolved, plain)
	}
}

// TestCollectBackdated: versions with old commit times, in any order, leave no garbage, and cost no reads of
// the keys around them.
func TestCollectBackdated(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s, full := openTest(t, vfs.NewMem()), openTest(t, vfs.NewMem())
		defer func() { closeTest(t, s); closeTest(t, full) }()
		keys, horizon := rapid.SampledFrom([]string{"a", "b", "b\x00", "b\x00\x00", "ba", "c", "\xff"}), hlc.Timestamp(1)
		for i := range rapid.IntRange(1, 30).Draw(rt, "records") {
			now := hlc.Timestamp(10 + i)
			batch := batchOf(func(b *Batch) {
				for _, key := range rapid.SliceOfNDistinct(keys, 1, 3, rapid.ID).Draw(rt, "keys") {
					if at := hlc.Timestamp(rapid.Uint64Range(1, uint64(now)).Draw(rt, "time")); at > now-3 {
						b.Put([]byte(key), nil)
					} else {
						b.PutVersion(Version{Key: []byte(key), Time: at, WriteTime: at, Tombstone: rapid.Bool().Draw(rt, "tombstone")})
					}
				}
			})
			mustApply(t, s, wal.LSN(now), Commit(now, batch))
			mustApply(t, full, wal.LSN(now), Commit(now, batch))
			if rapid.Bool().Draw(rt, "collect") {
				horizon = hlc.Timestamp(rapid.Uint64Range(uint64(horizon), uint64(now)).Draw(rt, "horizon"))
				got, err := s.Collect(t.Context(), horizon)
				if want, fullErr := full.sweepAll(t.Context(), nil, nil, horizon, nil); err != nil || fullErr != nil || got != want {
					rt.Fatalf("Collect removed %d (%v), GC %d (%v)", got, err, want, fullErr)
				}
			}
		}
	})

	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	blocksRead := func(now hlc.Timestamp, write func(*Batch)) int64 {
		mustApply(t, s, wal.LSN(now), Commit(now, batchOf(write)))
		flushStore(t, s)
		before := s.Stats()
		if _, err := s.Collect(t.Context(), now); err != nil {
			t.Fatal(err)
		}
		after := s.Stats()
		return after.CacheHits + after.CacheMisses - before.CacheHits - before.CacheMisses
	}
	whole := blocksRead(10, func(b *Batch) {
		for i := range 20_000 {
			b.Put(fmt.Appendf(nil, "row%06d", i), make([]byte, 200))
		}
	})
	if got := blocksRead(20, func(b *Batch) { b.PutVersion(Version{Key: []byte("entry"), Time: 10, WriteTime: 10}) }); got > whole/10 {
		t.Errorf("a round after one backdated version read %d blocks, one over all rows %d", got, whole)
	}
	if got := blocksRead(30, func(b *Batch) {
		for _, key := range []string{"row000000", "row019999"} {
			b.PutVersion(Version{Key: []byte(key), Time: 10, WriteTime: 10})
		}
	}); got > whole/10 {
		t.Errorf("a round after two distant backdated versions read %d blocks, one over all rows %d", got, whole)
	}
}

// interleaved is a context that runs a function when it is first asked for its error. A collection
// asks between reading a step's keys and deleting their garbage.
type interleaved struct {
	context.Context
	once func()
}

func (c interleaved) Err() error { c.once(); return nil }

// TestCollectBesideBackdated: a tombstone that is about to be collected goes on hiding an older version
// that a move writes just then. The next collection removes both.
func TestCollectBesideBackdated(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	write := func(lsn wal.LSN, versions ...Version) {
		mustApply(t, s, lsn, Commit(20, batchOf(func(b *Batch) {
			for _, v := range versions {
				b.PutVersion(v)
			}
		})))
	}
	var deletions []Version
	for _, key := range []string{"a", "b", "c"} {
		deletions = append(deletions, Version{Key: []byte(key), Time: 10, Tombstone: true})
	}
	write(1, deletions...)
	ctx := interleaved{t.Context(), sync.OnceFunc(func() {
		write(2, Version{Key: []byte("a"), Time: 5}, deletions[0], Version{Key: []byte("c"), Time: 5}, deletions[2])
	})}
	for _, want := range []int{1, 4} {
		if removed, err := s.Collect(ctx, 15); removed != want || err != nil {
			t.Errorf("Collect removed %d (%v), want %d", removed, err, want)
		}
		for _, d := range deletions {
			if v, ok, err := s.Newest(d.Key); ok && !v.Tombstone || err != nil {
				t.Errorf("the deleted key %s has version %d (%v)", d.Key, v.Time, err)
			}
		}
	}
}
