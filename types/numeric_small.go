package types

import (
	"encoding/binary"
	"math/bits"

	"github.com/cockroachdb/apd/v3"
)

// Most numerics have a coefficient of 64 bits, which converts to and from base 10000 without text.

// smallGroups is how many digits of base 10000 such a coefficient has at most.
const smallGroups = 5

// scaledUp returns n × 10^shift, if that fits.
func scaledUp(n uint64, shift int) (_ uint64, ok bool) {
	for ; shift > 0 && n != 0; shift-- {
		var high uint64
		if high, n = bits.Mul64(n, 10); high != 0 {
			return 0, false
		}
	}
	return n, true
}

// smallCoefficient returns the number that big-endian digits of base 10000 spell, times 10^shift and
// truncated. ok is false if it is large, or if a digit is invalid.
func smallCoefficient(digits []byte, shift int) (n uint64, ok bool) {
	if len(digits) >= 2*smallGroups {
		return 0, false
	}
	for ; len(digits) > 0; digits = digits[2:] {
		g := binary.BigEndian.Uint16(digits)
		if g > 9999 {
			return 0, false
		}
		n = n*10000 + uint64(g)
	}
	for ; shift < 0 && n != 0; shift++ {
		n /= 10
	}
	return scaledUp(n, shift)
}

// smallBase10000 is base10000 into room. ok is false if the coefficient is large.
func smallBase10000(d *apd.Decimal, room *[smallGroups]uint16) (groups []uint16, weight int, ok bool) {
	if !d.Coeff.IsUint64() || d.Exponent > 0 {
		return nil, 0, false
	}
	fraction := (NumericScale(d) + 3) / 4
	n, ok := scaledUp(d.Coeff.Uint64(), 4*fraction-NumericScale(d))
	if !ok || n == 0 {
		return nil, 0, ok
	}
	first := len(room)
	for ; n > 0; n /= 10000 {
		first--
		room[first] = uint16(n % 10000)
	}
	groups = room[first:]
	weight = len(groups) - fraction - 1
	for groups[len(groups)-1] == 0 {
		groups = groups[:len(groups)-1]
	}
	return groups, weight, true
}
