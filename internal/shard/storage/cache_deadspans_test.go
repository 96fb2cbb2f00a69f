package storage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

func jobKey(i int) []byte { return fmt.Appendf(nil, "j%07d", i) }

func keysOf(t *testing.T, it *Iterator, most int) (keys []string) {
	for len(keys) < most && it.Next() {
		if v := it.Version(); !v.Tombstone {
			keys = append(keys, fmt.Sprintf("%s@%d", v.Key, v.Time))
		}
	}
	if err := it.Close(); err != nil {
		t.Error(err)
	}
	return keys
}

// TestQueueSkipsDeletedKeys consumes a queue while nothing is collected, as under a pin. The keys that a
// scan reads must not grow with those deleted before.
func TestQueueSkipsDeletedKeys(t *testing.T) {
	const rounds, perRound = 400, 20
	for name, key := range map[string]func(i int) []byte{
		"forward":    jobKey,
		"reverse":    func(i int) []byte { return jobKey(1e6 - i) },
		"priorities": func(i int) []byte { return jobKey(i%3*1e5 + i) },
	} {
		for _, stuck := range []int{0, 1} { // jobs at the head that are never deleted
			t.Run(fmt.Sprint(name, stuck), func(t *testing.T) {
				s := openTest(t, vfs.NewMem())
				defer closeTest(t, s)
				lsn := wal.LSN(0)
				commit := func(b *Batch) { lsn++; mustApply(t, s, lsn, Commit(hlc.Timestamp(lsn), b)) }
				for round := range rounds {
					var put, del Batch
					for i := round * perRound; i < (round+1)*perRound; i++ {
						if put.Put(key(i), nil); i >= stuck {
							del.Delete(key(i))
						}
					}
					commit(&put)
					sn := s.Snapshot(s.Visible(), nil)
					got := keysOf(t, sn.Scan(nil, nil, name == "reverse"), 2*perRound)
					if sn.Close(); len(got) != perRound+min(stuck, round) {
						t.Fatalf("round %d finds %d jobs", round, len(got))
					}
					commit(&del)
				}
				if got, most := s.Stats().DeadKeysRead, int64(8*rounds*perRound); got > most {
					t.Errorf("scans read %d deleted keys, want at most %d", got, most)
				}
				if got := s.dead.count.Load(); got > 60 {
					t.Errorf("%d spans", got)
				}
			})
		}
	}
}

// TestDeadSpansHideNoRow compares scans at new and old snapshots with ScanOwn, which uses no spans, while
// runs of keys are written, deleted, prepared and collected.
func TestDeadSpansHideNoRow(t *testing.T) {
	const keys, records = 600, 600
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	var readers sync.WaitGroup
	var done atomic.Bool
	var collecting sync.RWMutex // keeps the horizon behind the snapshots
	// A prepared transaction commits at the timestamp after its own.
	resolve := func(in Intent) (hlc.Timestamp, error) { return in.Time + 1, nil }
	compare := func(rng *rand.Rand) {
		collecting.RLock()
		defer collecting.RUnlock()
		at := s.Visible()
		at = max(s.Horizon(), at-min(at, hlc.Timestamp(rng.IntN(2)*rng.IntN(100))))
		if at%2 == 1 && at == s.Visible() {
			at++ // a prepare has an odd timestamp: this snapshot sees its intents as rows
		}
		sn := s.Snapshot(at, resolve)
		defer sn.Close()
		from := rng.IntN(keys) * rng.IntN(2)
		lo, hi, reverse := jobKey(from), jobKey(from+rng.IntN(2*keys)), rng.IntN(2) == 0
		got, want := keysOf(t, sn.Scan(lo, hi, reverse), keys), keysOf(t, sn.ScanOwn(lo, hi), keys)
		if reverse {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) {
			t.Errorf("from %s to %s at %d, reverse %v:\n%v, want\n%v", lo, hi, at, reverse, got, want)
			done.Store(true)
		}
	}
	readers.Go(func() {
		for rng := rand.New(rand.NewPCG(1, 1)); !done.Load(); {
			compare(rng)
		}
	})
	rng := rand.New(rand.NewPCG(2, 2))
	for n := 1; n <= records && !done.Load(); n++ {
		var b Batch
		from, length, deletes := rng.IntN(keys), 1+rng.IntN(3), rng.IntN(3) == 0
		if deletes || rng.IntN(20) == 0 {
			length = rng.IntN(150) + 1
		}
		for i := from; i < min(from+length, keys); i++ {
			if deletes {
				b.Delete(jobKey(i))
			} else {
				b.Put(jobKey(i), nil)
			}
		}
		ts := hlc.Timestamp(2 * n)
		if rng.IntN(3) == 0 {
			mustApply(t, s, wal.LSN(ts-1), Prepare("g", ts-1, &b))
			compare(rng)
			mustApply(t, s, wal.LSN(ts), Resolve("g", ts, nil))
		} else {
			mustApply(t, s, wal.LSN(ts), Commit(ts, &b))
		}
		if compare(rng); n%100 == 0 {
			collecting.Lock()
			if _, err := s.Collect(t.Context(), ts-120); err != nil {
				t.Error(err)
			}
			collecting.Unlock()
		}
	}
	done.Store(true)
	if readers.Wait(); s.dead.tick.Load() < records/10 {
		t.Errorf("only %d ranges were verified", s.dead.tick.Load())
	}
}
