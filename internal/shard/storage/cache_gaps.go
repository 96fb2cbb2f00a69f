package storage

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/base/syncutil"
	"github.com/heliosdb/helios/internal/base/threshold"
)

// gapCache remembers a few key ranges that are known to be empty. New rows mostly have ascending keys, so the
// check whether the next key exists needs no read of Pebble.
type gapCache struct {
	syncutil.Mutex
	known   [4]keyGap
	misses  int // lookups that found nothing
	writers int // writes in progress
	writes  int // writes completed
}

// keyGap is an empty range of physical prefixes. Both bounds are exclusive.
type keyGap struct{ after, before []byte }

func (v *keyGap) has(prefix []byte) bool {
	return bytes.Compare(prefix, v.before) < 0 && bytes.Compare(prefix, v.after) > 0
}

// surveyEvery is the number of lookups of absent keys between two attempts to cache the empty range that follows
// such a key. Attempts are rare because each needs a seek that no bloom filter speeds up, and gains nothing if keys
// are random.
var surveyEvery = threshold.Of("storage.surveyEvery", 256, 2, 16)

func (v *gapCache) has(prefix []byte) bool {
	v.Lock()
	defer v.Unlock()
	for i := range v.known {
		if v.known[i].has(prefix) {
			return true
		}
	}
	return false
}

// beginWrite records that a batch is about to be written. A gap into which it writes shrinks to the part
// after its keys.
func (v *gapCache) beginWrite(b *pebble.Batch) {
	v.Lock()
	defer v.Unlock()
	v.writers++
	for i := range v.known {
		v.known[i].shrink(b)
	}
}

// endWrite records that a write has finished, so that new iterators see it.
func (v *gapCache) endWrite() {
	v.Lock()
	defer v.Unlock()
	v.writers, v.writes = v.writers-1, v.writes+1
}

// takenMost is the most keys in a batch for which beginWrite shrinks the cached gaps key by key, which blocks
// readers of the cache. A larger batch discards the gaps instead.
var takenMost = threshold.Of[uint32]("storage.takenMost", 2048, 2, 32)

func (v *keyGap) shrink(b *pebble.Batch) {
	if b.Count() > takenMost {
		v.before = nil
	}
	for r := b.Reader(); v.before != nil && len(r) > 0; {
		_, key, _, _, err := r.Next()
		if prefix := key[:split(key)]; err != nil {
			v.before = nil
		} else if v.has(prefix) {
			v.after = append(v.after[:0], prefix...)
		}
	}
}

// noteMiss counts a lookup that found no version at prefix, and periodically caches the gap that follows it.
func (s *Store) noteMiss(prefix []byte) (err error) {
	v := &s.gaps
	v.Lock()
	v.misses++
	misses, writes := v.misses, v.writes
	v.Unlock()
	if misses%surveyEvery != 0 {
		return nil
	}
	it, err := s.newIter(&pebble.IterOptions{UpperBound: endOf(spaceData, nil)})
	if err != nil {
		return err
	}
	found := keyGap{after: bytes.Clone(prefix), before: endOf(spaceData, nil)}
	if it.SeekGE(prefix) {
		found.before = bytes.Clone(it.Key()[:split(it.Key())])
	}
	if err := errors.Join(it.Error(), s.closeIter(it)); err != nil {
		return err
	}
	v.Lock()
	defer v.Unlock()
	if v.writers == 0 && v.writes == writes {
		v.known[misses/surveyEvery%len(v.known)] = found
	}
	return nil
}
