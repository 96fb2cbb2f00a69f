package types

import (
	"encoding/binary"
	"strings"
)

// Ranges are held as bytes that compare as PostgreSQL orders them: a mark of the range type,
// then nothing more for an empty range, or the lower and the upper bound. docs/format/row.md
// draws them.

// rangeTypes are the range types by their marks, with the types of their bounds.
var rangeTypes = [...]rangeType{
	{Int4RangeOID, Int4OID, 4451},
	{Int8RangeOID, Int8OID, 4536},
	{NumRangeOID, NumericOID, 4532},
	{TSRangeOID, TimestampOID, 4533},
	{TSTZRangeOID, TimestampTZOID, 4534},
	{DateRangeOID, DateOID, 4535},
}

type rangeType struct{ oid, elem, multirange OID }

// Marks of a bound: an infinite one lies beyond all others.
const (
	boundBelow  = 0 // a lower bound that is infinite
	boundFinite = 1
	boundAbove  = 2 // an upper bound that is infinite
)

// RangeElem gives the type of the bounds of a range type; 0 for any other type.
func RangeElem(oid OID) OID {
	if IsUserRange(oid) && subtypePosition(oid) < len(rangeSubtypes) {
		return rangeSubtypes[subtypePosition(oid)]
	}
	if oid < Int4RangeOID || oid > Int8RangeOID {
		return 0
	}
	for _, r := range rangeTypes {
		if r.oid == oid {
			return r.elem
		}
	}
	return 0
}

// Bound is an end of a range; its value is NULL when it is infinite.
type Bound struct {
	Value     Value
	Inclusive bool
	Upper     bool
}

// Range is a range of values of one type. The bounds of an empty one say nothing.
type Range struct {
	OID          OID // the range type
	Empty        bool
	Lower, Upper Bound
}

// Compare orders bounds, as ends of ranges: the lower bound 3 comes before "more than 3".
func (b Bound) Compare(c Bound) int {
	switch {
	case b.Value.IsNull() && c.Value.IsNull():
		return b.side() - c.side()
	case b.Value.IsNull():
		return 2*b.side() - 1
	case c.Value.IsNull():
		return 1 - 2*c.side()
	}
	if order := Compare(b.Value, c.Value); order != 0 {
		return order
	}
	return b.shift() - c.shift()
}

func (b Bound) side() int {
	if b.Upper {
		return 1
	}
	return 0
}

// shift says whether an end lies at its value or a trifle before or behind it.
func (b Bound) shift() int {
	switch {
	case b.Inclusive:
		return 0
	case b.Upper:
		return -1
	}
	return 1
}

// Flip makes the upper bound that ends where a lower one begins, or the other way round.
func (b Bound) Flip() Bound {
	return Bound{Value: b.Value, Inclusive: !b.Inclusive, Upper: !b.Upper}
}

// RangeValue makes a value of a range in its normal form, [from,to) for whole numbers and days.
// Bounds in the wrong order are 22000.
func RangeValue(r Range) (Value, error) {
	r.Lower.Upper, r.Upper.Upper = false, true
	for _, b := range []*Bound{&r.Lower, &r.Upper} {
		b.Inclusive = b.Inclusive && !b.Value.IsNull()
	}
	if !r.Empty && !r.Lower.Value.IsNull() && !r.Upper.Value.IsNull() {
		order := Compare(r.Lower.Value, r.Upper.Value)
		if order > 0 {
			return Null, Errorf("22000", "range lower bound must be less than or equal to range upper bound")
		}
		r.Empty = order == 0 && !(r.Lower.Inclusive && r.Upper.Inclusive)
	}
	if !r.Empty {
		if err := r.normalize(); err != nil {
			return Null, err
		}
	}
	return r.pack(), nil
}

// normalize gives ranges of whole numbers and days the form [from,to).
func (r *Range) normalize() error {
	elem := RangeElem(r.OID)
	if elem != Int4OID && elem != Int8OID && elem != DateOID || IsUserRange(r.OID) {
		return nil
	}
	for _, b := range []*Bound{&r.Lower, &r.Upper} {
		if b.Value.IsNull() || b.Inclusive != b.Upper || elem == DateOID && IsInfinite(b.Value) {
			continue
		}
		next := b.Value.n + 1
		switch _, greatest := IntRange(elem); {
		case elem == DateOID && next >= endDate:
			return Errorf("22008", "date out of range")
		case elem != DateOID && b.Value.n == greatest:
			return Errorf("22003", "%s out of range", elem.Name())
		}
		b.Value.n, b.Inclusive = next, !b.Inclusive
	}
	r.Empty = !r.Lower.Value.IsNull() && !r.Upper.Value.IsNull() && r.Lower.Value.n == r.Upper.Value.n && !(r.Lower.Inclusive && r.Upper.Inclusive)
	return nil
}

func (r Range) pack() Value {
	out := []byte{rangeMark(r.OID)}
	if r.Empty {
		return Bytes(out)
	}
	return withScales(r.appendBounds(out), r)
}

func (r Range) appendBounds(out []byte) []byte {
	for _, b := range []Bound{r.Lower, r.Upper} {
		switch {
		case !b.Value.IsNull():
			out = append(appendKeyValue(append(out, boundFinite), b.Value), byte(b.shift()+1))
		case b.Upper:
			out = append(out, boundAbove)
		default:
			out = append(out, boundBelow)
		}
	}
	return out
}

// AsRange gives the range of a value of a range type.
func (v Value) AsRange() Range {
	k := &keyReader{b: v.AsBytes()}
	r := Range{OID: markedRange(k.byte())}
	if r.Empty = len(k.b) == 0; !r.Empty {
		r.Lower, r.Upper = k.bound(RangeElem(r.OID), false), k.bound(RangeElem(r.OID), true)
		r.rescale(v.spelling())
	}
	return r
}

