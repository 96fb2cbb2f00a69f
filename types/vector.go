package types

import (
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"
)

// Limits of pgvector: dimensions of a vector or halfvec and elements of a sparsevec that
// are not zero; dimensions of a sparsevec.
const (
	MaxVectorDims = 16000
	MaxSparseDims = 1_000_000_000
)

// IsVector tells of pgvector's dense types, vector and halfvec: their values are of
// KindVector, those of halfvec rounded to half precision.
func IsVector(oid OID) bool { return oid == VectorOID || oid == HalfvecOID }

// CheckVector refuses what pgvector refuses in a vector or halfvec: no or too many
// dimensions, NaN and infinite elements. Errors: 22000, 54000.
func CheckVector(oid OID, v []float32) error {
	if err := checkDims(oid, len(v), MaxVectorDims); err != nil {
		return err
	}
	for _, x := range v {
		if x-x != 0 {
			return checkElement(oid, x)
		}
	}
	return nil
}

func checkDims(oid OID, n, most int) error {
	if n < 1 {
		return Errorf("22000", "%s must have at least 1 dimension", oid.Name())
	}
	if n > most {
		return Errorf("54000", "%s cannot have more than %d dimensions", oid.Name(), most)
	}
	return nil
}

func checkElement(oid OID, x float32) error {
	if x != x {
		return Errorf("22000", "NaN not allowed in %s", oid.Name())
	}
	if math.IsInf(float64(x), 0) {
		return Errorf("22000", "infinite value not allowed in %s", oid.Name())
	}
	return nil
}

func appendVector(dst []byte, v []float32) []byte {
	dst = append(dst, '[')
	for i, x := range v {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendFloat4(dst, float64(x))
	}
	return append(dst, ']')
}

// parseVector reads [x,y,…] (pgvector's vector_in and halfvec_in).
func parseVector(oid OID, s string) (Value, error) {
	bad := func() error { return badSyntax(oid.Name(), s) }
	i := spanOf(s, 0, isSpace)
	if i == len(s) || s[i] != '[' {
		return Null, badSyntax(oid.Name(), s).WithDetail("Vector contents must start with \"[\".")
	}
	i = spanOf(s, i+1, isSpace)
	if i < len(s) && s[i] == ']' {
		return Null, checkDims(oid, 0, MaxVectorDims)
	}
	out := make([]float32, 0, min(MaxVectorDims, 1+strings.Count(s, ",")))
	for {
		if len(out) == MaxVectorDims {
			return Null, checkDims(oid, MaxVectorDims+1, MaxVectorDims)
		}
		i = spanOf(s, i, isSpace)
		x, end, err := parseElement(oid, s, i)
		if err != nil {
			return Null, err
		}
		if end == i {
			return Null, bad()
		}
		out = append(out, x)
		i = spanOf(s, end, isSpace)
		if i == len(s) {
			return Null, bad()
		}
		i++
		if s[i-1] == ']' {
			break
		}
		if s[i-1] != ',' {
			return Null, bad()
		}
	}
	if i = spanOf(s, i, isSpace); i != len(s) {
		return Null, badSyntax(oid.Name(), s).WithDetail("Junk after closing right brace.")
	}
	return Vector(out), nil
}

// parseElement reads the number of a vector type that begins at i and gives its end, i if
// there is none. What is too small becomes 0, but not in a sparsevec.
func parseElement(oid OID, s string, i int) (float32, int, error) {
	end := floatEnd(s, i)
	if end == i {
		return 0, i, nil
	}
	text := s[i:end]
	f, err := strconv.ParseFloat(text, 32)
	if errors.Is(err, strconv.ErrSyntax) {
		f, err = strconv.ParseFloat(goFloat(text), 32)
	}
	x := float32(f)
	if oid == HalfvecOID {
		x = RoundHalf(x)
	}
	overflow := err != nil || math.IsInf(float64(x), 0) && !math.IsInf(f, 0)
	if overflow || oid == SparsevecOID && x == 0 && strings.ContainsAny(mantissa(text), "123456789") {
		return 0, end, Errorf("22003", "\"%s\" is out of range for type %s", text, oid.Name())
	}
	return x, end, checkElement(oid, x)
}

