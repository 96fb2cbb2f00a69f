package types

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

// littleEndian reports whether floats have the same bytes in memory as in a stored row.
var littleEndian = binary.NativeEndian.Uint16([]byte{1, 0}) == 1

func floatBytes(v []float32) []byte {
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(v))), 4*len(v))
}

// appendStoredFloats appends v in little-endian order.
func appendStoredFloats(dst []byte, v []float32) []byte {
	if littleEndian {
		return append(dst, floatBytes(v)...)
	}
	for _, x := range v {
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(x))
	}
	return dst
}

// storedFloats returns a copy of what appendStoredFloats wrote.
func storedFloats(b []byte) []float32 {
	v := make([]float32, len(b)/4)
	if littleEndian {
		copy(floatBytes(v), b)
		return v
	}
	for i := range v {
		v[i] = math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:]))
	}
	return v
}

// appendWireFloats appends v in network byte order.
func appendWireFloats(dst []byte, v []float32) []byte {
	at := len(dst)
	dst = slices.Grow(dst, 4*len(v))[:at+4*len(v)]
	swapFloats(dst[at:], floatBytes(v))
	return dst
}

// wireFloats returns a copy of what appendWireFloats wrote, and whether all of it is finite.
func wireFloats(b []byte) (v []float32, finite bool) {
	v = make([]float32, len(b)/4)
	return v, swapFloats(floatBytes(v), b)
}

// swapFloats copies floats between network byte order and that of memory, four at a time. It reports
// whether those of src, read in network byte order, are finite.
func swapFloats(dst, src []byte) (finite bool) {
	const exponents, ones, signs = 0x7f800000_7f800000, 0x00800000_00800000, 0x80000000_80000000
	var carries uint64 // an exponent of all ones carries into the sign
	for ; littleEndian && len(src) >= 16 && len(dst) >= 16; dst, src = dst[16:], src[16:] {
		x, y := binary.BigEndian.Uint64(src), binary.BigEndian.Uint64(src[8:16])
		carries |= (x&exponents + ones) | (y&exponents + ones)
		binary.LittleEndian.PutUint64(dst, bits.RotateLeft64(x, 32))
		binary.LittleEndian.PutUint64(dst[8:16], bits.RotateLeft64(y, 32))
	}
	for ; len(src) >= 4; dst, src = dst[4:], src[4:] {
		x := binary.BigEndian.Uint32(src)
		carries |= uint64(x)&exponents + ones
		binary.NativeEndian.PutUint32(dst, x)
	}
	return carries&signs == 0
}
