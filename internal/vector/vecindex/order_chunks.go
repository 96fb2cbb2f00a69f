package vecindex

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"
	"unsafe"
)

// keyHead returns the first eight bytes of a key, padded with zeros. Keys whose heads differ sort as their heads do.
func keyHead(key []byte) uint64 {
	var head [8]byte
	copy(head[:], key)
	return binary.BigEndian.Uint64(head[:])
}

// replaceChunks replaces the chunks at positions [from, to). mu must be held for writing.
func (o *Ordered) replaceChunks(from, to int, chunks []*chunk) {
	heads := make([]uint64, len(chunks))
	for i, c := range chunks {
		heads[i] = keyHead([]byte(c.from))
	}
	o.mu.chunks = slices.Replace(o.mu.chunks, from, to, chunks...)
	o.mu.heads = slices.Replace(o.mu.heads, from, to, heads...)
}

// compareStart compares the first key of the i-th chunk with a key and its head. mu or write must be held.
func (o *Ordered) compareStart(i int, head uint64, key []byte) int {
	if order := cmp.Compare(o.mu.heads[i], head); order != 0 {
		return order
	}
	return strings.Compare(o.mu.chunks[i].from, unsafe.String(unsafe.SliceData(key), len(key)))
}

// position returns the index of the chunk that a key belongs in. mu or write must be held.
func (o *Ordered) position(key []byte) int {
	head := keyHead(key)
	return sort.Search(len(o.mu.chunks), func(i int) bool { return o.compareStart(i, head, key) > 0 }) - 1
}