// floatEnd gives the end of the longest number that C's strtof finds at i: decimal or, after
// 0x, hexadecimal, inf, infinity, nan or nan(…).
func floatEnd(s string, i int) int {
	start := i
	if i < len(s) && (s[i] == '+' || s[i] == '-') {
		i++
	}
	if i < len(s) && s[i]|0x20 >= 'a' {
		return wordEnd(s, start, i)
	}
	digit, exponent := isDigit, byte('e')
	if i+1 < len(s) && s[i] == '0' && s[i+1]|0x20 == 'x' {
		hex := func(c byte) bool { _, ok := hexDigit(c); return ok }
		if next := i + 2; next < len(s) && (hex(s[next]) || s[next] == '.' && next+1 < len(s) && hex(s[next+1])) {
			digit, exponent, i = hex, 'p', next
		}
	}
	end := spanOf(s, i, digit)
	digits := end - i
	if end < len(s) && s[end] == '.' {
		fraction := spanOf(s, end+1, digit)
		digits += fraction - end - 1
		end = fraction
	}
	if digits == 0 {
		return start
	}
	if end < len(s) && s[end]|0x20 == exponent {
		power := end + 1
		if power < len(s) && (s[power] == '+' || s[power] == '-') {
			power++
		}
		if last := spanOf(s, power, isDigit); last > power {
			end = last
		}
	}
	return end
}

// wordEnd gives the end of the word for a special value at i, start if there is none.
func wordEnd(s string, start, i int) int {
	for _, word := range []string{"infinity", "inf", "nan"} {
		if _, ok := cutFold(s[i:], word); !ok {
			continue
		}
		i += len(word)
		if word == "nan" && i < len(s) && s[i] == '(' {
			tail := spanOf(s, i+1, func(c byte) bool { return isDigit(c) || c == '_' || c|0x20 >= 'a' && c|0x20 <= 'z' })
			if tail < len(s) && s[tail] == ')' {
				return tail + 1
			}
		}
		return i
	}
	return start
}

// goFloat spells a number that C reads and strconv does not: NaN with a sign or a tail, and
// a hexadecimal one without an exponent.
func goFloat(text string) string {
	if strings.ContainsAny(text, "nN") {
		return "nan"
	}
	return text + "p0"
}

// appendVectorBinary writes 16-bit dimensions, 16 zero bits and the elements, big-endian, 4
// bytes each or, in a halfvec, 2 (vector_send, halfvec_send).
func appendVectorBinary(dst []byte, oid OID, v []float32) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(v)))
	dst = append(dst, 0, 0)
	if oid != HalfvecOID {
		return appendWireFloats(dst, v)
	}
	for _, x := range v {
		dst = binary.BigEndian.AppendUint16(dst, HalfBits(x))
	}
	return dst
}

func parseVectorBinary(t Type, b []byte) (Value, error) {
	if len(b) < 4 {
		return Null, errMessageEnd
	}
	dims := int(binary.BigEndian.Uint16(b))
	if err := checkDims(t.OID, dims, MaxVectorDims); err != nil {
		return Null, err
	}
	if t.Mod >= 0 && dims != int(t.Mod) {
		return Null, errDims(int(t.Mod), dims)
	}
	if unused := binary.BigEndian.Uint16(b[2:]); unused != 0 {
		return Null, Errorf("22000", "expected unused to be 0, not %d", unused)
	}
	width := 4
	if t.OID == HalfvecOID {
		width = 2
	} else if len(b) == 4+4*dims {
		if v, finite := wireFloats(b[4:]); finite {
			return Vector(v), nil
		}
	}
	out := make([]float32, 0, dims)
	for b = b[4:]; len(out) < dims; b = b[width:] {
		if len(b) < width {
			return Null, errMessageEnd
		}
		var x float32
		if width == 2 {
			x = HalfFloat(binary.BigEndian.Uint16(b))
		} else {
			x = math.Float32frombits(binary.BigEndian.Uint32(b))
		}
		if x-x != 0 {
			return Null, checkElement(t.OID, x)
		}
		out = append(out, x)
	}
	if len(b) > 0 {
		return Null, errBinary(t.OID.Name())
	}
	return Vector(out), nil
}

var errMessageEnd = Errorf("08P01", "insufficient data left in message")

func errDims(want, got int) error {
	return Errorf("22000", "expected %d dimensions, not %d", want, got)
}
