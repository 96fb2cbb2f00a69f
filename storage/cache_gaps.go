package storage

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/heliosdb/helios/internal/syncutil"
	"github.com/heliosdb/helios/internal/threshold"
)

// gapCache are ranges of keys in which the store is known to have nothing. New rows mostly have keys
// that ascend: who asks whether the next one is taken is answered without a look into Pebble.
type gapCache struct {
	syncutil.Mutex
	known   [4]keyGap
	misses  int // keys that were looked for in vain
	writers int // at work
	writes  int // that have ended
}

// keyGap has the prefixes above after and below before.
type keyGap struct{ after, before []byte }

func (v *keyGap) has(prefix []byte) bool {
	return bytes.Compare(prefix, v.before) < 0 && bytes.Compare(prefix, v.after) > 0
}

// surveyEvery so many keys that are not there, the store looks how much is free behind one. No filter
// helps with that, and with keys that come by chance it is of no use.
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

// beginWrite says that a batch is about to be written. What is left of a vacancy in which it writes is what
// lies behind.
func (v *gapCache) beginWrite(b *pebble.Batch) {
	v.Lock()
	defer v.Unlock()
	v.writers++
	for i := range v.known {
		v.known[i].shrink(b)
	}
}

// endWrite says that whoever looks will find it.
func (v *gapCache) endWrite() {
	v.Lock()
	defer v.Unlock()
	v.writers, v.writes = v.writers-1, v.writes+1
}

// takenMost is how many keys a batch may have that a vacancy outlasts: readers wait while they are compared.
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

// noteMiss notes that there is no version at a prefix, and now and then finds the vacancy behind it.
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
