package vecindex

import (
	"hash/maphash"
	"math"
)

// A selective condition that no search has had before makes a search read many rows, only to refuse them.
// If another index finds the rows that may pass, their keys become a KeySet, which the scan of codes tests
// before any row is read. Shards use an Ordered instead, which also spares the visits of the lists.

// KeySet holds the keys of all rows that may pass a condition. It is a Bloom filter, so it seems to hold
// some others too. The zero value is empty.
type KeySet struct {
	low  [1 << 16 / 64]uint64 // by the low bits of a key's hash
	high [1 << 19 / 64]uint64 // by its high bits
}

var keySeed = maphash.MakeSeed()

// Add adds the key of a row.
func (k *KeySet) Add(key []byte) {
	tag := uint32(maphash.Bytes(keySeed, key))
	k.low[uint16(tag)/64] |= 1 << (tag % 64)
	k.high[tag>>19] |= 1 << (tag >> 13 % 64)
}

func (k *KeySet) has(key string) bool {
	tag := uint32(maphash.String(keySeed, key))
	return k.low[uint16(tag)/64]&(1<<(tag%64)) != 0 && k.high[tag>>19]&(1<<(tag>>13%64)) != 0
}

// narrow calls Query.Narrow for a KeySet after the filter has rejected a row, unless the search already has
// one.
func (s *search) narrow() (err error) {
	if s.Narrow == nil || s.keys != nil {
		return nil
	}
	if s.keys, err = s.Narrow(); s.keys != nil { // from now on the set refuses most of what the condition has
		s.tally = tally{hits: s.hits, inside: s.passed, outside: s.refused}
	}
	return err
}

// ComparedMost returns the most rows, found by another index, that are cheaper to compare one by one than to
// search for in the lists, in a search for the k nearest.
func (v *View) ComparedMost(k int) int {
	return int(2 * math.Sqrt(float64(k)*float64(v.rows)))
}
