package vecindex

import (
	"hash/maphash"
	"math"
)

// A selective condition that no search has had before makes a search read many rows, only to refuse them.
// If another index finds the rows that may pass, their keys become a KeySet, which the scan of codes tests
// before any row is read.

// KeySet holds the keys of all rows that may pass a condition. It is a Bloom filter, so it seems to hold
// some others too. The zero value is empty.
type KeySet struct {
	tags  [1 << 16 / 64]uint64 // by the part of the hash that lists keep
	marks [1 << 19 / 64]uint64 // by another part
}

var keySeed = maphash.MakeSeed()

// tagOf is what a list keeps of a row's key, so that a scan can test most rows without a look at them.
func tagOf(key string) uint16 { return uint16(maphash.String(keySeed, key)) }

// Add adds the key of a row.
func (k *KeySet) Add(key []byte) {
	h := maphash.Bytes(keySeed, key)
	k.tags[uint16(h)/64] |= 1 << (h % 64)
	k.marks[h>>22%uint64(len(k.marks))] |= 1 << (h >> 16 % 64)
}

func (k *KeySet) hasTag(tag uint16) bool { return k.tags[tag/64]&(1<<(tag%64)) != 0 }

func (k *KeySet) has(key string) bool {
	h := maphash.String(keySeed, key)
	return k.hasTag(uint16(h)) && k.marks[h>>22%uint64(len(k.marks))]&(1<<(h>>16%64)) != 0
}

// hasRow reports whether the i-th row of a list may be in the set.
func (k *KeySet) hasRow(l *list, i int) bool {
	return (i >= len(l.tags) || k.hasTag(l.tags[i])) && k.has(l.key(i))
}

// excludes reports whether the tags show that no row of a list is in the set.
func (k *KeySet) excludes(l *list) bool {
	for i, tag := range l.tags {
		if k.hasTag(tag) && k.has(l.key(i)) {
			return false
		}
	}
	return len(l.tags) == len(l.rows)
}

// narrow asks the caller for the set of a search that has just refused a row.
func (s *search) narrow() (err error) {
	if s.Narrow == nil || s.keys != nil {
		return nil
	}
	if s.keys, err = s.Narrow(); s.keys != nil { // from now on the set refuses most of what the condition has
		s.tally = tally{hits: s.hits, inside: s.passed, outside: s.refused}
	}
	return err
}

// ComparedMost is up to how many rows that another index has found are better compared one by one than
// searched for in the lists, for the k nearest.
func (v *View) ComparedMost(k int) int {
	balanced := int(2 * math.Sqrt(float64(k)*float64(v.rows)))
	if !v.exceedsCache() {
		return balanced
	}
	// Each of them would be read. A search with a KeySet reads a few times k, but may go through all lists.
	stored := v.rows / max(v.lists.len(), 1) * v.evicted
	return min(balanced, readsPerHit*k+stored/storedPerRead)
}

const (
	// readsPerHit is about how many rows cost as much to read as a search with a KeySet does for each hit.
	readsPerHit = 16
	// storedPerRead is how many rows of a stored list a search scans in the time that it reads one row.
	storedPerRead = 150
)
