package vecindex

import (
	"hash/maphash"
	"math"
	"slices"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// A selective condition that no search has had before makes a search read many rows, only to refuse them.
// If another index finds the rows that may pass, their keys become a KeySet, which the scan of codes tests
// before any row is read.

// KeySet holds the keys of all rows that may pass a condition. It is a Bloom filter, so it seems to hold
// some others too. The zero value is empty.
type KeySet struct {
	low  [1 << 16 / 64]uint64 // by the low bits of a key's tag
	high [1 << 19 / 64]uint64 // by its high bits
}

var keySeed = maphash.MakeSeed()

// tagOf returns the hash that a list keeps of a row's key, so that a scan can test its rows against a KeySet
// without reading them.
func tagOf(key string) uint32 { return uint32(maphash.String(keySeed, key)) }

// Add adds the key of a row.
func (k *KeySet) Add(key []byte) {
	tag := uint32(maphash.Bytes(keySeed, key))
	k.low[uint16(tag)/64] |= 1 << (tag % 64)
	k.high[tag>>19] |= 1 << (tag >> 13 % 64)
}

func (k *KeySet) hasTag(tag uint32) bool {
	return k.low[uint16(tag)/64]&(1<<(tag%64)) != 0 && k.high[tag>>19]&(1<<(tag>>13%64)) != 0
}

func (k *KeySet) has(key string) bool { return k.hasTag(tagOf(key)) }

// hasRow reports whether the i-th row of a list may be in the set.
func (k *KeySet) hasRow(l *list, i int) bool {
	if i < len(l.tags) {
		return k.hasTag(l.tags[i])
	}
	return k.has(l.key(i))
}

// members appends the positions of a list's rows that may be in the set. The list has all its tags.
func (k *KeySet) members(dst []int32, l *list) []int32 {
	distance.Prefetch(unsafe.SliceData(l.tags), min(4*len(l.tags), aheadBytes))
	for i, tag := range l.tags {
		if k.hasTag(tag) {
			dst = append(dst, int32(i))
		}
	}
	return dst
}

// nearMembers is nearRows for a list with tags. It scans only the groups of codes that have a row in the
// search's KeySet, and treats their other rows as a sample of those that it skips.
func (s *search) nearMembers(l *list, at ranked) []int32 {
	const group, factors = distance.CodeGroup, int(distance.Factors)
	n, words, members := len(l.rows), s.v.c.size/64, s.keys.members(s.places[:0], l)
	if s.places = members; len(members) == 0 {
		s.idle++
		return nil
	}
	for _, i := range members {
		first := int(i) / group * group
		distance.Prefetch(&l.codes[first*words], min(8*group*words, aheadBytes))
		distance.Prefetch(&l.factors[first*factors], 4*group*factors)
	}
	terms, limit := s.codeQuery(at), s.codeLimit()
	scanned, near, end := 0, 0, 0
	for _, i := range members {
		if first := int(i) / group * group; first >= end {
			end = min(first+group, n)
			s.coded.Bounds(s.bounds[first:end], l.codes[first*words:], l.factors[first*factors:], terms)
			for _, bound := range s.bounds[first:end] {
				if scanned++; !(bound > limit) {
					near++
				}
			}
		}
	}
	inside := slices.DeleteFunc(members, func(i int32) bool { return s.bounds[i] > limit })
	s.Codes, s.inside = s.Codes+scanned, s.inside+len(inside)
	s.outside += (near - len(inside)) * (n - len(members)) / max(scanned-len(members), 1)
	return inside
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
	balanced := int(2 * math.Sqrt(float64(k)*float64(v.rows)))
	if !v.exceedsCache() {
		return balanced
	}
	// Each of them would be read. A search with a KeySet reads a few times k, but may go through all lists.
	stored := v.rows / max(v.lists.len(), 1) * v.evicted
	return min(balanced, readsPerHit*k+stored/storedPerRead)
}

const (
	// readsPerHit is the cost of a search with a KeySet for each hit, in reads of a row.
	readsPerHit = 16
	// storedPerRead is how many rows of a stored list a search scans in the time that it reads one row.
	storedPerRead = 150
)
