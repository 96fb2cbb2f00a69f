package storage

import (
	"errors"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/heliosdb/helios/hlc"
	"github.com/heliosdb/helios/wal"
)

func applySerial(t testing.TB, s *Store, i int) {
	mustApply(t, s, wal.LSN(i), Commit(hlc.Timestamp(i), batchOf(func(b *Batch) { b.Put(serialKey(i), []byte("v")) })))
}

// Records that nobody reads wait, and every way to look into the store finds the last of them.
func TestGatheredRecordsAreFound(t *testing.T) {
	last := wal.LSN(3 * gatherFrom)
	key := serialKey(int(last))
	for name, finds := range map[string]func(s *Store) (bool, error){
		"newest": func(s *Store) (bool, error) { _, ok, err := s.Newest(key); return ok, err },
		"scan": func(s *Store) (bool, error) {
			sn := s.Snapshot(s.Visible(), nil)
			defer sn.Close()
			it := sn.Scan(key, nil, false)
			return it.Next(), it.Close()
		},
		"position": func(s *Store) (bool, error) {
			value, _, err := s.read(keyApplied)
			at, visible, bad := decodeApplied(value)
			return at.LSN == last && visible == hlc.Timestamp(last), errors.Join(err, bad)
		},
		"frozen": func(s *Store) (bool, error) {
			f, err := s.Freeze()
			if err != nil {
				return false, err
			}
			d, _, err := f.Rows(key, nil, 1<<20)
			return d.Rows == 1, errors.Join(err, f.Close())
		},
		"flush": func(s *Store) (bool, error) {
			err := s.Flush()
			at, bad := s.DurableApplied()
			return at.LSN == last, errors.Join(err, bad)
		},
		"a large record behind": func(s *Store) (bool, error) {
			mustApply(t, s, last+1, Commit(hlc.Timestamp(last+1), batchOf(func(b *Batch) { b.Put(key, make([]byte, gatherBytes)) })))
			value, _, err := s.read(keyApplied)
			at, _, bad := decodeApplied(value)
			return at.LSN == last+1, errors.Join(err, bad)
		},
	} {
		s := openTest(t, vfs.NewMem())
		for i := 1; i <= int(last); i++ {
			applySerial(t, s, i)
		}
		if !s.coalescer.nonEmpty.Load() {
			t.Fatal("no record waits")
		}
		if ok, err := finds(s); !ok || err != nil {
			t.Errorf("%s: %v, %v", name, ok, err)
		}
		closeTest(t, s)
	}
}

// What is visible is found by readers who come at any moment, and now and then only.
func TestGatheredAmidReaders(t *testing.T) {
	s := openTest(t, vfs.NewMem())
	defer closeTest(t, s)
	turns := make(chan struct{})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for range turns {
				at := int(s.Visible())
				if _, ok, err := s.Newest(serialKey(at)); !ok || err != nil {
					t.Errorf("%d is visible and not there: %v", at, err)
				}
			}
		})
	}
	for i := 1; i <= 20_000; i++ {
		if applySerial(t, s, i); i%37 == 0 {
			turns <- struct{}{}
			turns <- struct{}{}
		}
	}
	close(turns)
	readers.Wait()
}
