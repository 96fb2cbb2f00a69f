package vecindex

import (
	"hash/maphash"
	"math"
)

// A KeySet lets a caller spare a search the rows that another index has ruled out. It is a wrapper around Query.Skip,
// which nothing else in the package knows of. Shards use an Ordered instead, which also avoids visiting the lists.

// KeySet holds the keys of all rows that may pass a condition. It is a Bloom filter, so it has false positives. The
// zero value is empty.
type KeySet struct {
	low  [1 << 16 / 64]uint64 // by the low bits of a key's hash
	high [1 << 19 / 64]uint64 // by its high bits
	adds int
}

var keySeed = maphash.MakeSeed()

// Add adds the key of a row.
func (k *KeySet) Add(key []byte) {
	tag := uint32(maphash.Bytes(keySeed, key))
	k.adds++
	k.low[uint16(tag)/64] |= 1 << (tag % 64)
	k.high[tag>>19] |= 1 << (tag >> 13 % 64)
}

func (k *KeySet) has(key string) bool {
	tag := uint32(maphash.String(keySeed, key))
	return k.low[uint16(tag)/64]&(1<<(tag%64)) != 0 && k.high[tag>>19]&(1<<(tag>>13%64)) != 0
}

// narrow makes the search ask Query.Narrow after each rejection, and skip the rows outside the set that it gets. The
// filter then no longer counts those, so the effort rises by the set's share of the rows instead.
func (s *search) narrow() {
	var keys *KeySet
	skip, accept, acceptHit := s.Skip, s.Accept, s.AcceptHit
	s.Skip = func(key string) bool { return keys != nil && !keys.has(key) || skip != nil && skip(key) }
	after := func(ok bool, err error) (bool, error) {
		if ok || err != nil || keys != nil {
			return ok, err
		}
		if keys, err = s.Narrow(); keys != nil && s.Effort < thorough {
			s.Effort *= effortFactor(max(float64(s.v.rows)/float64(keys.adds+1), 1))
		}
		return false, err
	}
	if accept != nil {
		s.Accept = func(key string, vector []float32) (bool, error) { return after(accept(key, vector)) }
	}
	if acceptHit != nil {
		s.AcceptHit = func(h Hit) (bool, error) { return after(acceptHit(h)) }
	}
}

// SweepBy marks the rows in memory that are outside keys as rejected in a memo, which may be nil. at is the snapshot of
// the set. It leaves alone the rows for which skip, the search's Query.Skip, is true. The number of entries that were
// read for the set is charged as in [View.Sweep].
func (v *View) SweepBy(m *Memo, at uint64, keys *KeySet, entries int, skip func(key string) bool) {
	_ = v.Sweep(m, at, (entries+sweptPerRead-1)/sweptPerRead, func(string, int) (string, func(string) (bool, bool), error) { // cannot fail
		return "", func(key string) (known, holds bool) { return !keys.has(key) && !skip(key), false }, nil
	})
}

// ComparedMost returns the number of rows up to which comparing all rows that another index has found, with
// [View.SearchAmong], is cheaper than a filtered search of the lists for the k nearest.
func (v *View) ComparedMost(k int) int {
	return int(2 * math.Sqrt(float64(k)*float64(v.rows)))
}
