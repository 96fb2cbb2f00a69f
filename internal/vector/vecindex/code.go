package vecindex

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"sync"

	"github.com/heliosdb/helios/distance"
)

// coder transforms vectors into the space of the codes. It normalizes them for cosine distance, pads them
// with zeros to a multiple of 64 dimensions, and applies a rotation that spreads their information evenly
// over the dimensions. The rotation is the same on every node.
type coder struct {
	Shape
	size  int // dimensions in that space
	block int // the greatest power of two up to size: the width of one Hadamard transform
	signs []float32
	exact bool // it serves an unlisted index, whose orders have byte codes and search with strict bounds

	groupedFrom int // the result of the function groupedFrom; tests lower it

	buffers sync.Pool
}

// buffer is pooled scratch memory for assigning a row to a list.
type buffer struct {
	floats    []float32
	prefilter prefilter
}

func (c *coder) buffer() *buffer {
	if b, ok := c.buffers.Get().(*buffer); ok {
		return b
	}
	return new(buffer)
}

// rounds is the number of sign flips and Hadamard transforms, which together approximate a random rotation.
const rounds = 3

func newCoder(s Shape) *coder {
	c := &coder{Shape: s, size: (s.Dims + 63) &^ 63}
	c.groupedFrom = groupedFrom(c.size)
	c.block = 1 << (bits.Len(uint(c.size)) - 1)
	c.signs = make([]float32, rounds*c.size)
	state := uint64(0x48656c696f73)
	for i := range c.signs { // splitmix64: part of the format, see docs/format/vectors.md
		state += 0x9e3779b97f4a7c15
		z := (state ^ state>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		c.signs[i] = 1 - 2*float32((z^z>>31)>>63)
	}
	return c
}

// rotate writes v, transformed into the space of the codes, to dst. It returns false for a vector that cannot
// be coded: all zeros under cosine distance, or too long to square.
func (c *coder) rotate(dst, v []float32) bool {
	clear(dst[copy(dst, v):])
	if c.Metric == distance.Cosine && !distance.Normalize(dst) {
		return false
	}
	if norm := distance.Norm(dst); !(norm < 1e18) {
		return false
	}
	scale := float32(1 / math.Sqrt(float64(c.block)))
	for r := range rounds {
		distance.Multiply(dst, c.signs[r*c.size:(r+1)*c.size])
		distance.Hadamard(dst[:c.block], scale)
		if c.block < c.size {
			distance.Hadamard(dst[c.size-c.block:], scale)
		}
	}
	return true
}

// unrotate transforms a rotated vector back into the space of the rows, in new memory. It does not undo the
// normalization for cosine distance, so compare the result with normalized rows.
func (c *coder) unrotate(v []float32) []float32 {
	v = slices.Clone(v)
	scale := float32(1 / math.Sqrt(float64(c.block)))
	for r := rounds - 1; r >= 0; r-- { // each step undoes itself
		if c.block < c.size {
			distance.Hadamard(v[c.size-c.block:], scale)
		}
		distance.Hadamard(v[:c.block], scale)
		distance.Multiply(v, c.signs[r*c.size:(r+1)*c.size])
	}
	return v[:c.Dims]
}

// code is the RaBitQ code of a vector's residual from its list's centre: the sign bits, the squared length,
// and the scale that turns sums over the signs into inner products.
type code struct {
	square, scale float32
	bits          []uint64
}

// encode returns the code of a rotated vector relative to a centre.
func (c *coder) encode(v, centre []float32) code {
	out := code{bits: make([]uint64, c.size/64)}
	square, sum := 0.0, 0.0
	for w := range out.bits {
		part, from := v[64*w:64*w+64], centre[64*w:64*w+64]
		word := uint64(0)
		for i, x := range part {
			d := x - from[i]
			up := uint64(0) // a branch would go the wrong way half of the time
			if d > 0 {
				up = 1
			}
			word |= up << i
			square += float64(d) * float64(d)
			sum += math.Abs(float64(d))
		}
		out.bits[w] = word
	}
	out.square = float32(square)
	if sum > 0 {
		out.scale = float32(square / sum)
	}
	return out
}

// ones returns the number of set sign bits.
func (k code) ones() int {
	n := 0
	for _, w := range k.bits {
		n += bits.OnesCount64(w)
	}
	return n
}

// error returns the standard deviation of the code's estimate of an inner product with a unit vector.
func (k code) error(size int) float32 {
	n := float64(size)
	scale := float64(k.scale)
	return float32(math.Sqrt(max(0, n*scale*scale-float64(k.square)) / (n - 1)))
}

// Lists that every index has. Their entries have no code.
const (
	// Void has the rows without a distance: NULL, and zero vectors under cosine distance.
	Void uint32 = 0
	// Plain has the rows that every search compares exactly: all before training, and later those far from
	// every centre.
	Plain uint32 = 1
	// FirstList is the least number of a list with a centre.
	FirstList uint32 = 2
)

// appendEntry appends an entry's value, in the format of docs/format/vectors.md.
func appendEntry(dst []byte, list uint32, k code) []byte {
	dst = slices.Grow(dst, binary.MaxVarintLen32+8+8*len(k.bits))
	dst = binary.AppendUvarint(dst, uint64(list))
	if list < FirstList {
		return dst
	}
	dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(k.square))
	dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(k.scale))
	for _, w := range k.bits {
		dst = binary.LittleEndian.AppendUint64(dst, w)
	}
	return dst
}

// readEntry reads what appendEntry wrote.
func (c *coder) readEntry(value []byte) (list uint32, k code, ok bool) {
	return c.readEntryTo(nil, value)
}

// readEntryTo is readEntry with a buffer for the code's bits.
func (c *coder) readEntryTo(buf []uint64, value []byte) (list uint32, k code, ok bool) {
	if list, value, ok = c.splitEntry(value); !ok || list < FirstList {
		return list, code{}, ok
	}
	k.square = math.Float32frombits(binary.LittleEndian.Uint32(value))
	k.scale = math.Float32frombits(binary.LittleEndian.Uint32(value[4:]))
	k.bits = grow(buf, c.size/64)
	for i := range k.bits {
		k.bits[i] = binary.LittleEndian.Uint64(value[8+8*i:])
	}
	return list, k, true
}

// splitEntry returns the list number of an entry and its code, still encoded. ok is false if the number is
// malformed or the code has the wrong length.
func (c *coder) splitEntry(value []byte) (list uint32, coded []byte, ok bool) {
	n, size := binary.Uvarint(value)
	if size <= 0 || n > math.MaxUint32 {
		return 0, nil, false
	}
	if list, coded = uint32(n), value[size:]; list < FirstList {
		return list, nil, len(coded) == 0
	}
	return list, coded, len(coded) == 8+c.size/8
}
