package storage

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"sync/atomic"
)

// List is an immutable copy of the rows under a key prefix, in key order. Its keys omit the prefix.
type List struct {
	id    uint64
	heads []uint64 // the first eight bytes of each key, which decide most comparisons
	ends  []uint32 // in data: 0, then the end of each key and of its value
	data  []byte
}

var listIDs atomic.Uint64

func newList(rows, bytes int) *List {
	return &List{listIDs.Add(1), make([]uint64, 0, rows), make([]uint32, 1, 2*rows+1), make([]byte, 0, bytes)}
}

// ID returns a number that is unique to the list, so that it can key data derived from it.
func (l *List) ID() uint64 { return l.id }

// Len returns the number of rows.
func (l *List) Len() int { return len(l.heads) }

// Row returns the key and value of row i, which must not be modified.
func (l *List) Row(i int) (key, value []byte) {
	e := l.ends[2*i : 2*i+3]
	return l.data[e[0]:e[1]:e[1]], l.data[e[1]:e[2]:e[2]]
}

// Search returns the index of the first row, at or after from, whose key is not less than target, or Len.
func (l *List) Search(from int, target []byte) int {
	head := headOf(target)
	below := func(i int) bool {
		if l.heads[i] != head {
			return l.heads[i] < head
		}
		key, _ := l.Row(i)
		return bytes.Compare(key, target) < 0
	}
	end := from
	for step := 1; end < len(l.heads) && below(end); step *= 2 {
		from, end = end+1, min(end+step, len(l.heads))
	}
	for from < end {
		if mid := (from + end) / 2; below(mid) {
			from = mid + 1
		} else {
			end = mid
		}
	}
	return from
}

// SkipDisjoint advances position i of l and position j of other over keys that only one of the lists
// has. It stops at the end of either, or where their keys may be equal. l should be the shorter one.
func (l *List) SkipDisjoint(i int, other *List, j int) (int, int) {
	a, b := l.heads, other.heads
	for ; i < len(a); i++ {
		if j = skipBelow(b, j, a[i]); j == len(b) || b[j] == a[i] {
			break
		}
	}
	return i, j
}

// skipBelow returns the first index at or after i whose element of the sorted heads is not less than head, or
// len(heads). Within a block of eight it counts the smaller elements instead of searching, because the processor
// could not predict a search's branches.
func skipBelow(heads []uint64, i int, head uint64) int {
	below := func(x uint64) uint64 { _, borrow := bits.Sub64(x, head, 0); return borrow }
	for ; i+8 <= len(heads); i += 8 {
		if b := heads[i : i+8]; b[7] >= head {
			return i + int(below(b[0])+below(b[1])+below(b[2])+below(b[3])+below(b[4])+below(b[5])+below(b[6]))
		}
	}
	for i < len(heads) && heads[i] < head {
		i++
	}
	return i
}

func headOf(key []byte) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}
	var padded [8]byte
	copy(padded[:], key)
	return binary.BigEndian.Uint64(padded[:])
}

func (l *List) add(key, value []byte) {
	l.data = append(append(l.data, key...), value...)
	l.heads, l.ends = append(l.heads, headOf(key)), append(l.ends, uint32(len(l.data)-len(value)), uint32(len(l.data)))
}

// addRange adds the rows of another list from lo to before hi.
func (l *List) addRange(from *List, lo, hi int) {
	shift := uint32(len(l.data)) - from.ends[2*lo] // may wrap around
	for _, end := range from.ends[2*lo+1 : 2*hi+1] {
		l.ends = append(l.ends, end+shift)
	}
	l.heads, l.data = append(l.heads, from.heads[lo:hi]...), append(l.data, from.data[from.ends[2*lo]:from.ends[2*hi]]...)
}

func (l *List) bytes() int { return 8*cap(l.heads) + 4*cap(l.ends) + cap(l.data) }
