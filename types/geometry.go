package types

import (
	"encoding/binary"
	"math"
	"strings"
)

// IsGeometric reports whether a type is one of PostgreSQL's geometric types.
func IsGeometric(oid OID) bool {
	return oid >= PointOID && oid <= PolygonOID || oid == LineOID || oid == CircleOID
}

// Coordinates returns a value of a geometric type. The numbers are x and y of each point. A box has
// its upper right corner first, a circle its radius last, and a line the coefficients A, B and C. A
// path ends with one more number, which is 1 if it is closed.
func Coordinates(numbers ...float64) Value {
	b := make([]byte, 0, 8*len(numbers))
	for _, f := range numbers {
		b = binary.BigEndian.AppendUint64(b, math.Float64bits(f))
	}
	return Bytes(b)
}

// AsCoordinates returns a copy of the numbers of a geometric value.
func (v Value) AsCoordinates() []float64 {
	b := v.AsBytes()
	numbers := make([]float64, len(b)/8)
	for i := range numbers {
		numbers[i] = math.Float64frombits(binary.BigEndian.Uint64(b[8*i:]))
	}
	return numbers
}

// Box returns the box with two opposite corners.
func Box(x1, y1, x2, y2 float64) Value {
	if compareFloats(x1, x2) < 0 {
		x1, x2 = x2, x1
	}
	if compareFloats(y1, y2) < 0 {
		y1, y2 = y2, y1
	}
	return Coordinates(x1, y1, x2, y2)
}

// GeometricEpsilon is the difference up to which geometric operators take numbers as equal.
const GeometricEpsilon = 1e-6

// LineThrough returns the line through two points; 22023 if they are equal.
func LineThrough(x1, y1, x2, y2 float64) (Value, error) {
	switch vertical, level := math.Abs(x1-x2) <= GeometricEpsilon, math.Abs(y1-y2) <= GeometricEpsilon; {
	case vertical && level:
		return Null, Errorf("22023", "invalid line specification: must be two distinct points")
	case vertical:
		return Coordinates(-1, 0, x1), nil
	case level:
		return Coordinates(0, -1, y1), nil
	}
	slope := (y1 - y2) / (x1 - x2)
	return Coordinates(slope, -1, y1-float64(slope*x1)), nil
}

// numberScanner reads numbers and punctuation. After a failure it returns zeros.
type numberScanner struct {
	rest   string
	failed bool
	err    error // of a number that is out of range
}

