package types

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
)

// AnyMultirangeOID is the pseudo-type that stands for any multirange type.
const AnyMultirangeOID OID = 4537

// multirangeMark, added to the mark of a range type, begins a multirange. The bounds of its ranges follow.
const multirangeMark = 0x40

// RangeOf returns the type of the ranges of a multirange type; 0 for any other type.
func RangeOf(multirange OID) OID {
	for i := 0; multirange >= rangeTypes[0].multirange && i < len(rangeTypes); i++ {
		if rangeTypes[i].multirange == multirange {
			return rangeTypes[i].oid
		}
	}
	return 0
}

// MultirangeOf returns the multirange type over a built-in range type; 0 for any other type.
func MultirangeOf(oid OID) OID {
	for _, r := range rangeTypes {
		if r.oid == oid {
			return r.multirange
		}
	}
	return 0
}

// Multirange returns the union of ranges of a built-in type, which are in their normal form. It reorders them.
func Multirange(rangeType OID, ranges []Range) Value {
	ranges = slices.DeleteFunc(ranges, func(r Range) bool { return r.Empty })
	slices.SortStableFunc(ranges, func(a, b Range) int { return cmp.Or(a.Lower.Compare(b.Lower), a.Upper.Compare(b.Upper)) })
	out := []byte{multirangeMark | rangeMark(rangeType)}
	joined := ranges[:0]
	for len(ranges) > 0 {
		r := ranges[0]
		for ranges = ranges[1:]; len(ranges) > 0 && r.Upper.reaches(ranges[0].Lower); ranges = ranges[1:] {
			if ranges[0].Lower.Compare(r.Lower) == 0 { // of equal bounds, the later one gives the scale
				r.Lower = ranges[0].Lower
			}
			if ranges[0].Upper.Compare(r.Upper) >= 0 {
				r.Upper = ranges[0].Upper
			}
		}
		out, joined = r.appendBounds(out), append(joined, r)
	}
	return withScales(out, joined...)
}

// reaches reports whether no value lies between an upper bound and a lower one.
func (b Bound) reaches(lower Bound) bool {
	return b.Value.IsNull() || lower.Value.IsNull() || b.Flip().Compare(lower) >= 0
}

// AsRanges returns the ranges of a multirange in ascending order, with their type. It takes a range as
// a multirange of at most one.
func (v Value) AsRanges() (rangeType OID, ranges []Range) {
	k := &keyReader{b: v.AsBytes()}
	rangeType = markedRange(k.byte() &^ multirangeMark)
	for elem, scales := RangeElem(rangeType), v.spelling(); len(k.b) > 0 && !k.fail; {
		r := Range{OID: rangeType, Lower: k.bound(elem, false), Upper: k.bound(elem, true)}
		scales = r.rescale(scales)
		ranges = append(ranges, r)
	}
	return rangeType, ranges
}

type multirangeCodec struct{}

func (multirangeCodec) parseText(oid OID, s string, set *Settings) (Value, error) {
	bad := Errorf("22P02", "malformed multirange literal: \"%s\"", s)
	rest, ok := strings.CutPrefix(trimSpace(s), "{")
	if !ok {
		return Null, bad.WithDetail("Missing left brace.")
	}
	var ranges []Range
	for more := trimSpace(rest) != "}"; more; {
		rest = trimSpace(rest)
		after := rest[min(len(rest), len("empty")):]
		if !strings.EqualFold(rest[:len(rest)-len(after)], "empty") {
			for after = rest; after != "" && after[0] != ')' && after[0] != ']'; {
				_, _, after = cutBound(after[1:])
			}
			if after == "" || rest[0] != '(' && rest[0] != '[' {
				return Null, bad.WithDetail("Expected a range.")
			}
			after = after[1:]
		}
		v, err := parseRange(RangeOf(oid), rest[:len(rest)-len(after)], set)
		if err != nil {
			return Null, err
		}
		ranges = append(ranges, v.AsRange())
		if rest, more = strings.CutPrefix(trimSpace(after), ","); !more && rest != "}" {
			return Null, bad.WithDetail("Expected comma or end of multirange.")
		}
	}
	return Multirange(RangeOf(oid), ranges), nil
}

func (multirangeCodec) appendText(dst []byte, _ OID, v Value, set *Settings) []byte {
	_, ranges := v.AsRanges()
	dst = append(dst, '{')
	for i, r := range ranges {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendRange(dst, r, set)
	}
	return append(dst, '}')
}

func (multirangeCodec) parseBinary(oid OID, b []byte) (Value, error) {
	r := wireReader{rest: string(b)}
	var ranges []Range
	for n := r.uint(4); n > 0 && !r.failed; n-- {
		v, err := parseRangeBinary(RangeOf(oid), []byte(r.take(r.uint(4))))
		if err != nil {
			return Null, err
		}
		ranges = append(ranges, v.AsRange())
	}
	if !r.done() {
		return Null, errBinary(oid.Name())
	}
	return Multirange(RangeOf(oid), ranges), nil
}

func (multirangeCodec) appendBinary(dst []byte, _ OID, v Value) []byte {
	_, ranges := v.AsRanges()
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(ranges)))
	for _, r := range ranges {
		one := appendRangeBinary(nil, r)
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(one))), one...)
	}
	return dst
}
