package vecindex

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/heliosdb/helios/distance"
)

// A byte code takes the place of the fine code in an order whose searches are exact. Their bounds allow for the greatest
// possible error, which with four bits per dimension admits a third of a tenant's rows. With eight it is a thirteenth
// as large.
//
// Layout: the header of a fine code, then a signed byte for each dimension.

// byteRounding is added to the length of a byte code's error, relative to that of its vector, for sums in float32.
const byteRounding = 1e-4

// encodeBytes returns the byte code of a rotated vector relative to a centre, and overwrites v. It returns nil if the
// two are too close for float32.
func (c *coder) encodeBytes(v, centre []float32) []byte {
	for i, x := range centre {
		v[i] -= x
	}
	square := float64(distance.Dot(v, v))
	if !(square > 1e-30) {
		return nil
	}
	out := make([]byte, fineHeader+c.size)
	levels := byteLevels(out)
	scale := distance.Roughen(levels, v)
	for i, level := range levels {
		v[i] = v[i]/scale - float32(level) // in steps, so that the squares cannot underflow
	}
	lost := distance.Norm(v)*float64(scale) + byteRounding*math.Sqrt(square)
	binary.LittleEndian.PutUint32(out, math.Float32bits(scale))
	binary.LittleEndian.PutUint32(out[4:], math.Float32bits(float32(lost/math.Sqrt(float64(c.size-1)))))
	return out
}

func byteLevels(code []byte) []int8 {
	return unsafe.Slice((*int8)(unsafe.Pointer(&code[fineHeader])), len(code)-fineHeader)
}
