package exec

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
)

// hashIndex finds the rows of a join's right side by a code of their keys: an integer key itself, or else a
// hash. Rows are numbered in the order in which they are added, and those of one code are found in that order.
//
// Codes that lie close together, as serial keys do, address the buckets directly. A bucket then has one
// code, so a probe reads no row, and ascending keys read neighbouring buckets.
type hashIndex struct {
	codes   []int64
	keyless []int32 // the rows with a NULL key, which are in no bucket

	// seal sets the rest.
	heads []int32 // the first row of each bucket
	next  []int32 // the following row of each row's bucket
	dense bool
	least int64 // the code of the first bucket, if dense
}

const noRow = -1

// denseSpread is how many buckets a dense index may have for each row.
const denseSpread = 4

// hashIndexBytes is what the index needs for a row at most.
const hashIndexBytes = 12 + 4*denseSpread

// intSeed keeps users from choosing keys that share a bucket.
var intSeed = rand.Uint64()

// hashInt is a bijection, so integers with equal hashes are equal.
func hashInt(n int64) uint64 {
	h := (uint64(n) ^ intSeed) * 0x9E3779B97F4A7C15
	h = (h ^ h>>32) * 0xD6E8FEB86659FD93
	return h ^ h>>32
}

func (x *hashIndex) add(code int64, null bool) {
	if null {
		x.keyless = append(x.keyless, int32(len(x.codes)))
	}
	x.codes = appendDoubling(x.codes, code)
}

// seal builds the buckets, after the last row.
func (x *hashIndex) seal() {
	x.next = make([]int32, len(x.codes))
	for _, row := range x.keyless {
		x.next[row] = noRow
	}
	least, most := int64(math.MaxInt64), int64(math.MinInt64)
	for row, code := range x.codes {
		if x.next[row] != noRow {
			least, most = min(least, code), max(most, code)
		}
	}
	buckets := uint64(1) << bits.Len(uint(len(x.codes)))
	if span := uint64(most - least); least <= most && span < denseSpread*uint64(len(x.codes)) {
		x.dense, x.least, buckets = true, least, span+1
	}
	x.heads = slices.Repeat([]int32{noRow}, int(buckets))
	for row := len(x.codes) - 1; row >= 0; row-- {
		if x.next[row] != noRow {
			head := &x.heads[x.bucket(x.codes[row])]
			x.next[row], *head = *head, int32(row)
		}
	}
}

// bucket is beyond the last one for a code outside of a dense index.
func (x *hashIndex) bucket(code int64) uint64 {
	if x.dense {
		return uint64(code - x.least)
	}
	return hashInt(code) & uint64(len(x.heads)-1)
}

// first returns the first row with a code, or noRow.
func (x *hashIndex) first(code int64) int32 {
	if at := x.bucket(code); at < uint64(len(x.heads)) {
		return x.from(x.heads[at], code)
	}
	return noRow
}

// after returns the next row with the code that a row has, or noRow.
func (x *hashIndex) after(row int32, code int64) int32 { return x.from(x.next[row], code) }

func (x *hashIndex) from(row int32, code int64) int32 {
	for !x.dense && row != noRow && x.codes[row] != code {
		row = x.next[row]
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
