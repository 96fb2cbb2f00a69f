package types

import (
	"encoding/binary"
	"math"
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
	dst = slices.Grow(dst, 4*len(v))
	for _, x := range v {
		dst = binary.BigEndian.AppendUint32(dst, math.Float32bits(x))
	}
	return dst
}
