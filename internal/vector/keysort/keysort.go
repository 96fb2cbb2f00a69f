// Package keysort sorts a few hundred integers several times as fast as a comparison sort, whose branches the
// processor cannot predict. Each vector search sorts all cells of its table twice.
package keysort

import (
	"math/bits"
	"slices"
)

const (
	// keysMin and keysMax bound the lengths for which buckets pay and fit on the stack.
	keysMin, keysMax = 16, 1024
	bucketBits       = 9
	// bucketMax is the longest bucket that is left to an insertion sort.
	bucketMax = 24
)

// Sort sorts keys in ascending order. It is fastest if they are spread over their range.
func Sort(keys []uint64) {
	if len(keys) < keysMin || len(keys) > keysMax {
		slices.Sort(keys)
		return
	}
	least := slices.Min(keys)
	shift := max(bits.Len64(slices.Max(keys)-least)-bucketBits, 0)
	var next [1 << bucketBits]uint16 // by bucket: its length, and then its next free position
	for _, key := range keys {
		next[(key-least)>>shift]++
	}
	position, longest := uint16(0), uint16(0)
	for i, n := range next {
		next[i], position, longest = position, position+n, max(longest, n)
	}
	if longest > bucketMax {
		slices.Sort(keys)
		return
	}
	var dealt [keysMax]uint64
	for _, key := range keys {
		at := &next[(key-least)>>shift]
		dealt[*at] = key
		*at++
	}
	for i, key := range dealt[:len(keys)] {
		for ; i > 0 && keys[i-1] > key; i-- {
			keys[i] = keys[i-1]
		}
		keys[i] = key
	}
}
