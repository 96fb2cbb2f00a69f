package txn

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"slices"
	"sort"
	"unsafe"
)

// lockLog lists locks in the order in which one transaction took them, with a hash index. It holds no
// pointers, and takes about 20 bytes beside each key. A key appears again only in a stronger mode.
// While the keys ascend, as those of many loads do, the log is its own index.
type lockLog struct {
	keys    []byte
	entries []lockEntry
	buckets []uint32 // one more than the position of each chain's newest entry; a power of two long, or empty
}

type lockEntry struct {
	end   uint32 // of its key in keys
	hash  uint32
	older uint32 // continues the bucket's chain
	mode  Mode
}

func hashOfLock(key string) uint64 { return maphash.String(keyFilterSeed, key) }

// used returns about the memory that the entries need.
func (g *lockLog) used() int64 {
	return int64(len(g.keys) + len(g.entries)*int(unsafe.Sizeof(lockEntry{})+4))
}

// bytes returns the memory that the log has allocated.
func (g *lockLog) bytes() int64 {
	return int64(cap(g.keys) + cap(g.entries)*int(unsafe.Sizeof(lockEntry{})) + 4*cap(g.buckets))
}

func (g *lockLog) start(i int) uint32 {
	if i == 0 {
		return 0
	}
	return g.entries[i-1].end
}

func (g *lockLog) key(i int) []byte { return g.keys[g.start(i):g.entries[i].end] }

func (g *lockLog) bucket(hash uint32) *uint32 { return &g.buckets[int(hash)&(len(g.buckets)-1)] }

// find returns the position of a key's strongest lock, or none.
func (g *lockLog) find(key string, hash uint64) int {
	if len(g.buckets) == 0 {
		if g.endsBefore(key) {
			return none
		}
		if i := sort.Search(len(g.entries), func(i int) bool { return string(g.key(i)) >= key }); string(g.key(i)) == key {
			return i
		}
		return none
	}
	i := int(*g.bucket(uint32(hash))) - 1
	for i != none && (g.entries[i].hash != uint32(hash) || string(g.key(i)) != key) {
		i = int(g.entries[i].older) - 1
	}
	return i
}

func (g *lockLog) endsBefore(key string) bool {
	return len(g.entries) == 0 || string(g.key(len(g.entries)-1)) < key
}

func (g *lockLog) add(key string, hash uint64, mode Mode) {
	ascends := len(g.buckets) == 0 && g.endsBefore(key)
	g.keys = append(doubled(g.keys, len(key)), key...)
	g.entries = append(doubled(g.entries, 1), lockEntry{end: uint32(len(g.keys)), hash: uint32(hash), mode: mode})
	switch n := len(g.entries); {
	case ascends:
	case n <= len(g.buckets):
		g.link(n - 1)
	default:
		g.buckets = make([]uint32, 1<<bits.Len(uint(cap(g.entries))))
		for i := range n {
			g.link(i)
		}
	}
}

// doubled returns s with space for more elements. Growing by append would copy each five times.
func doubled[E byte | lockEntry](s []E, more int) []E {
	if len(s)+more <= cap(s) {
		return s
	}
	return append(make([]E, 0, 2*len(s)+more), s...)
}

// reset empties the log, and keeps the memory of its entries.
func (g *lockLog) reset() { *g = lockLog{keys: g.keys[:0], entries: g.entries[:0]} }

func (g *lockLog) link(i int) {
	head := g.bucket(g.entries[i].hash)
	g.entries[i].older, *head = *head, uint32(i+1)
}

// cut forgets the entries from a position on.
func (g *lockLog) cut(from int) {
	for i := len(g.entries) - 1; i >= from && len(g.buckets) > 0; i-- {
		*g.bucket(g.entries[i].hash) = g.entries[i].older
	}
	g.keys, g.entries = g.keys[:g.start(from)], g.entries[:from]
}

// sortedLock is the position of an entry, with the first bytes of its key, which decide most comparisons.
type sortedLock struct {
	high, low uint64
	at        int
}

// sorted returns the entries whose keys are from lo to before hi (nil: no end), by key and then strongest first.
func (g *lockLog) sorted(lo, hi []byte) []sortedLock {
	out := make([]sortedLock, 0, len(g.entries))
	for i := range g.entries {
		if key := g.key(i); bytes.Compare(key, lo) >= 0 && (hi == nil || bytes.Compare(key, hi) < 0) {
			var head [16]byte
			copy(head[:], key)
			out = append(out, sortedLock{binary.BigEndian.Uint64(head[:]), binary.BigEndian.Uint64(head[8:]), i})
		}
	}
	slices.SortFunc(out, func(a, b sortedLock) int {
		switch {
		case a.high != b.high:
			return cmp.Compare(a.high, b.high)
		case a.low != b.low:
			return cmp.Compare(a.low, b.low)
		}
		return cmp.Or(bytes.Compare(g.key(a.at), g.key(b.at)), b.at-a.at)
	})
	return out
}
