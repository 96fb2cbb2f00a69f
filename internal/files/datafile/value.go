package datafile

import (
	"encoding/hex"
	"math"
	"strconv"
	"sync"

	"github.com/heliosdb/helios/types"
)

// Kind says what a file knows about a value.
type Kind uint8

// The kinds of values. All but Null and Floats are held in Value.Text.
const (
	Null   Kind = iota
	Field       // a field of CSV, which may spell a value of any type
	String      // a string of a format that has other types too
	Number      // in decimal notation with a point, or NaN or ±Infinity
	Bool        // true or false
	Time        // a date, a time or both, in ISO 8601
	Bytes       // uninterpreted bytes
	Nested      // a JSON document
	Floats      // a list of float32 values, in Value.Floats
)

// Value is one value of a record. Scalars are exact text, so that the column they go to decides
// how they are parsed.
type Value struct {
	Kind   Kind
	Stated bool // of Null in a JSON file: the object says null, and does not just lack the key
	Text   string
	Floats []float32
}

// Size estimates the memory that a value takes.
func (v Value) Size() int {
	const header = 48
	return header + len(v.Text) + 4*len(v.Floats)
}

// spareFloats holds the lists of released records. Fresh memory for every vector would cost more in page
// faults than decoding it does.
var spareFloats sync.Pool

// newFloats returns an empty list with room for n floats.
func newFloats(n int) []float32 {
	if spare, ok := spareFloats.Get().(*[]float32); ok && cap(*spare) >= n && cap(*spare) <= 2*n {
		return (*spare)[:0]
	}
	return make([]float32, 0, n)
}

// Release lets readers reuse a record's memory. The caller must not use its values afterwards.
func (r Record) Release() {
	for _, v := range r.Values {
		if cap(v.Floats) > 0 {
			spareFloats.Put(new(v.Floats))
		}
	}
}

// AppendJSON appends the value as JSON. Bytes become a string in the hex format of bytea. NaN and
// the infinities become strings too.
func (v Value) AppendJSON(dst []byte) []byte {
	switch v.Kind {
	case Null:
		return append(dst, "null"...)
	case Floats:
		dst = append(dst, '[')
		for i, x := range v.Floats {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = floatValue(float64(x), 32).AppendJSON(dst)
		}
		return append(dst, ']')
	case Bytes:
		return types.AppendJSONString(dst, `\x`+hex.EncodeToString([]byte(v.Text)))
	case Bool, Nested:
		return append(dst, v.Text...)
	case Number:
		if last := v.Text[len(v.Text)-1]; last >= '0' && last <= '9' {
			return append(dst, v.Text...)
		}
	}
	return types.AppendJSONString(dst, v.Text)
}

// floatValue returns the shortest text that reads back as x at a precision of 32 or 64 bits.
func floatValue(x float64, bits int) Value {
	switch size := math.Abs(x); {
	case math.IsInf(x, 1):
		return Value{Kind: Number, Text: "Infinity"}
	case math.IsInf(x, -1):
		return Value{Kind: Number, Text: "-Infinity"}
	case size != 0 && size < 1e-6 || size >= 1e21:
		return Value{Kind: Number, Text: strconv.FormatFloat(x, 'e', -1, bits)}
	}
	return Value{Kind: Number, Text: strconv.FormatFloat(x, 'f', -1, bits)}
}
