package types

import (
	"encoding/binary"
	"math"
	"slices"
)

// CubeDimensionsMax is the most dimensions that a cube has.
const CubeDimensionsMax = 100

// Flags of a dimension in the spelling of a cube. One more byte follows them if the length would be even, which
// that of the bounds alone always is.
const (
	cubeHighFirst = 1 << iota
	cubeFirstNegativeZero
	cubeSecondNegativeZero
)

// Cube returns the cube with two opposite corners, which have the same number of dimensions. The
// value holds the lower and then the upper bounds, so that equal cubes have equal bytes. Its spelling has the corners.
func Cube(a, b []float64) Value {
	out := make([]byte, 17*len(a)|1)
	flags := out[16*len(a):]
	for i := range a {
		x, y := orderedFloat(a[i]), orderedFloat(b[i])
		binary.BigEndian.PutUint64(out[8*i:], min(x, y))
		binary.BigEndian.PutUint64(out[8*(len(a)+i):], max(x, y))
		for bit, set := range [...]bool{x > y, a[i] == 0 && math.Signbit(a[i]), b[i] == 0 && math.Signbit(b[i])} {
			if set {
				flags[i] |= 1 << bit
			}
		}
	}
	if slices.Max(flags) == 0 {
		return Bytes(out[:16*len(a)])
	}
	return spelled(out, len(flags))
}

func cubeSpellingLength(stored []byte) int {
	if len(stored)%2 == 0 {
		return 0
	}
	return len(stored) - len(stored)/17*16
}

// AsCorners returns a copy of the corners that a cube was made of.
func (v Value) AsCorners() (first, second []float64) {
	first, second = v.AsCube()
	spelling := v.spelling()
	for i, flags := range spelling[:min(len(spelling), len(first))] {
		if flags&cubeHighFirst != 0 {
			first[i], second[i] = second[i], first[i]
		}
		if flags&cubeFirstNegativeZero != 0 {
			first[i] = math.Copysign(0, -1)
		}
		if flags&cubeSecondNegativeZero != 0 {
			second[i] = math.Copysign(0, -1)
		}
	}
	return first, second
}

// AsCube returns a copy of the lower left and the upper right corner of a cube.
func (v Value) AsCube() (low, high []float64) {
	b := v.AsBytes()
	all := make([]float64, len(b)/8)
	for i := range all {
		all[i] = floatOfOrdered(binary.BigEndian.Uint64(b[8*i:]))
	}
	return slices.Clip(all[:len(all)/2]), all[len(all)/2:]
}

type cubeCodec struct{}

// corner reads a list of numbers, which may be empty if it is in parentheses.
func (s *numberScanner) corner() (numbers []float64, bracketed bool) {
	if bracketed = s.accept('('); bracketed && s.accept(')') {
		return nil, true
	}
	for more := true; more && !s.failed; more = s.accept(',') {
		numbers = append(numbers, s.number())
	}
	if bracketed {
		s.expect(')')
	}
	return numbers, bracketed
}

func (cubeCodec) parseText(_ OID, text string, _ *Settings) (Value, error) {
	s := &numberScanner{rest: text}
	enclosed := s.accept('[')
	a, bracketed := s.corner()
	b, two := a, bracketed && s.accept(',')
	if two {
		b, bracketed = s.corner()
		s.failed = s.failed || !bracketed
	}
	if enclosed {
		s.expect(']')
	}
	bad := Errorf("22P02", "invalid input syntax for cube")
	switch {
	case s.err != nil:
		return Null, s.err
	case !s.done(), enclosed && !two:
		return Null, bad
	case len(a) != len(b):
		return Null, bad.WithDetail("The corners have %d and %d dimensions.", len(a), len(b))
	case len(a) > CubeDimensionsMax:
		return Null, bad.WithDetail("A cube cannot have more than %d dimensions.", CubeDimensionsMax)
	}
	return Cube(a, b), nil
}

// cubeCorners returns one corner of a cube that is a point, else two.
func cubeCorners(v Value) [][]float64 {
	first, second := v.AsCorners()
	if s := v.AsText(); s[:len(s)/2] == s[len(s)/2:] {
		return [][]float64{first}
	}
	return [][]float64{first, second}
}

func (cubeCodec) appendText(dst []byte, _ OID, v Value, set *Settings) []byte {
	for i, corner := range cubeCorners(v) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendNumbers(append(dst, '('), corner, ", ", set), ')')
	}
	return dst
}

// cubeIsPoint marks, in the header of the binary format, that only one corner follows.
const cubeIsPoint = 1 << 31

func (cubeCodec) parseBinary(_ OID, b []byte) (Value, error) {
	r := wireReader{rest: string(b)}
	header := r.uint(4)
	dimensions := header &^ cubeIsPoint
	low := Text(r.take(8 * dimensions)).AsCoordinates()
	high := low
	if header == dimensions {
		high = Text(r.take(8 * dimensions)).AsCoordinates()
	}
	if !r.done() || dimensions > CubeDimensionsMax {
		return Null, errBinary("cube")
	}
	return Cube(low, high), nil
}

func (cubeCodec) appendBinary(dst []byte, _ OID, v Value) []byte {
	corners := cubeCorners(v)
	header := uint32(len(corners[0]))
	if len(corners) == 1 {
		header |= cubeIsPoint
	}
	return append(binary.BigEndian.AppendUint32(dst, header), Coordinates(slices.Concat(corners...)...).AsBytes()...)
}
