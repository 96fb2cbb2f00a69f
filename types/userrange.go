package types

import (
	"fmt"
	"hash/fnv"
	"slices"
)

// The OID of a user's range type contains the position of its subtype in rangeSubtypes, and so does the
// mark of its values. Values are therefore read without a catalog, and stay valid when a restore or a
// branch gives the type another OID. As with enumerated types, the array type has the next, odd OID.
const (
	firstUserRangeOID OID = 1 << 28
	subtypeShift          = 23
	userRangeMark         = 0x80
)

// rangeSubtypes are the types whose values the key encoding preserves. The positions are stored.
var rangeSubtypes = []OID{
	Int2OID, Int4OID, Int8OID, Float4OID, Float8OID, NumericOID, DateOID, TimeOID, TimeTZOID, TimestampOID, TimestampTZOID,
	TextOID, VarcharOID, ByteaOID, UUIDOID, InetOID, MACAddrOID, MACAddr8OID, BoolOID,
}

// IsUserRange reports whether a type was made by CREATE TYPE … AS RANGE.
func IsUserRange(oid OID) bool {
	return oid >= firstUserRangeOID && oid < firstCompositeOID && oid&1 == 0
}

func subtypePosition(oid OID) int { return int((oid - firstUserRangeOID) >> subtypeShift) }

// RangeOID derives an OID that is not taken for a new range type, as EnumOID does. It returns 0 if a
// range cannot have the subtype.
func RangeOID(subtype OID, seed string, taken func(OID) bool) OID {
	position := slices.Index(rangeSubtypes, subtype)
	if position < 0 {
		return 0
	}
	h := fnv.New32a()
	fmt.Fprint(h, seed)
	for n := OID(h.Sum32()); ; n += 2 {
		if oid := firstUserRangeOID | OID(position)<<subtypeShift | n&(1<<subtypeShift-2); !taken(oid) {
			return oid
		}
	}
}

// rangeMark returns the first byte of the values of a range type.
func rangeMark(oid OID) byte {
	if IsUserRange(oid) {
		return userRangeMark | byte(subtypePosition(oid))
	}
	return byte(max(0, slices.IndexFunc(rangeTypes[:], func(t rangeType) bool { return t.oid == oid })))
}

// markedRange returns the range type of a mark; for a user's type, one with the same subtype.
func markedRange(mark byte) OID {
	if mark >= userRangeMark {
		return firstUserRangeOID | OID(int(mark-userRangeMark)%len(rangeSubtypes))<<subtypeShift
	}
	return rangeTypes[int(mark)%len(rangeTypes)].oid
}

type rangeCodec struct{}

func (rangeCodec) parseText(oid OID, s string, set *Settings) (Value, error) {
	return parseRange(oid, s, set)
}

func (rangeCodec) appendText(dst []byte, _ OID, v Value, set *Settings) []byte {
	return appendRange(dst, v.AsRange(), set)
}

func (rangeCodec) parseBinary(oid OID, b []byte) (Value, error) { return parseRangeBinary(oid, b) }

func (rangeCodec) appendBinary(dst []byte, _ OID, v Value) []byte {
	return appendRangeBinary(dst, v.AsRange())
}
