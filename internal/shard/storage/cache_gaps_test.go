package storage

import (
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

func serialKey(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }

// Keys mostly ascend and some jump ahead, committed or prepared first, while another reader has
// vacancies surveyed: each is found from the moment it is written.
func TestVacanciesHideNothing(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	const keys = 3000
	var other sync.WaitGroup
	defer other.Wait()
	other.Go(func() {
		for i := range 10 * keys {
			if _, _, err := s.Newest(serialKey(i / 10)); err != nil {
				t.Error(err)
			}
		}
	})
	rng, written, lsn := rand.New(rand.NewPCG(1, 2)), map[int]bool{}, wal.LSN(0)
	apply := func(eff Effect) { lsn++; mustApply(t, s, lsn, eff) }
	check := func(i int) {
		if _, ok, err := s.Newest(serialKey(i)); ok != written[i] || err != nil {
			t.Fatalf("key %d is there: %v, %v", i, ok, err)
		}
	}
	for next := range keys {
		i, ts := next, hlc.Timestamp(next+1)
		if rng.IntN(100) == 0 {
			i += rng.IntN(600)
		}
		b := batchOf(func(b *Batch) { b.Put(serialKey(i), []byte("v")) })
		if next%3 == 0 {
			apply(Prepare("g", ts, b))
			check(i)
			apply(Resolve("g", ts, nil))
		} else {
			check(i)
			apply(Commit(ts, b))
		}
		written[i] = true
		check(i)
	}
}

func TestAscendingKeysAreVacant(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	for i := range 2 * surveyEvery {
		if _, ok, err := s.Newest(serialKey(i)); ok || err != nil {
			t.Fatal(ok, err)
		}
		mustApply(t, s, wal.LSN(i+1), Commit(1, batchOf(func(b *Batch) { b.Put(serialKey(i), nil) })))
	}
	if s.gaps.misses != surveyEvery {
		t.Errorf("%d keys were looked for, want %d", s.gaps.misses, surveyEvery)
	}
}
