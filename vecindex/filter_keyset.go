package vecindex

import (
	"hash/maphash"
	"math"
)

// With a selective condition that has no memo yet, a search reads many rows only to reject them. If another index
// finds the rows that may pass, their keys become a KeySet, against which the search tests its candidates before it
// reads any row. Shards use an Ordered instead, which also avoids visiting the lists.

// KeySet holds the keys of all rows that may pass a condition. It is a Bloom filter, so it has false positives. The
// zero value is empty.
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
	if s.keys, err = s.Narrow(); s.keys != nil { // the set takes over most of the filter's rejections
		s.tally = tally{hits: s.hits, inside: s.passed, outside: s.refused}
	}
	return err
}

// ComparedMost returns the number of rows up to which comparing all rows that another index has found, with
// [View.SearchAmong], is cheaper than a filtered search of the lists for the k nearest.
func (v *View) ComparedMost(k int) int {
	return int(2 * math.Sqrt(float64(k)*float64(v.rows)))
}
