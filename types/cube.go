package types

import (
	"encoding/binary"
	"slices"
)

// CubeDimensionsMax is the most dimensions that a cube has.
const CubeDimensionsMax = 100

// Cube returns the cube with two opposite corners, which have the same number of dimensions. The
// value holds the lower and then the upper bounds, so that equal cubes have equal bytes.
func Cube(a, b []float64) Value {
	out := make([]byte, 16*len(a))
	for i := range a {
		x, y := orderedFloat(a[i]), orderedFloat(b[i])
		binary.BigEndian.PutUint64(out[8*i:], min(x, y))
		binary.BigEndian.PutUint64(out[8*(len(a)+i):], max(x, y))
	}
	return Bytes(out)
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
	low, high := v.AsCube()
	if s := v.AsText(); s[:len(s)/2] == s[len(s)/2:] {
		return [][]float64{low}
	}
	return [][]float64{low, high}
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
