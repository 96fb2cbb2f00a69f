package types

import (
	"cmp"
	"encoding/binary"

	"github.com/cockroachdb/apd/v3"
)

// The spelling of ranges over numeric has the scale of each bound in two bytes, then its own length in four, and
// scalesMark, with which no bound ends. It is left out if no bound has a trailing zero behind its point.
const (
	scalesMark    = 0xFF
	scalesTrailer = 5
)

func hasNumericBounds(oid OID) bool { return RangeElem(cmp.Or(RangeOf(oid), oid)) == NumericOID }

// scale returns the digits behind the point of a numeric bound, and 0 for any other.
func (b Bound) scale() int {
	if b.Value.kind != KindNumeric || b.Value.AsNumeric().Form != apd.Finite {
		return 0
	}
	return max(0, -int(b.Value.AsNumeric().Exponent))
}

func (b Bound) endsWithZero() bool {
	if b.scale() == 0 {
		return false
	}
	var digit apd.BigInt
	return digit.Rem(&b.Value.AsNumeric().Coeff, apd.NewBigInt(10)).Sign() == 0
}

// withScales returns the value of the packed bounds of some ranges.
func withScales(packed []byte, ranges ...Range) Value {
	needed := false
	for _, r := range ranges {
		needed = needed || r.Lower.endsWithZero() || r.Upper.endsWithZero()
	}
	if !needed {
		return Bytes(packed)
	}
	for _, r := range ranges {
		packed = binary.LittleEndian.AppendUint16(packed, uint16(r.Lower.scale()))
		packed = binary.LittleEndian.AppendUint16(packed, uint16(r.Upper.scale()))
	}
	length := 4*len(ranges) + scalesTrailer
	return spelled(append(binary.LittleEndian.AppendUint32(packed, uint32(length)), scalesMark), length)
}

func rangeSpellingLength(stored []byte) int {
	if len(stored) <= scalesTrailer || stored[len(stored)-1] != scalesMark {
		return 0
	}
	return min(len(stored), int(binary.LittleEndian.Uint32(stored[len(stored)-scalesTrailer:])))
}

// rescale gives the bounds the first two scales of a spelling, which may be empty, and returns the rest.
func (r *Range) rescale(scales []byte) []byte {
	if len(scales) < 4+scalesTrailer {
		return nil
	}
	for i, b := range [...]*Bound{&r.Lower, &r.Upper} {
		if scale := int(binary.LittleEndian.Uint16(scales[2*i:])); b.Value.kind == KindNumeric && scale > b.scale() {
			b.Value = Numeric(RoundNumeric(b.Value.AsNumeric(), scale))
		}
	}
	return scales[4:]
}