// accept consumes c, after white space, if it comes next.
func (s *numberScanner) accept(c byte) bool {
	s.rest = s.rest[spanOf(s.rest, 0, isSpace):]
	if s.rest == "" || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

func (s *numberScanner) expect(c byte) { s.failed = !s.accept(c) || s.failed }

func (s *numberScanner) done() bool { return !s.failed && trimSpace(s.rest) == "" }

func (s *numberScanner) number() float64 {
	end := strings.IndexAny(s.rest, ",()[]<>{}")
	if end < 0 {
		end = len(s.rest)
	}
	v, err := parseFloat(Float8OID, s.rest[:end])
	if s.rest, s.failed = s.rest[end:], s.failed || err != nil; CodeOf(err) == "22003" {
		s.err = err
	}
	return v.AsFloat()
}

func (s *numberScanner) point() []float64 {
	bracketed := s.accept('(')
	x := s.number()
	s.expect(',')
	y := s.number()
	if bracketed {
		s.expect(')')
	}
	return []float64{x, y}
}

// points reads n points, with or without brackets around the list. open reports square brackets.
func (s *numberScanner) points(n int) (numbers []float64, open bool) {
	open, enclosed, ahead := s.accept('['), false, *s
	if !open && ahead.accept('(') {
		inner := ahead
		if enclosed = inner.accept('(') || !strings.Contains(ahead.rest, "("); enclosed {
			*s = ahead
		}
	}
	for i := 0; i < n && !s.failed; i++ {
		numbers = append(numbers, s.point()...)
		s.accept(',')
	}
	if (open || enclosed) && !(open && s.accept(']')) {
		s.expect(')')
	}
	return numbers, open
}

func (s *numberScanner) circle() []float64 {
	enclosed, ahead := s.accept('<'), *s
	if !enclosed && ahead.accept('(') {
		if inner := ahead; inner.accept('(') {
			enclosed, *s = true, ahead
		}
	}
	numbers := s.point()
	s.accept(',')
	numbers = append(numbers, s.number())
	if enclosed && !s.accept('>') {
		s.expect(')')
	}
	s.failed = s.failed || numbers[2] < 0
	return numbers
}

type geometryCodec struct{}

func (geometryCodec) parseText(oid OID, text string, _ *Settings) (Value, error) {
	s, commas := &numberScanner{rest: text}, strings.Count(text, ",")
	var n []float64
	open := false
	switch {
	case oid == PointOID:
		n = s.point()
	case oid == CircleOID:
		n = s.circle()
	case oid == LineOID && s.accept('{'):
		for _, after := range []byte(",,}") {
			n = append(n, s.number())
			s.expect(after)
		}
	case oid == PathOID, oid == PolygonOID:
		s.failed = commas%2 == 0
		n, open = s.points((commas + 1) / 2)
	default:
		n, open = s.points(2)
	}
	switch {
	case s.err != nil:
		return Null, s.err
	case !s.done(), open && (oid == BoxOID || oid == PolygonOID):
		return Null, badSyntax(oid.Name(), text)
	case oid == PathOID && open:
		n = append(n, 0)
	case oid == PathOID:
		n = append(n, 1)
	}
	return checkedShape(oid, n, "22P02")
}

// checkedShape normalizes a box and checks a line or a circle, with the SQLSTATE of the input format.
func checkedShape(oid OID, n []float64, code string) (Value, error) {
	switch {
	case oid == BoxOID:
		return Box(n[0], n[1], n[2], n[3]), nil
	case oid == CircleOID && n[2] < 0:
		return Null, Errorf(code, "invalid radius in external \"circle\" value")
	case oid == LineOID && len(n) == 4:
		v, err := LineThrough(n[0], n[1], n[2], n[3])
		if err != nil {
			return Null, Errorf(code, "%s", AsError(err).Message)
		}
		return v, nil
	case oid == LineOID && max(math.Abs(n[0]), math.Abs(n[1])) <= GeometricEpsilon:
		return Null, Errorf(code, "invalid line specification: A and B cannot both be zero")
	}
	return Coordinates(n...), nil
}

func (geometryCodec) appendText(dst []byte, oid OID, v Value, set *Settings) []byte {
	n, before, after := v.AsCoordinates(), "", ""
	switch {
	case oid == LineOID:
		return append(appendNumbers(append(dst, '{'), n, ",", set), '}')
	case oid == CircleOID:
		dst = append(appendNumbers(append(dst, "<("...), n[:2], ",", set), "),"...)
		return append(appendFloat(dst, n[2], Float8OID, set), '>')
	case oid == LsegOID, oid == PathOID && n[len(n)-1] == 0:
		before, after = "[", "]"
	case oid == PolygonOID, oid == PathOID:
		before, after = "(", ")"
	}
	dst = append(dst, before...)
	for i := 0; i+1 < len(n); i += 2 {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendNumbers(append(dst, '('), n[i:i+2], ",", set), ')')
	}
	return append(dst, after...)
}

func appendNumbers(dst []byte, numbers []float64, separator string, set *Settings) []byte {
	for i, f := range numbers {
		if i > 0 {
			dst = append(dst, separator...)
		}
		dst = appendFloat(dst, f, Float8OID, set)
	}
	return dst
}

func (geometryCodec) parseBinary(oid OID, b []byte) (Value, error) {
	r := wireReader{rest: string(b)}
	size := int(Lookup(oid).Len)
	var closed []float64
	if oid == PathOID {
		closed = []float64{float64(min(r.uint(1), 1))}
	}
	if size < 0 {
		size = 16 * r.uint(4)
	}
	numbers := Text(r.take(size)).AsCoordinates()
	if !r.done() || size == 0 {
		return Null, errBinary(oid.Name())
	}
	return checkedShape(oid, append(numbers, closed...), "22P03")
}

func (geometryCodec) appendBinary(dst []byte, oid OID, v Value) []byte {
	b := v.AsBytes()
	if oid == PathOID {
		dst = append(dst, min(b[len(b)-8], 1)) // the first byte of 1.0 is not zero
		b = b[:len(b)-8]
	}
	if oid == PathOID || oid == PolygonOID {
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(b)/16))
	}
	return append(dst, b...)
}

// ArrayDelimiter returns the character between the elements of an array in text format.
func ArrayDelimiter(elem OID) byte {
	if elem == BoxOID {
		return ';'
	}
	return ','
}
