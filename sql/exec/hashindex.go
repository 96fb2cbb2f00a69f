package exec

import (
	"math/bits"
	"math/rand/v2"
	"slices"
)

// hashIndex finds the rows of a join's right side by the hashes of their keys. Rows are numbered in the
// order in which they are added, and those of one hash are found in that order.
type hashIndex struct {
	rows  []hashed
	heads []int32 // the first row of each bucket; nil until seal
}

type hashed struct {
	hash uint64
	next int32 // the following row of the bucket
}

const (
	noRow   = -1
	keyless = -2 // in next: the row has a NULL key, and is in no bucket
)

// hashIndexBytes is what the index needs for a row.
const hashIndexBytes = 24

// intSeed keeps users from choosing keys that share a bucket.
var intSeed = rand.Uint64()

// hashInt is a bijection, so integers with equal hashes are equal.
func hashInt(n int64) uint64 {
	h := (uint64(n) ^ intSeed) * 0x9E3779B97F4A7C15
	h = (h ^ h>>32) * 0xD6E8FEB86659FD93
	return h ^ h>>32
}

func (x *hashIndex) add(hash uint64, null bool) {
	next := int32(noRow)
	if null {
		next = keyless
	}
	x.rows = appendDoubling(x.rows, hashed{hash, next})
}

// seal builds the buckets, after the last row.
func (x *hashIndex) seal() {
	x.heads = make([]int32, 1<<bits.Len(uint(len(x.rows))))
	for i := range x.heads {
		x.heads[i] = noRow
	}
	for i := len(x.rows) - 1; i >= 0; i-- {
		if x.rows[i].next != keyless {
			head := &x.heads[x.rows[i].hash&uint64(len(x.heads)-1)]
			x.rows[i].next, *head = *head, int32(i)
		}
	}
}

// first returns the first row with a hash, or noRow.
func (x *hashIndex) first(hash uint64) int32 {
	return x.from(x.heads[hash&uint64(len(x.heads)-1)], hash)
}

// after returns the next row with the hash of a row, or noRow.
func (x *hashIndex) after(row int32) int32 { return x.from(x.rows[row].next, x.rows[row].hash) }

func (x *hashIndex) from(row int32, hash uint64) int32 {
	for row != noRow && x.rows[row].hash != hash {
		row = x.rows[row].next
	}
	return row
}

// appendDoubling is append for slices that get long, which append would copy five times over.
func appendDoubling[T any](s []T, x T) []T {
	if len(s) == cap(s) {
		s = slices.Grow(s, len(s)+1)
	}
	return append(s, x)
}
