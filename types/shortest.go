package types

import (
	"bytes"
	"math"
	"math/big"
	"strconv"
)

// appendFloat4 prints a float4 by the fewest digits that read back to it.
func appendFloat4(dst []byte, f float64) []byte {
	if out, ok := appendBelowOne(dst, float32(f)); ok {
		return out
	}
	if math.Abs(f) >= 1<<24 {
		return appendLarge(dst, f, 32)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, 32)
}

// appendLarge prints a number so large that floats skip whole numbers. The fewest digits that read
// back can then lie halfway to the next float: PostgreSQL prints more of them.
func appendLarge(dst []byte, f float64, bits int) []byte {
	if f < 0 {
		dst, f = append(dst, '-'), -f
	}
	start := len(dst)
	dst = strconv.AppendFloat(dst, f, 'e', -1, bits)
	for decimals := bytes.IndexByte(dst[start:], 'e') - 1; halfway(string(dst[start:]), f, bits); decimals++ {
		dst = strconv.AppendFloat(dst[:start], f, 'e', decimals, bits)
	}
	return dst
}

// halfway tells whether a decimal is as far from f, which is positive, as from the float on its other side.
func halfway(decimal string, f float64, bits int) bool {
	distance, _, err := big.ParseFloat(decimal, 10, 200, big.ToNearestEven)
	if err != nil {
		return false
	}
	distance.Sub(distance, big.NewFloat(f))
	fraction, exp := math.Frexp(f)
	precision := map[int]int{32: 24, 64: 53}[bits]
	half := math.Ldexp(1, exp-precision-1)
	if fraction == 0.5 && distance.Sign() < 0 { // below a power of two floats lie closer
		half /= 2
	}
	return distance.Abs(distance).Cmp(big.NewFloat(half)) == 0
}
