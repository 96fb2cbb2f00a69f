package extsort

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// run holds records in memory. A record is its size u32, its key's size u32, the key and the value.
type run struct {
	data         []byte
	items, spare []item
}

type item struct {
	head       uint64 // the eight bytes after the prefix that all keys share
	start, end uint32 // in data
}

const (
	headerBytes = 8
	itemBytes   = 16
)

// add appends a record and returns its size.
func (r *run) add(key, value []byte) int {
	start, size := len(r.data), headerBytes+len(key)+len(value)
	r.data, r.items = doubled(r.data, size), doubled(r.items, 1)
	r.data = binary.LittleEndian.AppendUint32(r.data, uint32(size))
	r.data = binary.LittleEndian.AppendUint32(r.data, uint32(len(key)))
	r.data = append(append(r.data, key...), value...)
	r.items = append(r.items, item{start: uint32(start), end: uint32(len(r.data))})
	return size
}

// doubled returns s with room for n more. The small steps of append would copy a run five times.
func doubled[T any](s []T, n int) []T {
	if cap(s)-len(s) >= n {
		return s
	}
	return append(make([]T, 0, 2*len(s)+n), s...)
}

func (r *run) memory() int { return len(r.data) + 2*itemBytes*len(r.items) }

func (r *run) record(it item) []byte { return r.data[it.start:it.end] }

func (r *run) key(it item) []byte {
	key, _ := split(r.record(it))
	return key
}

func split(record []byte) (key, value []byte) {
	end := headerBytes + binary.LittleEndian.Uint32(record[4:])
	return record[headerBytes:end], record[end:]
}

// sort orders the items by a radix sort of their heads, and compares keys only where heads tie. The
// radix sort is stable, so ties that arrived in order, such as the postings of a term, cost one pass.
func (r *run) sort() {
	if len(r.items) == 0 {
		return
	}
	shared := r.key(r.items[0])
	for _, it := range r.items {
		for !bytes.HasPrefix(r.key(it), shared) {
			shared = shared[:len(shared)-1]
		}
	}
	for i, it := range r.items {
		var head [8]byte
		copy(head[:], r.key(it)[len(shared):])
		r.items[i].head = binary.BigEndian.Uint64(head[:])
	}
	for shift := 0; shift < 64; shift += 8 {
		r.sortByByte(shift)
	}
	for rest := r.items; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].head == rest[0].head {
			n++
		}
		slices.SortFunc(rest[:n], func(a, b item) int { return bytes.Compare(r.key(a), r.key(b)) })
		rest = rest[n:]
	}
}

func (r *run) sortByByte(shift int) {
	var next [256]int
	for _, it := range r.items {
		next[byte(it.head>>shift)]++
	}
	sum := 0
	for b, n := range next {
		next[b], sum = sum, sum+n
	}
	sorted := slices.Grow(r.spare[:0], len(r.items))[:len(r.items)]
	for _, it := range r.items {
		b := byte(it.head >> shift)
		sorted[next[b]] = it
		next[b]++
	}
	r.items, r.spare = sorted, r.items
}
