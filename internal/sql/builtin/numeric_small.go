package builtin

import (
	"math/bits"

	"github.com/cockroachdb/apd/v3"
)

// smallMax bounds the integers of which any two can be added without overflow.
const smallMax = 1 << 62

// smallAt returns the signed coefficient of a finite decimal at an exponent that is not above its own.
// ok is false if that is not below smallMax.
func smallAt(d *apd.Decimal, exponent int32) (n int64, ok bool) {
	if d.Form != apd.Finite || exponent > d.Exponent || !d.Coeff.IsUint64() {
		return 0, false
	}
	high, low := uint64(0), d.Coeff.Uint64()
	for ; exponent < d.Exponent && high == 0 && low != 0; exponent++ {
		high, low = bits.Mul64(low, 10)
	}
	if n = int64(low); d.Negative {
		n = -n
	}
	return n, high == 0 && low < smallMax
}

// addSmall returns x + sign × y if both are small, and otherwise nil.
func addSmall(x, y *apd.Decimal, sign int64) *apd.Decimal {
	exponent := min(x.Exponent, y.Exponent)
	a, aok := smallAt(x, exponent)
	b, bok := smallAt(y, exponent)
	if !aok || !bok {
		return nil
	}
	return apd.New(a+sign*b, exponent)
}