func (k *keyReader) bound(elem OID, upper bool) Bound {
	b := Bound{Upper: upper}
	if k.byte() == boundFinite {
		b.Value = k.value(T(elem))
		b.Inclusive = k.byte() == 1
	}
	return b
}

func appendRange(dst []byte, r Range, s *Settings) []byte {
	if r.Empty {
		return append(dst, "empty"...)
	}
	open, end := byte('('), byte(')')
	if r.Lower.Inclusive {
		open = '['
	}
	if r.Upper.Inclusive {
		end = ']'
	}
	elem := RangeElem(r.OID)
	dst = appendBound(append(dst, open), elem, r.Lower, s)
	return append(appendBound(append(dst, ','), elem, r.Upper, s), end)
}

func appendBound(dst []byte, elem OID, b Bound, s *Settings) []byte {
	if b.Value.IsNull() {
		return dst
	}
	text := string(AppendText(nil, T(elem), b.Value, s))
	if text != "" && !strings.ContainsAny(text, "\"\\()[], \t\n\r\v\f") {
		return append(dst, text...)
	}
	text = strings.NewReplacer(`"`, `""`, `\`, `\\`).Replace(text)
	return append(append(append(dst, '"'), text...), '"')
}

// parseRange reads a range such as [1,5), (,"2024-01-01 12:00"] or empty.
func parseRange(oid OID, s string, set *Settings) (Value, error) {
	bad := func(detail string) (Value, error) {
		return Null, Errorf("22P02", "malformed range literal: \"%s\"", s).WithDetail("%s", detail)
	}
	text := trimSpace(s)
	if len(text) >= 5 && strings.EqualFold(text[:5], "empty") {
		if text != text[:5] {
			return bad("Junk after \"empty\" key word.")
		}
		return RangeValue(Range{OID: oid, Empty: true})
	}
	if text == "" || text[0] != '[' && text[0] != '(' {
		return bad("Missing left parenthesis or bracket.")
	}
	r := Range{OID: oid}
	r.Lower.Inclusive = text[0] == '['
	lower, finite, rest := cutBound(text[1:])
	switch {
	case rest == "":
		return bad("Unexpected end of input.")
	case rest[0] != ',':
		return bad("Missing comma after lower bound.")
	}
	upper, ended, rest := cutBound(rest[1:])
	switch {
	case rest == "":
		return bad("Unexpected end of input.")
	case rest[0] == ',':
		return bad("Too many commas.")
	case len(rest) > 1:
		return bad("Junk after right parenthesis or bracket.")
	}
	r.Upper.Inclusive = rest[0] == ']'
	var err error
	if finite {
		if r.Lower.Value, err = ParseText(T(RangeElem(oid)), lower, set); err != nil {
			return Null, err
		}
	}
	if ended {
		if r.Upper.Value, err = ParseText(T(RangeElem(oid)), upper, set); err != nil {
			return Null, err
		}
	}
	return RangeValue(r)
}

// cutBound reads a bound up to the comma or bracket behind it; finite is false where nothing
// is written. rest is empty if the text ends too early.
func cutBound(s string) (text string, finite bool, rest string) {
	var b strings.Builder
	quoted := false
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case !quoted && (c == ',' || c == ')' || c == ']'):
			return b.String(), i > 0, s[i:]
		case c == '\\' && i+1 < len(s):
			i++
			b.WriteByte(s[i])
		case c == '"' && quoted && strings.HasPrefix(s[i+1:], `"`):
			i++
			b.WriteByte(c)
		case c == '"':
			quoted = !quoted
		default:
			b.WriteByte(c)
		}
	}
	return "", false, ""
}

// Flags of the binary form.
const (
	binaryEmpty = 1 << iota
	binaryLowerInclusive
	binaryUpperInclusive
	binaryLowerInfinite
	binaryUpperInfinite
)

// appendRangeBinary writes the flags, and each finite bound with its length.
func appendRangeBinary(dst []byte, r Range) []byte {
	if r.Empty {
		return append(dst, binaryEmpty)
	}
	at := len(dst)
	dst = append(dst, 0)
	for i, b := range []Bound{r.Lower, r.Upper} {
		if b.Inclusive {
			dst[at] |= binaryLowerInclusive << i
		}
		if b.Value.IsNull() {
			dst[at] |= binaryLowerInfinite << i
			continue
		}
		bound := AppendBinary(nil, T(RangeElem(r.OID)), b.Value)
		dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(bound))), bound...)
	}
	return dst
}

func parseRangeBinary(oid OID, b []byte) (Value, error) {
	if len(b) == 0 {
		return Null, errBinary(oid.Name())
	}
	flags := b[0]
	r := Range{OID: oid, Empty: flags&binaryEmpty != 0}
	b = b[1:]
	for i, bound := range []*Bound{&r.Lower, &r.Upper} {
		if bound.Inclusive = flags&(binaryLowerInclusive<<i) != 0; r.Empty || flags&(binaryLowerInfinite<<i) != 0 {
			continue
		}
		if len(b) < 4 || uint64(len(b)-4) < uint64(binary.BigEndian.Uint32(b)) {
			return Null, errBinary(oid.Name())
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		var err error
		if bound.Value, err = ParseBinary(T(RangeElem(oid)), b[4:end]); err != nil {
			return Null, err
		}
		b = b[end:]
	}
	if len(b) > 0 {
		return Null, errBinary(oid.Name())
	}
	return RangeValue(r)
}
